package operator

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
)

// releaseMark parts name and release in the holder of the Lease. The first release wrote only its name.
const releaseMark = "@"

// longestWebhook is the highest timeoutSeconds of a webhook (admissionregistration.k8s.io/v1), and a little.
const longestWebhook = 33 * time.Second

func (o *Operator) holderName() string { return o.cfg.Name + releaseMark + version.Version }

// watchedLock notes why the Lease cannot be had. client-go's election only logs that.
type watchedLock struct {
	resourcelock.Interface
	o      *Operator
	last   []byte // the record as it was last read
	asking atomic.Bool
}

func (l *watchedLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := l.Interface.Get(ctx)
	if ctx.Err() != nil {
		return record, raw, err
	}
	hs, now := &l.o.hindrances, l.o.cfg.Now()
	hs.note(readingLease, ReasonReadsRefused, shutOut(err), now)
	switch {
	case apierrors.IsNotFound(err):
	case err != nil: // the API is away, which is no refusal
		hs.clear(writingLease, leading)
	case !bytes.Equal(raw, l.last):
		hs.note(leading, ReasonOtherRelease, otherRelease(record.HolderIdentity), now)
		if l.last = raw; record.HolderIdentity != l.Identity() { // somebody else can write it
			hs.clear(writingLease)
		}
	}
	return record, raw, err
}

func otherRelease(holder string) error {
	name, release, _ := strings.Cut(holder, releaseMark)
	if holder == "" || strings.HasSuffix(holder, releaseMark+version.Version) {
		return nil
	}
	return fmt.Errorf("the operator %s (%s) holds the Lease and does the work, and one of release %s waits", name,
		cmp.Or(release, "an older release"), version.Version)
}

func (l *watchedLock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.wrote(ctx, l.Interface.Create(ctx, r))
}

func (l *watchedLock) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.wrote(ctx, l.Interface.Update(ctx, r))
}

func (l *watchedLock) wrote(ctx context.Context, err error) error {
	if err == nil || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		l.o.hindrances.clear(writingLease, readingLease, leading)
		return err
	}
	l.refused(err)
	if timedOut(err) && l.asking.CompareAndSwap(false, true) {
		go l.askWhy(context.WithoutCancel(ctx))
	}
	return err
}

func (l *watchedLock) refused(err error) {
	l.o.hindrances.note(writingLease, ReasonWritesRefused,
		fmt.Errorf("the operator works without its Lease, which it cannot write: %w", err), l.o.cfg.Now())
}

// askWhy learns the name of a webhook that hangs, by a dry run that waits longer than any webhook may.
func (l *watchedLock) askWhy(ctx context.Context) {
	defer l.asking.Store(false)
	ctx, cancel := context.WithTimeout(ctx, longestWebhook)
	defer cancel()
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: l.o.cfg.Namespace, Name: DefaultLease}}
	err := l.o.api.Get(ctx, client.ObjectKeyFromObject(lease), lease)
	if err == nil {
		err = l.o.api.Update(ctx, lease, client.DryRunAll)
	} else if apierrors.IsNotFound(err) {
		err = l.o.api.Create(ctx, lease, client.DryRunAll)
	}
	if err != nil && webhookIn(err.Error()) != "" {
		l.refused(err)
	}
}

// works says that this process takes turns: it leads, or nobody can. Two that work at once wait for each other's
// grant.
func (o *Operator) works() bool {
	return o.leads.Load() || o.hindrances.standing(writingLease) != nil || o.hindrances.standing(readingLease) != nil
}

// yields: another process was seen holding the Lease.
func (o *Operator) yields() bool {
	if o.holder == nil || o.works() {
		return false
	}
	h := o.holder()
	return h != "" && h != o.holderName()
}
