package report

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// startTime is how long a person is asked to wait for an etcd before they look for a cause.
const startTime = 30 * time.Second

func symptoms(v *driver.View, quorum bool) advice.Symptoms {
	s := advice.Symptoms{Quorum: quorum, Majority: v.Majority, Alarms: Alarms(v), Nodes: map[string]advice.Node{}}
	if v.Spec != nil {
		s.Recovering, s.Operator = v.Spec.Grow && v.Spec.Target == wire.TargetSeed, v.Spec.Source != nil
		s.Roomier, s.Harmful = roomier(v), map[string]string{}
		for _, p := range v.Spec.Settings.Harmful() {
			s.Harmful[p.Flag] = p.Found(p.Flag)
		}
	}
	for _, n := range v.Nodes {
		s.Nodes[n.Ref.Name] = nodeSymptoms(n, v.Epoch.Number)
	}
	for _, l := range v.Broken {
		s.Broken = append(s.Broken, l.String())
	}
	for _, e := range etcds(v) {
		s.Revision = max(s.Revision, e.Revision)
	}
	return s
}

// roomier is twice the quota or the database, in whole GiB, and at least etcd's default.
func roomier(v *driver.View) string {
	return wire.Quantity(max(2*v.Spec.Settings.Quota(), 2*v.LargestDB(), wire.DefaultQuota) >> 30 << 30)
}

func nodeSymptoms(n driver.NodeView, epoch uint64) advice.Node {
	out, o := advice.Node{Address: n.Ref.Address, Dirs: map[pivot.SlotName]string{}}, n.Obs
	if o == nil {
		return out
	}
	out.Etcdctl, out.ProxyDown = etcdctlLine(o.Identity), o.Proxy == nil
	out.StateDir = text.Word(o.Identity.StateDir)
	out.NoCertificates = slices.ContainsFunc(o.Certs, func(c wire.CertStatus) bool {
		return strings.Contains(c.Problem, "and its key are missing")
	})
	if o.Apiserver != nil {
		out.ApiserverWaits = o.Apiserver.Waits
	}
	out.Promised = o.Promise != nil && o.Promise.Number > epoch
	for _, sl := range o.Slots {
		for _, p := range o.Problems {
			if why, held := strings.CutPrefix(p, string(sl.Slot)+" stopped: "); held && o.Epoch.Number == epoch {
				out.Stopped = why
			}
		}
		out.Dirs[pivot.SlotName(sl.Slot)] = text.Word(o.Identity.SlotDir(sl.Slot))
		out.CutOff = out.CutOff || n.Confirmed.Of(sl.Slot) == wire.TriNo
		switch p := sl.Process; {
		case p.State != wire.ProcDown:
			out.Starting = out.Starting || o.Time.Sub(p.StartedAt).Abs() < startTime
		case strings.HasPrefix(p.LastExit, "not started"):
			out.NotStarted = p.LastExit
		}
	}
	return out
}

// etcdctlLine has etcdctl connect as the node's apiserver does.
func etcdctlLine(id wire.Identity) string {
	return fmt.Sprintf("export ETCDCTL_ENDPOINTS=%s ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s",
		text.Word("https://"+net.JoinHostPort(id.Node.Proxy(), strconv.Itoa(id.Ports.Client))),
		text.Word(pki.CertFile(id.PKIDir, pki.CA)), text.Word(pki.CertFile(id.PKIDir, pki.APIServerEtcdClient)),
		text.Word(pki.KeyFile(id.PKIDir, pki.APIServerEtcdClient)))
}

// etcds are the answers of all that run.
func etcds(v *driver.View) (out []*wire.EtcdStatus) {
	for _, n := range v.Nodes {
		if n.Obs == nil {
			continue
		}
		for _, sl := range n.Obs.Slots {
			if sl.Etcd != nil {
				out = append(out, sl.Etcd)
			}
		}
	}
	return out
}

// alarmText is an alarm in a member's status: protobuf's text form, which leaves out an ID of 0
// (etcdserver/api/v3rpc/maintenance.go Status, 3.7.3).
var alarmText = regexp.MustCompile(`(?:memberID:\s*(\d+)\s+)?(?:alarm:\s*)?(NOSPACE|CORRUPT)`)

// Alarms lists each alarm once. Every member reports all alarms of the cluster; the leader knows best.
func Alarms(v *driver.View) (out []advice.Alarm) {
	from := etcds(v)
	if _, sl := v.SlotOfMember(v.Leader); v.Members != nil && sl != nil {
		from = []*wire.EtcdStatus{sl.Etcd}
	}
	for _, e := range from {
		for _, m := range alarmText.FindAllStringSubmatch(strings.Join(e.Alarms, ","), -1) {
			id, _ := strconv.ParseUint(m[1], 10, 64)
			if a := (advice.Alarm{Type: m[2], Member: pivot.MemberID(id)}); !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	return out
}
