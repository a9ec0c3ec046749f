package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

const (
	archivePrefix = "/demo/archive"
	// archiveWriters, each with a pause of archivePace, make some hundred writes a second.
	archiveWriters = 8
	archivePace    = 10 * time.Millisecond
	// archiveLoad is how long they write before everything is gone.
	archiveLoad = 5 * time.Second
	// aMinute is how far the second restore goes back, with an apiserver; the quick
	// demo goes back as far as there is.
	aMinute = time.Minute
	// attestTries, one a second, until agents have seen what is gone.
	attestTries = 10
	// archivePatience is for the whole chapter, on a machine that does other things too.
	archivePatience = 6 * time.Minute
)

// ArchiveReport of the archive chapter.
type ArchiveReport struct {
	// RPOSeconds is how long before the last acknowledged write the first one was that is
	// not there again; AckedLost counts them. Both 0: none is lost.
	RPOSeconds float64 `json:"rpo_seconds"`
	AckedLost  int     `json:"acked_lost"`
	// RestoreSeconds from the command until every node had a member again.
	RestoreSeconds float64 `json:"restore_seconds"`
	// EntriesPerSecond of the log, building the seed included; Entries there were.
	EntriesPerSecond float64 `json:"entries_per_second"`
	Entries          uint64  `json:"entries"`
	// BackSeconds is how far the second restore went back.
	BackSeconds float64 `json:"back_seconds"`
	S3          bool    `json:"s3"`
}

func (r *ArchiveReport) rows(row func(format string, a ...any)) {
	row("archive\tevery disk gone: acknowledged writes lost / of the last\t%d / %.2f s", r.AckedLost, r.RPOSeconds)
	row("archive\ta member on every node again after\t%.2f s", r.RestoreSeconds)
	row("archive\tlog entries replayed, per second with the build\t%d, %.0f", r.Entries, r.EntriesPerSecond)
	row("archive\tthen back in time by\t%.0f s", r.BackSeconds)
}

// vault is the archive chapter under way.
type vault struct {
	*story
	r   *ArchiveReport
	url string
	s3  *s3
}

// archiveChapter: every disk is destroyed in one moment, under writes, and the archive
// has it all; then a person wants to be back where it was a minute ago.
func archiveChapter(ctx context.Context, s *story) (err error) {
	ctx, cancel := context.WithTimeout(ctx, archivePatience)
	defer cancel()
	v := &vault{story: s, r: &ArchiveReport{}}
	if err := v.open(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.s3.stop()) }()
	c, err := s.lab.Nodes[0].Client()
	if err != nil {
		return err
	}
	if _, err = c.Put(ctx, archivePrefix+"-moment", "as it was"); err == nil {
		err = v.shipped(ctx, c)
	}
	moment := time.Now()
	if err = errors.Join(err, pause(ctx, 2*time.Second)); err == nil { // one a second can be told from another
		_, err = c.Put(ctx, archivePrefix+"-moment", "a mistake")
	}
	if err = errors.Join(err, c.Close()); err != nil {
		return err
	}
	if err := v.everything(ctx); err != nil {
		return err
	}
	s.report.Archive = v.r
	return v.back(ctx, moment)
}

// open makes the archive and has the agents ship to it.
func (v *vault) open(ctx context.Context) error {
	if v.operate != nil {
		v.operate.Kill()
		v.operate = nil
		v.step("The operator is stopped. What follows needs neither it nor the API.")
	}
	var err error
	if v.url, v.s3, err = v.place(ctx); err != nil {
		return err
	}
	v.r.S3 = v.s3 != nil
	// Whatever the chapters before left: here a person decides.
	if _, err := v.lab.Command(ctx, "pivot", "--state-dir", v.lab.Nodes[0].StateDir(),
		"--quorum-loss", "Manual"); err != nil {
		return errors.Join(err, v.s3.stop())
	}
	if _, err := v.lab.Command(ctx, "archive", "set", v.url, "--state-dir", v.lab.Nodes[0].StateDir()); err != nil {
		return errors.Join(err, v.s3.stop())
	}
	v.note("bootstrap archive set %s", text.Word(v.url))
	return nil
}

// shipped waits until what is there now is in the archive.
func (v *vault) shipped(ctx context.Context, c *clientv3.Client) error {
	now, err := c.Get(ctx, archivePrefix+"-moment")
	if err != nil {
		return err
	}
	d, release, err := v.lab.Nodes[0].Driver("demo archive", driver.Config{Nodes: v.lab.Refs()})
	if err != nil {
		return err
	}
	defer release()
	said := ""
	for {
		look, err := d.Look(ctx)
		if err != nil {
			return err
		}
		for _, n := range look.Nodes {
			if n.Obs == nil || n.Obs.Backup == nil {
				continue
			}
			if n.Obs.Backup.Phase == wire.BackupShips && n.Obs.Backup.Revision >= now.Header.Revision {
				v.step("The agents upload every write to the archive, about a second later.")
				return nil
			}
			said = fmt.Sprintf("%s %s %s", n.Ref.Name, n.Obs.Backup.Phase, n.Obs.Backup.Problem)
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("nothing arrives in the archive (%s): %w", said, err)
		}
	}
}

