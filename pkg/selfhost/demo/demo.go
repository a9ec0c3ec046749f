// Package demo tells the product's story on one machine, with real etcds and,
// where it is at hand, a real kube-apiserver: a seed, the pivot to managed
// members under load, a power cycle, an operator's day, a lost quorum. It narrates,
// measures, and fails when anything is lost.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Options of a demo.
type Options struct {
	// Dir takes everything; empty: a temporary folder.
	Dir   string
	Nodes int // 1 to 5
	// SizeMB of values written before the pivot.
	SizeMB int
	// Report is the file for the figures; empty: none.
	Report string
	Keep   bool
	// KubeAPIServer is the binary; empty: the demo goes without.
	KubeAPIServer string
	// Operator is the operator's binary; empty: its chapter is left out.
	Operator string
	// EtcdDir holds etcd binaries by version for all nodes; empty, or without
	// OlderEtcd: nothing changes version.
	EtcdDir string
	// S3 is the binary of an S3 server (versitygw); empty: the archive is a directory.
	S3 string
	// Only these chapters (with what they stand on); empty: all.
	Only   []string
	Binary string
	// Out is for people. What the drivers log goes to Logger, whose file LogFile names.
	Out     io.Writer
	Logger  *slog.Logger
	LogFile string
}

// Chapter is one part of the story.
type Chapter struct {
	Name string
	What string
	run  func(context.Context, *story) error
	// lacks says what is not there that it needs, "" where nothing.
	lacks func(*Options) string
}

// Chapters in the order they are told; each stands on the one before.
var Chapters = []Chapter{
	{"pivot", "a member on every node takes over from the seed, while clients write", pivotChapter, nothing},
	{"power-cycle", "every process on every node is killed at once", powerChapter, nothing},
	{"operator", "an operator scales etcd, changes its version and replaces a node", operatorChapter, lacksForOperator},
	{"recovery", "most nodes lose their data at once", recoveryChapter, lacksForRecovery},
	{"archive", "every node loses its data, and the cluster comes back from its archive", archiveChapter, nothing},
}

func nothing(*Options) string { return "" }

// Lacks says why a chapter cannot be told with these options, "" where it can.
func (o *Options) Lacks(chapter string) string {
	for _, c := range Chapters {
		if c.Name == chapter {
			return c.lacks(o)
		}
	}
	return ""
}

// story is a demo under way.
type story struct {
	Options
	*teller
	lab     *lab.Lab
	kube    *lab.Kube
	writers *lab.Writers // under way, as api; nil none
	api     *apiLoad
	loads   []*lab.Writers // all there were, and apis
	apis    []*apiLoad
	operate *lab.Operator
	report  *Report
}

// Run tells the chapters. The error says which one failed and why, and where the logs are.
func Run(ctx context.Context, o Options) error {
	err := run(ctx, &o)
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	// A refusal in it is the demo's failure, and not a refusal to do the demo.
	said := "the demo failed: " + err.Error()
	if o.LogFile != "" {
		said += "\nThe log is in " + o.LogFile
	}
	return errors.New(said)
}

func run(ctx context.Context, o *Options) (err error) {
	if o.Nodes < 1 || o.Nodes > 5 {
		return fmt.Errorf("%d nodes: the demo has addresses for 1 to 5", o.Nodes)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	last, err := lastChapter(o.Only)
	if err != nil {
		return err
	}
	made := false
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "etcd-selfhost-demo-"); err != nil {
			return err
		}
		made = true
	} else if err := emptyDir(o.Dir); err != nil {
		return err
	}
	s := &story{Options: *o, teller: newTeller(o.Out), report: newReport(*o)}
	defer s.close()
	defer func() { err = errors.Join(err, s.end(made, err)) }()
	if err := s.begin(ctx); err != nil {
		return fmt.Errorf("start of the nodes: %w", err)
	}
	for _, c := range Chapters[:last+1] {
		if lacks := c.lacks(&s.Options); lacks != "" {
			if len(o.Only) == 0 {
				s.say("\n%s is left out: %s.", c.Name, lacks)
			}
			continue
		}
		s.chapter(c.Name, c.What)
		if err := c.run(ctx, s); err != nil {
			return fmt.Errorf("chapter %s: %w", c.Name, err)
		}
	}
	s.say("") // and what was under way is over
	s.report.table(o.Out)
	if o.Report != "" {
		if err := s.report.write(o.Report); err != nil {
			return err
		}
	}
	if p := s.report.problems(); len(p) > 0 {
		return errors.New(strings.Join(p, "; "))
	}
	s.next()
	return nil
}

