package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

const (
	// lagAlarms is how far behind the archive may be before BackupCurrent is False.
	lagAlarms = time.Minute
	// orderAgain is the pause after a snapshot that failed: each try reads a whole database.
	orderAgain = time.Minute
)

// Reasons of the conditions about the archive.
const (
	ReasonShipped     = "Shipped"
	ReasonBehind      = "Behind"
	ReasonBegins      = "NothingSeenYet"
	ReasonRival       = "TwoWriters"
	ReasonIncomplete  = "Incomplete"
	ReasonNobodyShips = "NobodyShips"
	ReasonProved      = "Proved"
	ReasonNotProved   = "NotProved"
)

// backupOf is the object's; nil, what is stored, where it says nothing.
func backupOf(b *v1alpha1.Backup) *wire.Backup {
	if b == nil {
		return nil
	}
	millis := func(d *metav1.Duration) int64 {
		if d == nil {
			return 0
		}
		return d.Milliseconds()
	}
	out := &wire.Backup{URL: b.URL, ShipEveryMillis: millis(b.ShipEvery), FullEveryMillis: millis(b.FullEvery),
		VerifyEveryMillis: millis(b.VerifyEvery)}
	if r := b.Retention; r != nil {
		out.Retention = wire.Retention{WindowMillis: millis(r.Window), Hourly: int(r.Hourly), Daily: int(r.Daily),
			Weekly: int(r.Weekly)}
	}
	if b.Encryption != nil {
		out.Encryption.Recipients = b.Encryption.Recipients
	}
	return out
}

// archived is what the agents say of the archive, and whether there is to be one at all.
func (t *turn) archived() (seen wire.Archived, on bool) {
	if t.view == nil || t.view.Spec == nil || total(t.refusal) || !t.view.Spec.Backup.On() {
		return seen, false
	}
	return wire.JudgeArchive(t.view.Spec.Backup.URL, t.backups()), true
}

// backups are what the agents that answer say of the archive.
func (t *turn) backups() (out []*wire.BackupStatus) {
	for _, n := range t.view.Nodes {
		if n.Obs != nil && n.Obs.Backup != nil {
			out = append(out, n.Obs.Backup)
		}
	}
	return out
}

func (t *turn) backupStatus() *v1alpha1.BackupStatus {
	seen, on := t.archived()
	if !on {
		return nil
	}
	out := &v1alpha1.BackupStatus{}
	if ships := seen.Ships; ships != nil {
		out.Node, out.ShippedIndex, out.ShippedRevision, out.LagSeconds = ships.Node, int64(ships.Index),
			ships.Revision, int64(ships.Lag().Seconds())
		out.LastFull = timeOf(ships.LastFull)
	} else if had := t.object.Status.Backup; had != nil { // nobody says otherwise
		*out = *had.DeepCopy()
		out.Node = ""
	}
	if seen.Proof != nil {
		out.LastVerified = timeOf(seen.Proof.LastGood)
	}
	return out
}

// timeOf is t as the API keeps it, to the second; nil where there is none.
func timeOf(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return &metav1.Time{Time: t.Truncate(time.Second).Local()}
}

