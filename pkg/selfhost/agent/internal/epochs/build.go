package epochs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/slots"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/seedbuild"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// buildRun is a build that this agent started. The build outlives the agent, and a later agent
// finds it by its lock.
type buildRun struct {
	number uint64
	cmd    *exec.Cmd
	began  time.Time
	ended  chan struct{} // closed when it was reaped
}

func (b *buildRun) over() bool {
	select {
	case <-b.ended:
		return true
	default:
		return false
	}
}

func (ep *Epochs) buildLog(number uint64, ext string) string {
	return filepath.Join(ep.Identity.State(wire.DirLogs), fmt.Sprintf("seed-build-%d.%s", number, ext))
}

// Build starts a build, reports on it, or moves the finished seed into place. All but the reason
// of a failure is read from disk, so an agent that was restarted begins a failed build again.
func (ep *Epochs) Build(_ context.Context, in wire.BuildRequest) (out wire.BuildReply, err error) {
	out.Reply = wire.Done()
	if _, err := ep.mayBuild(in.Number)(in.Act); err != nil {
		return out, err
	}
	ep.buildMu.Lock()
	defer ep.buildMu.Unlock()
	if err := ep.finishPlacing(); err != nil {
		return out, err
	}
	if rec, err := state.ReadBuilt(ep.Identity); err != nil {
		return out, err
	} else if own := ep.State.Epoch(); rec != nil && own == rec.Epoch && own.Number == in.Number {
		out.State, out.Report, out.Seconds = wire.BuildDone, &rec.Report, rec.Report.Seconds
		return out, nil
	}
	if err := ep.promiseOf(in); err != nil {
		return out, err
	}
	running, err := ep.building(in.Number)
	if err != nil {
		return out, err
	}
	b := ep.build
	if b != nil && b.number == in.Number {
		out.Seconds = time.Since(b.began).Seconds()
	}
	out.State = wire.BuildRunning
	if running {
		return out, nil
	}
	dir := ep.Identity.SeedBuild(in.Number)
	if _, err := os.Lstat(dir); err == nil {
		rec, err := ep.placeSeed(in)
		if err == nil {
			out.State, out.Report, out.Seconds = wire.BuildDone, &rec.Report, rec.Report.Seconds
		}
		return out, err
	} else if !errors.Is(err, fs.ErrNotExist) {
		return out, err
	}
	if b != nil && b.number == in.Number { // over, and nothing was made
		ep.build = nil
		out.State = wire.BuildFailed
		out.Error, out.BuildRefusal = ep.lastWords(b)
		return out, ep.journalFailed(in, out.Error)
	}
	return out, ep.Grants.ActUnder(in.Act, "BuildSeed",
		fmt.Sprintf("build the seed of epoch %d from %s", in.Number, sourceOf(in)), ep.mayBuild(in.Number),
		func(ctx context.Context) error {
			return ep.beginBuild(ctx, in)
		})
}

// mayBuild also accepts a driver that does not know yet that the epoch was adopted with its own
// build.
func (ep *Epochs) mayBuild(number uint64) func(wire.Act) (time.Time, error) {
	return func(in wire.Act) (time.Time, error) {
		if ep.State.Epoch().Number == number {
			return ep.mayAdopt(in)
		}
		return ep.mayRecover(in)
	}
}

// promiseOf refuses a build if the epoch is not promised to this grant.
func (ep *Epochs) promiseOf(in wire.BuildRequest) error {
	p := ep.State.Promise()
	if p.Of(in.Number, in.Act) {
		return nil
	}
	found := "none stands"
	if p != nil {
		found = fmt.Sprintf("epoch %d was promised to %s", p.Number, slots.PromisedTo(p))
	}
	return ep.Identity.Refusal("NoPromise", found,
		fmt.Sprintf("epoch %d promised here to this driver under number %d", in.Number, in.Act.Number), "")
}