// next says what to try after this.
func (s *story) next() {
	s.say("")
	if a := s.report.Archive; a == nil || a.AckedLost == 0 { // an archive may miss the last second
		s.say("Nothing that was acknowledged is lost.")
	}
	s.say("Try next:")
	if !s.Keep {
		s.say("  make demo ARGS=--keep   the same again, and the nodes keep running")
	}
	if s.KubeAPIServer == "" {
		s.say("  make demo-full          the long story: with kube-apiserver, operator and archive")
	}
	s.say("  docs/first-steps.md     start, pivot and break three nodes by hand")
}

func lastChapter(only []string) (int, error) {
	if len(only) == 0 {
		return len(Chapters) - 1, nil
	}
	last := -1
	for _, name := range only {
		i := slices.IndexFunc(Chapters, func(c Chapter) bool { return c.Name == name })
		if i < 0 {
			return 0, fmt.Errorf("no chapter %q; there are %s", name, strings.Join(ChapterNames(), ", "))
		}
		last = max(last, i)
	}
	return last, nil
}

// ChapterNames lists them.
func ChapterNames() []string {
	var out []string
	for _, c := range Chapters {
		out = append(out, c.Name)
	}
	return out
}

func emptyDir(dir string) error {
	es, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return os.MkdirAll(dir, 0o700)
	}
	if err == nil && len(es) > 0 {
		return fmt.Errorf("%s is not empty; the demo writes only into an empty or new folder", dir)
	}
	return err
}

// begin: seed, agents, and the apiserver on the seed.
func (s *story) begin(ctx context.Context) error {
	var err error
	s.lab, err = lab.New(lab.Options{Dir: s.Dir, Binary: s.Binary, Nodes: s.Nodes, EtcdDir: s.EtcdDir, Logger: s.Logger,
		Flags: []string{"--quota-bytes", fmt.Sprint(int64(s.SizeMB)*4<<20 + 2<<30)}})
	if err != nil {
		return err
	}
	first := s.lab.Nodes[0]
	s.say("%s on this machine. Log: %s", count(s.Nodes, "control-plane node"), cmp.Or(s.LogFile, s.Dir))
	s.chapter("seed", "an etcd with one member runs before there is a Kubernetes API")
	s.wait("%s starts its seed", first.Name)
	if err := s.lab.Init(ctx); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := s.lab.AwaitSeed(wait); err != nil {
		return err
	}
	s.step("The seed on %s takes writes.", first.Name)
	for _, n := range s.lab.Nodes[1:] {
		if err := s.lab.Join(n); err != nil {
			return err
		}
	}
	if err := s.lab.AwaitAgents(wait, s.lab.Nodes...); err != nil {
		return err
	}
	if s.Nodes > 1 {
		s.step("%s run an agent and a proxy, and no etcd yet.", names(s.lab.Nodes[1:]))
	}
	return s.startKube(ctx)
}

func (s *story) startKube(ctx context.Context) error {
	if s.KubeAPIServer == "" {
		return nil
	}
	var err error
	if s.kube, err = s.lab.NewKube(s.lab.Nodes[0], s.KubeAPIServer); err != nil {
		return err
	}
	s.kube.Outlive = s.Keep
	s.wait("kube-apiserver starts")
	if err := s.kube.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	if err := s.kube.AwaitReady(ctx); err != nil {
		return err
	}
	s.step("A real kube-apiserver is ready. It knows only the proxy: --etcd-servers=%s.", s.kube.EtcdServers)
	return nil
}

// end stops everything and removes what was made, unless asked to keep it or
// something failed.
func (s *story) end(made bool, failed error) error {
	s.stopLoad()
	if s.lab == nil {
		return nil
	}
	if s.Keep {
		s.say("\nThe nodes keep running in %s. Look at them, and end them, with:", s.Dir)
		s.say("  %s status --state-dir %s\n  kill $(pgrep -f %s)", text.Word(s.Binary),
			text.Word(s.lab.Nodes[0].StateDir()), text.Word(regexp.QuoteMeta(s.Dir)))
		return nil
	}
	if s.operate != nil {
		s.operate.Kill()
	}
	if s.kube != nil {
		s.kube.Kill()
	}
	err := s.lab.Close()
	if failed != nil || err != nil {
		s.say("\nThe nodes' folders and logs stay in %s", s.Dir)
		return err
	}
	if made {
		return os.RemoveAll(s.Dir)
	}
	return nil
}
