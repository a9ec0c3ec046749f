package local

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Tried is what a member made of a write.
type Tried struct {
	// Answered: it took the write, or refused it for good with the words in Said.
	Answered bool
	Said     string
	// OverLimit: the request was too much for it. OverQuota: this very member has raised NOSPACE.
	OverLimit, OverQuota bool
}

// TryWrite sends what the apiserver sends for the largest ConfigMap: a transaction of 1 MiB. It
// passes the member's limits, its quota and raft. It changes no key and no revision, because no
// value is equal to that of a key that does not exist.
func (c *Client) TryWrite(ctx context.Context, self wire.ID) Tried {
	conn, err := c.Dial(ctx)
	if err != nil {
		return Tried{}
	}
	key := []byte("\x00etcd-selfhost/never-written")
	_, err = pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VALUE,
			TargetUnion: &pb.Compare_Value{Value: make([]byte, 1<<20)}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}}})
	out := Tried{Answered: final(err), Said: status.Convert(err).Message()}
	switch {
	case errors.Is(err, rpctypes.ErrGRPCNoSpace):
		alarms, err := noSpaceAlarms(ctx, pb.NewMaintenanceClient(conn))
		out.Answered = final(err)
		out.OverQuota = slices.ContainsFunc(alarms, func(a *pb.AlarmMember) bool { return wire.ID(a.MemberID) == self })
	case errors.Is(err, rpctypes.ErrGRPCRequestTooLarge), errors.Is(err, rpctypes.ErrGRPCTooManyOps),
		out.Answered && status.Code(err) == codes.ResourceExhausted: // gRPC's own limit comes first
		out.OverLimit = true
	}
	return out
}

// final says whether asking again would bring the same answer.
func final(err error) bool {
	passing := []codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown}
	return !slices.Contains(passing, status.Code(err)) && !errors.Is(err, rpctypes.ErrGRPCRequestTooManyRequests)
}

func noSpaceAlarms(ctx context.Context, m pb.MaintenanceClient) ([]*pb.AlarmMember, error) {
	r, err := m.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET, Alarm: pb.AlarmType_NOSPACE})
	return r.GetAlarms(), err
}

// ClearNoSpace clears the alarm NOSPACE and no other, and says whether etcd has answered. A member
// that is still at its quota raises it again at the next write, which it applies like the others
// (3.7.3, server/etcdserver/apply/quota.go).
func (c *Client) ClearNoSpace(ctx context.Context) (answered bool) {
	conn, err := c.Dial(ctx)
	if err != nil {
		return false
	}
	m := pb.NewMaintenanceClient(conn)
	alarms, err := noSpaceAlarms(ctx, m)
	for i := 0; i < len(alarms) && err == nil; i++ {
		_, err = m.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, Alarm: pb.AlarmType_NOSPACE,
			MemberID: alarms[i].GetMemberID()})
	}
	return final(err)
}