// building says whether a build of the number runs, started by this agent or by an earlier one.
func (ep *Epochs) building(number uint64) (bool, error) {
	if b := ep.build; b != nil && b.number == number && !b.over() {
		return true, nil
	}
	pid, err := datadir.HolderPID(ep.Identity.SeedBuild(number) + ".lock")
	return pid != 0 && pid != os.Getpid(), err
}

// beginBuild starts the builder in a session of its own. The caller holds buildMu.
func (ep *Epochs) beginBuild(ctx context.Context, in wire.BuildRequest) error {
	from, err := ep.source(in)
	if err != nil {
		return err
	}
	if why, err := ep.Slots.StillRunning(context.Background()); err != nil || why != "" {
		return errors.Join(err, ep.Identity.Refusal("StillRunning", why, "this node's member and seed stopped", ""))
	}
	token, err := member.NewToken(in.Number, rand.Reader)
	if err != nil {
		return err
	}
	etcds, err := ep.etcds(ctx)
	if err != nil {
		return err
	}
	argv := []string{"seed", "build", "--state-dir", ep.Identity.StateDir, "--from", from, "--out",
		ep.Identity.SeedBuild(in.Number), "--for-etcd=" + etcds.ForEtcd,
		"--seed-name", wire.SeedName(ep.Identity.Node.Name, in.Number), "--peer-url",
		member.PeerURL(ep.Identity.Node, ep.Identity.Ports, wire.SlotSeed),
		"--token", token, "--min-revision", strconv.FormatInt(in.MinRevision, 10), "--output", "json", "--yes"}
	for flag, on := range map[string]bool{"--accept-loss": in.AcceptLoss, "--accept-corrupt": in.AcceptCorrupt,
		"--skip-hash-check": in.SkipHashCheck} {
		if on {
			argv = append(argv, flag)
		}
	}
	if in.RootUser != "" {
		argv = append(argv, "--root-user", in.RootUser)
	}
	if in.QuotaBytes != 0 {
		argv = append(argv, "--quota-bytes", strconv.FormatInt(in.QuotaBytes, 10))
	}
	more, err := ep.archiveArgs(in)
	if err != nil {
		return err
	}
	argv = append(argv, more...)
	if in.Other != nil {
		argv = append(argv, "--complete-from", in.Other.String())
	}
	return ep.spawnBuild(in.Number, argv)
}

// spawnBuild starts the process. Its report and its log are files, new with each build.
func (ep *Epochs) spawnBuild(number uint64, argv []string) error {
	var files []*os.File
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	for _, ext := range []string{"json", "log"} {
		f, err := os.OpenFile(ep.buildLog(number, ext), os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600)
		if err != nil {
			return fmt.Errorf("open the build's log: %w", err)
		}
		files = append(files, f)
	}
	cmd := exec.Command(ep.Exe, argv...)
	cmd.Env, cmd.Dir = child.Environ(os.Environ()), "/"
	cmd.Stdout, cmd.Stderr = files[0], files[1]
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the seed's build: %w", err)
	}
	b := &buildRun{number: number, cmd: cmd, began: time.Now(), ended: make(chan struct{})}
	ep.build = b
	go func() {
		_ = cmd.Wait() // the status is in ProcessState
		close(b.ended)
	}()
	ep.Log.Info("seed build begun", "epoch", number, "pid", cmd.Process.Pid)
	return nil
}

// endBuilds ends all builds but that of the number keep. No promise stands for the others, and
// nobody could use their seeds.
func (ep *Epochs) endBuilds(keep uint64) error {
	locks, err := filepath.Glob(text.Literal(ep.Identity.SlotDir(wire.SlotSeed)) + ".build-*.lock")
	for _, lock := range locks {
		if lock == ep.Identity.SeedBuild(keep)+".lock" {
			continue
		}
		pid, err1 := datadir.HolderPID(lock)
		if err = errors.Join(err, err1); err1 != nil || pid == 0 || pid == os.Getpid() {
			continue
		}
		ep.Log.Warn("the agent ends the build of a seed for an epoch that is no longer promised", "lock",
			lock, "pid", pid)
		// a session of its own
		if err1 := syscall.Kill(-pid, syscall.SIGKILL); err1 != nil && !errors.Is(err1, syscall.ESRCH) {
			err = errors.Join(err, fmt.Errorf("end the build of pid %d: %w", pid, err1))
		}
	}
	return err
}

