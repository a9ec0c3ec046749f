package admission

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// How often to look whether certificates are due: a person may replace the files. A renewal that
// failed is tried again sooner; a third of the certificates' life is left for that.
const (
	renewLook  = time.Hour
	renewRetry = time.Minute
)

// SignDriver signs a driver certificate for a caller that is a driver already. It changes nothing
// that two drivers could disagree about, so it needs no grant; the journal records it.
func (o *Office) SignDriver(_ context.Context, in wire.CertRequest) (wire.CertReply, error) {
	out := wire.CertReply{Reply: wire.Done()}
	if err := o.canSign(); err != nil {
		return out, err
	}
	cert, err := pki.SignDriver(o.Identity.PKIDir, []byte(in.CSR), o.Now())
	if err == nil {
		err = o.Journal.Append(wire.JournalEntry{Step: "SignDriver", By: "agent", Outcome: "ok",
			Evidence: fmt.Sprintf("valid for %s", pki.DriverLife)})
	}
	out.Cert = string(cert)
	return out, err
}

// SignRenewal signs the certificates of the calling node anew. A node that was removed gets none.
func (o *Office) SignRenewal(ctx context.Context, in wire.RenewRequest) (wire.RenewReply, error) {
	out := wire.RenewReply{Reply: wire.Done()}
	if err := o.canSign(); err != nil {
		return out, err
	}
	caller := o.Caller(ctx)
	if err := o.belongs(caller); err != nil {
		return out, err
	}
	var err error
	if out.Certs, err = pki.SignRenewals(o.Identity.PKIDir, in.Certs, false, o.Now()); errors.Is(err,
		pki.ErrNotRenewed) {
		return out, o.Identity.Refusal("NotRenewed", err.Error(),
			"a certificate of this cluster that is valid, with a request made with its key", "")
	} else if err != nil {
		return out, err
	}
	return out, o.Journal.Append(wire.JournalEntry{Step: "SignRenewal", By: "agent", Outcome: "ok",
		Why: "asked by " + caller, Evidence: fmt.Sprintf("%d certificates", len(out.Certs))})
}

func (o *Office) belongs(node string) error {
	if o.removed(node) {
		return o.Identity.Refusal("NodeUnknown", "node "+node+", whose member was removed",
			"a node of this cluster; let it join again (`bootstrap token create`)", "")
	}
	return nil
}

// removed says whether the node had a member that was removed for good, and no spec has named it since.
func (o *Office) removed(node string) bool {
	_, spec, tombs := o.State.View()
	if spec != nil && slices.ContainsFunc(spec.Known(), func(n wire.NodeRef) bool { return n.Name == node }) {
		return false
	}
	return slices.ContainsFunc(tombs, func(t wire.Tombstone) bool { return t.Node == node })
}

// NotRenewed says why certificates that are due were not renewed, "" where all are well.
func (o *Office) NotRenewed() string {
	if why := o.notRenewed.Load(); why != nil {
		return *why
	}
	return ""
}

// Run renews this node's certificates long before their end.
func (o *Office) Run(ctx context.Context) {
	var failing child.Lasting
	for {
		next, err := o.renewDue(ctx)
		if failing.News(err) && ctx.Err() == nil {
			o.Log.Error("certificates not renewed", "error", err)
		}
		why, wait := "", renewLook
		if err != nil {
			why, wait = err.Error(), renewRetry
		} else if !next.IsZero() {
			wait = min(wait, max(time.Second, next.Sub(o.Now())))
		}
		o.notRenewed.Store(&why)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// renewDue renews what is due, and says when the next certificate will be.
func (o *Office) renewDue(ctx context.Context) (next time.Time, err error) {
	due, next, err := pki.Due(o.Identity.PKIDir, o.Now())
	if err != nil || len(due) == 0 {
		return next, err
	}
	if err := pki.CAInUse(o.Identity.PKIDir); err != nil {
		return next, err
	}
	all := pki.Audience{Self: o.Identity}
	if _, spec, _ := o.State.View(); spec != nil {
		all.Nodes = pki.Present(*spec)
	}
	renewed, err := all.Renew(ctx, due, o.Now(), func(in map[string]wire.Renewal) (map[string]string, error) {
		certs, err := o.Renew(ctx, in)
		if err != nil {
			err = fmt.Errorf("%w; %s", err, pki.WithoutKey)
		}
		return certs, err
	})
	if len(renewed) > 0 {
		o.Log.Info("certificates renewed", "names", renewed)
		err = errors.Join(err, o.Journal.Append(wire.JournalEntry{Step: "RenewCertificates", By: "agent", Outcome: "ok",
			Evidence: strings.Join(renewed, ", ")}))
	}
	if err == nil {
		_, next, err = pki.Due(o.Identity.PKIDir, o.Now())
	}
	return next, err
}
