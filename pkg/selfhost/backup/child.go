package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/lists"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Hidden verbs of the bootstrap binary: ChildVerb runs ChildMain, ProveVerb
// restore.ProveMain, AuditVerb AuditMain, LookVerb restore.LookMain.
const (
	ChildVerb = "archive-shipper"
	ProveVerb = "archive-prover"
	AuditVerb = "archive-auditor"
	LookVerb  = "archive-look"
)

// LookJob asks how far an archive leads on; with Above, only for an epoch above that one.
type LookJob struct {
	V     int    `json:"v"`
	URL   string `json:"url"`
	Above uint64 `json:"above,omitempty"`
	// Clusters are the IDs that the asking cluster has on record, the newest first: only what
	// is theirs, or descends from them, is told of.
	Clusters lists.Of[string] `json:"clusters,omitzero"`
	// Beside are those of wire.Backup.
	Beside lists.Of[string] `json:"beside,omitzero"`
	// Joins asks whether the cluster, whose epoch Above is, may ship there; Nodes are its own.
	Joins bool                   `json:"joins,omitempty"`
	Nodes lists.Of[archive.Node] `json:"nodes,omitzero"`
	// Noted is where its members were at a time, as its agents noted it.
	Noted lists.Of[archive.Checkpoint] `json:"noted,omitzero"`
}

// Noted is where members were when they last had a leader, as their agents noted it: it
// tells two pasts of one epoch apart.
func Noted(records []wire.Record) (out []archive.Checkpoint) {
	for _, r := range records {
		c := archive.Checkpoint{Index: r.At().Index, Term: r.At().Term, Revision: r.Reached(), Time: r.LeaderContact}
		if !c.Time.IsZero() {
			out = append(out, c)
		}
	}
	return out
}

// sayEvery is how often a shipping process says how far it is.
const sayEvery = time.Second

// Job is the first line that a shipping process is given.
type Job struct {
	V      int         `json:"v"`
	Backup wire.Backup `json:"backup"`
	Epoch  uint64      `json:"epoch"`
	// Former are the epochs that Epoch descends from: its timeline says which it left.
	Former wire.Ancestors `json:"former,omitempty"`
	// ClusterID and MemberID of the member whose directory Dir is, at Endpoint.
	ClusterID wire.ID `json:"clusterID"`
	MemberID  wire.ID `json:"memberID"`
	Dir       string  `json:"dir"`
	Endpoint  string  `json:"endpoint"`
	PKIDir    string  `json:"pkiDir"`

	// Nodes of the cluster, which the archive keeps; Record is where this node notes what it
	// shipped last.
	Nodes  []archive.Node `json:"nodes,omitempty"`
	Record string         `json:"record,omitempty"`

	// Node and Manifests say where the files of a companion are; none is kept without Node.
	Node      *wire.Identity `json:"node,omitempty"`
	Manifests string         `json:"manifests,omitempty"`

	// Of a proof: where it may write, and the etcd that replays; empty: the embedded one.
	Scratch     string `json:"scratch,omitempty"`
	EtcdBinary  string `json:"etcdBinary,omitempty"`
	EtcdVersion string `json:"etcdVersion,omitempty"`
	// AwaitCompaction is how long a proof waits for the hash of a compaction; 0: the member scans.
	AwaitCompaction time.Duration `json:"awaitCompaction,omitempty"`

	// Branch of the timeline that is proved or read; "": the epoch's first past.
	Branch string `json:"branch,omitempty"`

	// Index, of an audit, is up to where the archive has to lead.
	Index uint64 `json:"index,omitempty"`
}

// Words are a later line that a shipping process is given: an order, or news.
type Words struct {
	wire.SnapshotOrder
	// Nodes of the cluster, where they changed.
	Nodes []archive.Node `json:"nodes,omitempty"`
}

// Settings are what the archive keeps of the spec.
func (j Job) Settings() *archive.Settings {
	b, err := json.Marshal(j.Backup)
	if err != nil || len(j.Nodes) == 0 {
		return nil
	}
	return &archive.Settings{Nodes: j.Nodes, Backup: b}
}

// Client of the job's member; it is closed by whoever asked.
func (j Job) Client() (Client, error) {
	tls, err := pki.ClientConfig(j.PKIDir, pki.RoleEtcdClient)
	if err != nil {
		return Client{}, err
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{j.Endpoint}, TLS: tls, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy()}})
	return Client{Client: c, Endpoint: j.Endpoint}, err
}

// Staging is where the log of a data directory waits to be shipped.
func Staging(dir string) string { return filepath.Clean(dir) + ".shipping" }

// Unstage lets go of the staged log of a data directory, unless a process ships it.
func Unstage(dir string) error {
	staging := Staging(dir)
	if _, err := os.Lstat(staging); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	unlock, err := Alone(staging)
	if errors.As(err, new(*datadir.Held)) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	return os.RemoveAll(staging)
}

// Alone locks a staged log, of which one process may let go; *datadir.Held where
// another has it.
func Alone(staging string) (unlock func(), err error) {
	if err := durable.MkdirAll(staging, 0o700); err != nil {
		return nil, err
	}
	lock, err := datadir.TryLock(filepath.Join(staging, "lock"))
	if err != nil {
		return nil, err
	}
	return func() { lock.Close() }, nil
}