// everything is gone in one moment, and comes back from the archive.
func (v *vault) everything(ctx context.Context) error {
	w, err := startLedger(ctx, v.lab.Nodes[0], archiveWriters, archivePace)
	if err != nil {
		return err
	}
	defer w.stop()
	if err := pause(ctx, archiveLoad); err != nil {
		return err
	}
	if err := v.destroy(); err != nil {
		return err
	}
	w.stop()
	v.step("All processes are killed and all data is deleted, while %d clients write.", archiveWriters)
	if err := v.lab.PowerOn(); err != nil {
		return err
	}
	if err := v.lab.AwaitAgents(ctx, v.lab.Nodes...); err != nil {
		return err
	}
	start := time.Now()
	if err := v.recover(ctx, "archive:"+v.url); err != nil {
		return err
	}
	v.r.RestoreSeconds = time.Since(start).Seconds()
	if err := v.rate(ctx, start); err != nil {
		return err
	}
	c, err := v.lab.Nodes[0].Client()
	if err != nil {
		return err
	}
	defer c.Close()
	if v.r.AckedLost, v.r.RPOSeconds, err = w.lost(ctx, c); err != nil {
		return err
	}
	v.step("Every node has a member again. Of %d acknowledged writes, %d are lost.", w.count(), v.r.AckedLost)
	return v.apiAgain(ctx)
}

// destroy kills everything and takes every member's data, attics too.
func (v *vault) destroy() error {
	if v.kube != nil {
		v.kube.Kill()
	}
	err := v.lab.PowerOff()
	for _, n := range v.lab.Nodes {
		id := n.Identity()
		for _, dir := range []string{id.SlotDir(wire.SlotMember), id.SlotDir(wire.SlotSeed), id.Attic(),
			id.SlotDir(wire.SlotMember) + ".shipping"} {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	return err
}

// recover tells the command that a person types, and its plan's reason to ask.
func (v *vault) recover(ctx context.Context, from string, more ...string) error {
	args := append([]string{"recover", "--state-dir", v.lab.Nodes[0].StateDir(), "--from", from,
		"--accept-loss", "--yes"}, more...)
	v.note("bootstrap recover --from %s --accept-loss --yes %s", text.Word(from), strings.Join(more, " "))
	v.wait("the cluster is built from the archive")
	var err error
	for try := range 2 * attestTries { // an agent says that a disk is gone when it has looked at it
		var out string
		if out, err = v.lab.Command(ctx, args...); err == nil {
			v.Logger.Info("bootstrap recover", "said", out)
			return nil
		}
		if !strings.Contains(err.Error(), "QuorumUnknown") {
			return err
		}
		if try == attestTries { // a spare never had a disk with data, and cannot say that one is gone
			v.note("Some agents never had data, so the person confirms the loss: --despite-quorum")
			args = append(args, "--despite-quorum")
		}
		if perr := pause(ctx, time.Second); perr != nil {
			return errors.Join(err, perr)
		}
	}
	return err
}

// rate reads from the recovery's report how fast the log was replayed.
func (v *vault) rate(ctx context.Context, since time.Time) error {
	d, release, err := v.lab.Nodes[0].Driver("demo archive", driver.Config{Nodes: v.lab.Refs()})
	if err != nil {
		return err
	}
	defer release()
	got, err := d.Reports(ctx)
	if err != nil {
		return err
	}
	for _, n := range got {
		if n.Reply == nil {
			continue
		}
		for _, r := range n.Reply.Reports {
			if b := r.Build; r.Began.After(since) && b != nil && b.KeptTo > 0 && b.Seconds > 0 {
				v.r.Entries = b.KeptTo - b.KeptFrom + 1
				v.r.EntriesPerSecond = float64(v.r.Entries) / b.Seconds
				return nil
			}
		}
	}
	return errors.New("no node keeps a report of the recovery")
}

func (v *vault) apiAgain(ctx context.Context) error {
	if v.kube == nil {
		return nil
	}
	if err := v.kube.Start(); err != nil {
		return err
	}
	return v.kube.AwaitReady(ctx)
}

// back to how it was at a moment before a mistake, on a cluster that serves.
func (v *vault) back(ctx context.Context, moment time.Time) error {
	if wait := aMinute - time.Since(moment); v.kube != nil && wait > 0 {
		v.wait("a person notices the mistake after a minute")
		if err := pause(ctx, wait); err != nil {
			return err
		}
	}
	v.r.BackSeconds = time.Since(moment).Seconds()
	if v.kube != nil {
		v.kube.Kill()
	}
	if err := v.recover(ctx, "archive:"+v.url+"@time:"+moment.UTC().Format(time.RFC3339Nano),
		"--despite-quorum"); err != nil {
		return err
	}
	c, err := v.lab.Nodes[0].Client()
	if err != nil {
		return err
	}
	defer c.Close()
	got, err := c.Get(ctx, archivePrefix+"-moment")
	if err != nil {
		return err
	}
	if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "as it was" {
		return fmt.Errorf("back at %s the key is %v", moment.UTC().Format(time.RFC3339), got.Kvs)
	}
	v.step("The cluster is as it was %.0f s ago, before a mistaken write.", v.r.BackSeconds)
	return v.apiAgain(ctx)
}
