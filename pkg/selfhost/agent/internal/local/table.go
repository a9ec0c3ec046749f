package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/staticpod"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// askDeadline bounds `etcd --version`, run in the background of a look.
const askDeadline = 20 * time.Second

// Etcd is an etcd that can be run on this node.
type Etcd struct {
	Binary  string // empty: the embedded one
	Version string // "3.6.16"
	Image   string // that Binary is in, for a static pod; empty: Binary is this node's
}

// Run is the record of this etcd with args.
func (e Etcd) Run(args []string) state.Run {
	r := state.Run{Args: args, Binary: e.Binary}
	if e.Image != "" {
		r.Image = state.Image{Name: e.Image, Version: e.Version}
	}
	return r
}

func (e Etcd) String() string {
	if e.Image != "" {
		return "image " + e.Image + " (etcd " + e.Version + ")"
	}
	if e.Binary == "" {
		return "the embedded etcd " + e.Version
	}
	return e.Binary + " (etcd " + e.Version + ")"
}

// VersionForm keeps a version from being a path to elsewhere.
var VersionForm = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$`)

// Missing: the etcd that a spec asks for cannot be run here, and why. Any
// other error of find leaves that open.
type Missing struct{ Why string }

func (e *Missing) Error() string { return e.Why }

// Table knows which etcds this node can run.
type Table struct {
	id       wire.Identity
	Pods     map[wire.Slot]bool // which slots are static pods
	epoch    func() wire.Epoch  // the adopted one
	binaries *binaries
}

// NewTable reads the etcds of this node. pods says which slots are static pods, epoch which epoch
// the node has adopted.
func NewTable(id wire.Identity, pods map[wire.Slot]bool, epoch func() wire.Epoch) *Table {
	return &Table{id: id, Pods: pods, epoch: epoch, binaries: newBinaries()}
}

// Find finds the etcd that spec asks for: by version in this node's table, the
// embedded one where that is the version and the table has none; without a
// version EtcdBinary, or the embedded one. Errors: *Missing; others where the
// binary did not answer before ctx ended.
func (e *Table) Find(ctx context.Context, spec wire.Spec) (Etcd, error) {
	want := strings.TrimPrefix(spec.EtcdVersion, "v")
	if want == "" {
		if spec.EtcdBinary == "" {
			return Etcd{Version: etcdversion.Version}, nil
		}
		v, err := e.binaries.version(ctx, spec.EtcdBinary)
		return Etcd{Binary: spec.EtcdBinary, Version: v}, err
	}
	if !VersionForm.MatchString(want) {
		return Etcd{}, &Missing{fmt.Sprintf("%q is no version of etcd; expected one as 3.6.16", spec.EtcdVersion)}
	}
	var looked []string
	for _, dir := range []string{want, "v" + want} {
		path := filepath.Join(e.id.Etcds(), dir, "etcd")
		_, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			looked = append(looked, path)
			continue
		}
		if err != nil {
			return Etcd{}, &Missing{fmt.Sprintf("etcd %s cannot be looked at: %v", want, err)}
		}
		v, err := e.binaries.version(ctx, path)
		if err != nil {
			return Etcd{}, err
		}
		if v != want {
			return Etcd{}, &Missing{fmt.Sprintf("%s says that it is etcd %s, expected %s", path, v, want)}
		}
		return Etcd{Binary: path, Version: v}, nil
	}
	if want == etcdversion.Version {
		return Etcd{Version: want}, nil
	}
	return Etcd{}, &Missing{fmt.Sprintf("etcd %s is not on this node: there is no %s; the embedded one is %s", want,
		strings.Join(looked, " and no "), etcdversion.Version)}
}

// Wants is what spec asks the slot to run: the etcd, and the complete arguments
// for one that goes on with its own log. Errors as of find, and *Missing
// where the etcd does not take the arguments.
func (e *Table) Wants(ctx context.Context, spec wire.Spec, slot wire.Slot) (Etcd, []string, error) {
	run := Etcd{Binary: staticpod.StockEtcd, Version: strings.TrimPrefix(spec.EtcdVersion, "v"), Image: spec.Image}
	var err error
	if spec.Image == "" || !e.Pods[slot] {
		run, err = e.Find(ctx, spec)
	}
	if err != nil {
		return run, nil, err
	}
	args, err := member.Args(e.id, spec, slot,
		member.StartInfo{Epoch: e.epoch().Number, State: member.StateExisting, EtcdVersion: run.Version})
	if err != nil {
		return run, nil, &Missing{err.Error()}
	}
	return run, args, e.takes(ctx, run, args)
}

// takes asks the etcd whether it knows every argument. One in an image cannot be
// asked before it runs, so its version speaks for it.
func (e *Table) takes(ctx context.Context, run Etcd, args []string) error {
	if run.Image != "" {
		if p := wire.SettingsOf(args).NotTakenBy(version.MinorOf(run.Version)); p != nil {
			return &Missing{fmt.Sprintf("%s: %s", run, p.Found("--"+p.Flag))}
		}
		return nil
	}
	if run.Binary == "" {
		if err := member.EmbeddedTakes(args); err != nil {
			return &Missing{fmt.Sprintf("%s: %v", run, err)}
		}
		return nil
	}
	return e.binaries.takes(ctx, run.Binary, args)
}

// binaries remembers what etcd binaries said, for as long as their files are
// the same ones. A question that takes longer than a look goes on behind it.
type binaries struct {
	mu    sync.Mutex
	asked map[string]*answer
}

type answer struct {
	done    chan struct{}
	version string
	err     error
}

func newBinaries() *binaries { return &binaries{asked: map[string]*answer{}} }

func (c *binaries) version(ctx context.Context, path string) (string, error) {
	return c.ask(ctx, path, "", func(ctx context.Context) (string, error) { return member.BinaryVersion(ctx, path) })
}

func (c *binaries) takes(ctx context.Context, path string, args []string) error {
	_, err := c.ask(ctx, path, strings.Join(args, "\x00"), func(ctx context.Context) (string, error) {
		return "", member.BinaryTakes(ctx, path, args)
	})
	return err
}

// ask runs f, or returns what it said before of the same file and question. An
// answer of no is a *Missing.
func (c *binaries) ask(ctx context.Context, path, question string,
	f func(context.Context) (string, error)) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return "", &Missing{fmt.Sprintf("%s: %v", path, err)}
	}
	key := fmt.Sprintf("%s\x00%d %d %d %d %d\x00%s", path, st.Dev, st.Ino, st.Size, st.Mtim.Nano(),
		st.Ctim.Nano(), question)
	c.mu.Lock()
	b := c.asked[key]
	if b == nil {
		if len(c.asked) > 64 { // old files and arguments; what is asked now is asked again
			clear(c.asked)
		}
		b = &answer{done: make(chan struct{})}
		c.asked[key] = b
		go c.run(key, b, f)
	}
	c.mu.Unlock()
	select {
	case <-b.done: // also where ctx has ended as well
		return b.version, b.err
	default:
	}
	select {
	case <-b.done:
		return b.version, b.err
	case <-ctx.Done():
		return "", fmt.Errorf("%s is still being asked: %w", path, ctx.Err())
	}
}

func (c *binaries) run(key string, b *answer, f func(context.Context) (string, error)) {
	defer close(b.done)
	ctx, cancel := context.WithTimeout(context.Background(), askDeadline)
	defer cancel()
	v, err := f(ctx)
	b.version, b.err = v, err
	if err == nil {
		return
	}
	b.err = &Missing{err.Error()}
	if ctx.Err() != nil { // not its answer: ask again
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.asked, key)
	}
}