// lastWords returns the end of the log of a failed build, and the refusal in it if there is one.
func (ep *Epochs) lastWords(b *buildRun) (string, *wire.Refusal) {
	const most = 1000
	text, err := os.ReadFile(ep.buildLog(b.number, "log"))
	if err != nil {
		return fmt.Sprintf("%s; %v", b.cmd.ProcessState, err), nil
	}
	s := strings.Join(strings.Fields(string(text)), " ")
	var r *wire.Refusal
	if name, found, want, ok := refusals.Parse(s); ok && b.cmd.ProcessState.ExitCode() == child.ExitRefused {
		r = &wire.Refusal{Name: name, Node: ep.Identity.Node.Name, Found: found, Want: want}
	}
	if len(s) > most {
		s = "…" + s[len(s)-most:]
	}
	return fmt.Sprintf("%s: %s", b.cmd.ProcessState, s), r
}

func (ep *Epochs) journalFailed(in wire.BuildRequest, why string) error {
	return ep.Journal.Append(wire.JournalEntry{Step: "BuildSeed", By: ep.Grants.HolderName(in.Act),
		Number: in.Act.Number,
		Why:    fmt.Sprintf("build the seed of epoch %d from %s", in.Number, sourceOf(in)), Outcome: "failed: " + why})
}

// buildReport reads the builder's report and compares it with the directory.
func (ep *Epochs) buildReport(number uint64, info datadir.Info) (wire.BuildReport, error) {
	out := wire.BuildReport{Epoch: wire.Epoch{Number: number, SeedID: info.MemberID, ClusterID: info.ClusterID},
		ClearedAlarms: []string{}, Losses: []string{}}
	var r seedbuild.Report
	text, err := os.ReadFile(ep.buildLog(number, "json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return out, fmt.Errorf("read the build's report: %w", err)
	}
	if r.New != (seedbuild.Identity{ClusterID: info.ClusterID, MemberID: info.MemberID}) {
		return out, fmt.Errorf("%s holds member %s of cluster %s, its report says %s of %s", info.Dir, info.MemberID,
			info.ClusterID, r.New.MemberID, r.New.ClusterID)
	}
	out.From, out.OldMemberID, out.OldClusterID = r.From.String(), r.Old.MemberID, r.Old.ClusterID
	out.KeptFrom, out.KeptTo, out.KeptEndedBecause, out.Last, out.Emptied = r.Kept.From, r.Kept.To,
		r.Kept.EndedBecause, r.Last, len(r.Replaced)
	out.RevisionBefore, out.Revision, out.Masterleases, out.Auth, out.Etcd = r.RevisionBefore, r.Revision,
		len(r.Masterleases), r.Auth, r.Etcd
	out.EncryptedWith = r.EncryptedWith
	out.Losses = append(out.Losses, r.Losses...)
	for _, c := range r.ClearedAlarms {
		out.ClearedAlarms = append(out.ClearedAlarms,
			fmt.Sprintf("%s of member %s: %s", c.Type, wire.ID(c.MemberID), c.Why))
	}
	out.Seconds = r.Seconds.Sum()
	out.Took = map[string]float64{"read": r.Seconds.Read, "copy": r.Seconds.Copy, "write": r.Seconds.Write,
		"replay": r.Seconds.Replay, "prove": r.Seconds.Prove, "finish": r.Seconds.Finish}
	return out, nil
}