// backupConditions are there while there is an archive.
func (t *turn) backupConditions(all *[]metav1.Condition, set func(kind string, status metav1.ConditionStatus, reason,
	message string)) {
	seen, on := t.archived()
	switch {
	case !on && (t.view == nil || t.view.Spec == nil):
		reason, message, _ := t.unseen()
		for _, kind := range []string{v1alpha1.ConditionBackupCurrent, v1alpha1.ConditionBackupVerified} {
			if meta.FindStatusCondition(*all, kind) != nil {
				set(kind, metav1.ConditionUnknown, cmp.Or(reason, ReasonNoAgents), message)
			}
		}
		return
	case !on:
		meta.RemoveStatusCondition(all, v1alpha1.ConditionBackupCurrent)
		meta.RemoveStatusCondition(all, v1alpha1.ConditionBackupVerified)
		return
	}
	ships := seen.Ships
	notes := func(first string) string { return strings.Join(append([]string{first}, seen.Notes...), "; ") }
	switch {
	case ships == nil:
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionFalse, ReasonNobodyShips, seen.Why)
	case !seen.Known:
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionUnknown, ReasonBegins, seen.Why)
	case !seen.Arrives || ships.Lag() > lagAlarms:
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionFalse, ReasonBehind,
			notes(fmt.Sprintf("%s: nothing newer than %s is in the archive: %s",
				ships.Node, ships.Behind.UTC().Truncate(time.Minute).Format(time.RFC3339),
				cmp.Or(ships.Problem, "it catches up"))))
	case ships.Rival != "":
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionFalse, ReasonRival,
			notes(ships.Node+": "+strings.Join(seen.Faults, "; ")))
	case len(seen.Faults) > 0:
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionFalse, ReasonIncomplete,
			notes(fmt.Sprintf("%s: the log is there, but %s", ships.Node, strings.Join(seen.Faults, "; "))))
	default:
		set(v1alpha1.ConditionBackupCurrent, metav1.ConditionTrue, ReasonShipped,
			notes(ships.Node+" ships to "+ships.URL))
	}
	if t.view.Spec.Backup.VerifyEvery() == 0 {
		meta.RemoveStatusCondition(all, v1alpha1.ConditionBackupVerified)
		return
	}
	switch proved, known, why := wire.JudgeProof(t.view.Spec.Backup, seen.Proof, t.view.At); {
	case proved:
		set(v1alpha1.ConditionBackupVerified, metav1.ConditionTrue, ReasonProved, why)
	case known:
		set(v1alpha1.ConditionBackupVerified, metav1.ConditionFalse, ReasonNotProved, why)
	default:
		set(v1alpha1.ConditionBackupVerified, metav1.ConditionUnknown, ReasonNotProved, why)
	}
}

// snapshots passes on what EtcdSnapshot objects ask for, and tells what became of
// it. The agents remember by UID what was carried out, longer than the data does.
func (o *Operator) snapshots(ctx context.Context, w *world, turns []*turn) error {
	for i := range w.snapshots {
		s := &w.snapshots[i]
		if s.Status.Phase == v1alpha1.SnapshotTaken {
			continue
		}
		want := o.snapshot(ctx, w, s, turns)
		if equality.Semantic.DeepEqual(want, s.Status) {
			continue
		}
		before := s.DeepCopy()
		s.Status = want
		call, cancel := context.WithTimeout(ctx, apiTimeout)
		err := o.api.Status().Patch(call, s, client.MergeFrom(before))
		cancel()
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("status of EtcdSnapshot %s: %w", s.Name, err)
		}
	}
	return nil
}

func (o *Operator) snapshot(ctx context.Context, w *world, s *v1alpha1.EtcdSnapshot,
	turns []*turn) v1alpha1.EtcdSnapshotStatus {
	pending := func(why string) v1alpha1.EtcdSnapshotStatus {
		return v1alpha1.EtcdSnapshotStatus{Phase: v1alpha1.SnapshotPending, Message: clip(why)}
	}
	i := slices.IndexFunc(turns, func(t *turn) bool { return s.Spec.Cluster == "" || t.object.Name == s.Spec.Cluster })
	if i < 0 {
		return pending("there is no such EtcdCluster")
	}
	t := turns[i]
	seen, on := t.archived()
	if t.view == nil {
		return pending("no agent answers")
	}
	var failed *wire.TakenSnapshot
	for _, n := range t.view.Nodes {
		if n.Obs == nil || n.Obs.Backup == nil {
			continue
		}
		for _, k := range n.Obs.Backup.Taken {
			switch {
			case k.UID != string(s.UID):
			case k.Problem == "":
				return v1alpha1.EtcdSnapshotStatus{Phase: v1alpha1.SnapshotTaken, Time: timeOf(k.Time),
					Revision: k.Revision, Index: int64(k.Index), Object: k.Object, Bytes: k.Bytes}
			case failed == nil || k.Time.After(failed.Time):
				failed = &k
			}
		}
	}
	switch {
	case !on:
		return pending("the cluster has no archive: set spec.backup")
	case seen.Ships == nil:
		return pending("no agent that answers ships")
	case failed != nil && t.view.At.Sub(failed.Time) < orderAgain:
		return pending("failed, to be tried again: " + failed.Problem)
	}
	nv := t.view.Node(seen.Ships.Node)
	c := agentclient.NewClient(w.id.tls, t.view.Spec.Ports.Agent)
	defer c.Close()
	if err := c.BackupFull(ctx, nv.Ref.Address, wire.SnapshotOrder{UID: string(s.UID),
		Why: "EtcdSnapshot " + s.Name}); err != nil {
		return pending(err.Error())
	}
	return pending("asked for at " + seen.Ships.Node)
}