// ChildMain ships until in ends, which is when the agent that gave it dies or lets
// go. in is a Job and then any number of Words, out gets a State about
// each second, all as lines of JSON.
func ChildMain(ctx context.Context, in io.Reader, out io.Writer, log *slog.Logger) error {
	lines := bufio.NewScanner(in)
	var j Job
	if !lines.Scan() {
		return errors.Join(errors.New("no job on standard input: this verb is the agent's"), lines.Err())
	}
	if err := json.Unmarshal(lines.Bytes(), &j); err != nil || j.V != wire.V {
		return fmt.Errorf("a job of version %d, expected %d: %w", j.V, wire.V, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, end, err := j.shipper(log)
	if err != nil {
		return err
	}
	defer end()
	go func() {
		defer cancel()
		for lines.Scan() {
			var w Words
			err := json.Unmarshal(lines.Bytes(), &w)
			if err == nil && w.UID == "" {
				j.Nodes = w.Nodes
				s.SetSettings(j.Settings())
				continue
			}
			if err != nil || !s.Order(w.SnapshotOrder) {
				log.Warn("an order of a snapshot was not taken", "order", lines.Text(), "error", err)
			}
		}
	}()
	go say(ctx, s, out, cancel)
	unlock, err := alone(ctx, Staging(j.Dir), log)
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.stage.others(); err != nil {
		return err
	}
	s.Run(ctx)
	return nil
}

func say(ctx context.Context, s *Shipper, out io.Writer, cancel func()) {
	tick := time.NewTicker(sayEvery)
	defer tick.Stop()
	for enc := json.NewEncoder(out); ; {
		if err := enc.Encode(s.State()); err != nil {
			cancel() // nobody listens
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// alone is Alone, and waits for a process before this one to let go of the staged log.
func alone(ctx context.Context, staging string, log *slog.Logger) (unlock func(), err error) {
	for told := false; ; {
		unlock, err := Alone(staging)
		if err == nil || !errors.As(err, new(*datadir.Held)) {
			return unlock, err
		}
		if !told {
			told = true
			log.Info("another process ships this log; waiting for it", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

func (j Job) shipper(log *slog.Logger) (s *Shipper, end func(), err error) {
	to, err := archive.Recipients(strings.Join(j.Backup.Encryption.Recipients, "\n"))
	if err != nil {
		return nil, nil, err
	}
	c, err := j.Client()
	if err != nil {
		return nil, nil, err
	}
	var beside func() ([]archive.File, error)
	if j.Node != nil {
		beside = func() ([]archive.File, error) { return CompanionFiles(*j.Node, j.Manifests, nil) }
	}
	s = NewShipper(Options{Companion: beside, Dir: j.Dir, Staging: Staging(j.Dir), MemberID: j.MemberID.String(),
		Member: c, To: to, Log: log,
		Every: j.Backup.ShipEvery(), FullEvery: j.Backup.FullEvery(), Retention: retention(j.Backup.Retention),
		Timeline: j.Timeline(), Record: j.Record, Settings: j.Settings(), Guest: j.guest(),
		Open: func(ctx context.Context) (*archive.Store, error) { return openOrMake(ctx, j.Backup.URL) }})
	return s, func() {
		c.Close()
		if s.o.Store != nil {
			s.o.Store.Close()
		}
	}, nil
}

// Timeline of the job's epoch, as it is claimed.
func (j Job) Timeline() archive.Timeline {
	return archive.Timeline{Epoch: j.Epoch, ClusterID: j.ClusterID.String(), Created: time.Now().UTC(), Left: j.left(),
		Nodes: lists.New(j.Nodes...)}
}

// left is the epoch that the job's one came from, as far as the node knows: its seed may have
// been built while the archive was away, and then nobody has claimed it there.
func (j Job) left() *archive.Left {
	if len(j.Former) == 0 {
		return nil
	}
	f := j.Former[0]
	return &archive.Left{Epoch: f.Number, ClusterID: f.ClusterID.String(), Index: f.Index, Revision: f.Revision}
}

func retention(r wire.Retention) archive.Retention {
	return archive.Retention{Window: r.Window(), Hourly: r.Hourly, Daily: r.Daily, Weekly: r.Weekly}
}

// openOrMake makes an archive of an empty prefix of a bucket that answers. An empty
// directory may be a disk that is not mounted: only a person makes one of that.
func openOrMake(ctx context.Context, url string) (*archive.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if loc, err := archive.ParseStoredURL(url); err != nil || loc.Dir != "" {
		return archive.Open(ctx, url)
	}
	return archive.Create(ctx, url)
}

// others removes what is staged of members that had this place before: a new one
// has a log of its own, and theirs is in the attic.
func (s *staging) others() error {
	parent := filepath.Dir(s.dir)
	all, err := os.ReadDir(parent)
	for _, e := range all {
		if e.IsDir() && e.Name() != filepath.Base(s.dir) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, e.Name())))
		}
	}
	return err
}
