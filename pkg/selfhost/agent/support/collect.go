package support

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Bounds of a node's part, in bytes and files.
const (
	MaxBytes  = 8 << 20   // all of it
	maxFile   = 512 << 10 // of one file: its end
	maxRecent = 2 << 20   // of the journal that is being written
	maxLogs   = 24        // newest files of one folder
	maxListed = 4000      // names of a listing
)

// Manifests is where kubelet's static pods lie.
const Manifests = "/etc/kubernetes/manifests"

// getDeadline bounds the collection for an agent's caller, which reads files of some megabytes.
const getDeadline = 10 * time.Second

// Options of Collect.
type Options struct {
	Node wire.Identity
	// Executable reads directories in a child; empty: this program.
	Executable string
	// Inspect also reads what both slots hold, which a running agent tells as evidence.
	Inspect bool
	// Manifests is a folder of static pods; empty: Manifests.
	Manifests string
	Now       func() time.Time
}

// Get answers an agent's caller.
func (o Options) Get(ctx context.Context, _ url.Values) (wire.SupportReply, error) {
	ctx, cancel := context.WithTimeout(ctx, getDeadline)
	defer cancel()
	return Collect(ctx, o), nil
}

// collection is one call of Collect.
type collection struct {
	o    Options
	left int64
	out  wire.SupportReply
}

// Collect reads what the node has. It never fails: what cannot be read is a
// problem, in words; ctx bounds the commands that are asked.
func Collect(ctx context.Context, o Options) wire.SupportReply {
	if o.Manifests == "" {
		o.Manifests = Manifests
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	c := &collection{o: o, left: MaxBytes}
	c.out = wire.SupportReply{V: wire.SupportV, Node: o.Node.Node.Name, Version: version.Version, Time: o.Now().UTC(),
		Files: []wire.SupportFile{}, Problems: []string{}}
	c.json("about.json", about())
	c.json("disks.json", disks(o.Node))
	c.json("certificates.json", c.certificates())
	c.add("listing.txt", c.listing())
	c.state()
	if o.Inspect {
		c.inspect(ctx)
	}
	c.units(ctx)
	c.manifests()
	c.logs()
	return c.out
}

func (c *collection) problem(format string, args ...any) {
	c.out.Problems = append(c.out.Problems, string(Redact(fmt.Appendf(nil, format, args...))))
}

func (c *collection) json(name string, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		c.problem("%s: %v", name, err)
		return
	}
	c.add(name, append(b, '\n'))
}

func (c *collection) add(name string, text []byte) {
	c.put(name, text, int64(len(text)), false)
}

// put keeps the end of what does not fit.
func (c *collection) put(name string, text []byte, size int64, cut bool) {
	text = Redact(text)
	if int64(len(text)) > c.left {
		if c.left < 1024 {
			c.problem("%s: left out, this part has its %d MiB", name, MaxBytes>>20)
			return
		}
		text, cut = wholeLines(text[int64(len(text))-c.left:]), true
	}
	c.left -= int64(len(text))
	c.out.Files = append(c.out.Files, wire.SupportFile{Path: name, Content: text, Size: size, Cut: cut})
}

// file takes the last most bytes of a regular file, beginning with a whole line.
func (c *collection) file(name, path string, most int64) {
	f, err := os.Open(path)
	if err != nil {
		c.problem("%v", err)
		return
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || !st.Mode().IsRegular() {
		c.problem("%s: %v, mode %v", path, err, st.Mode())
		return
	}
	from := max(0, st.Size()-most)
	text, err := io.ReadAll(io.NewSectionReader(f, from, most))
	if err != nil {
		c.problem("%v", err)
	}
	if from > 0 {
		text = wholeLines(text)
	}
	c.put(name, text, st.Size(), from > 0)
}

// wholeLines leaves out the line in whose middle text begins, where another follows.
func wholeLines(text []byte) []byte {
	if _, rest, found := bytes.Cut(text, []byte("\n")); found {
		return rest
	}
	return text
}

// newest are a folder's files of the given kinds, newest first.
func (c *collection) newest(dir string, ends ...string) (paths []string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		if !os.IsNotExist(err) {
			c.problem("%v", err)
		}
		return nil
	}
	at := map[string]time.Time{}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() || !slices.ContainsFunc(ends, func(end string) bool {
			return strings.HasSuffix(e.Name(), end)
		}) {
			continue
		}
		p := filepath.Join(dir, e.Name())
		paths, at[p] = append(paths, p), info.ModTime()
	}
	slices.SortFunc(paths, func(a, b string) int { return at[b].Compare(at[a]) })
	if len(paths) > maxLogs {
		c.problem("%s: %d older files left out", dir, len(paths)-maxLogs)
		paths = paths[:maxLogs]
	}
	return paths
}

// state: the agent's files, the gates, what was built, and the attic's notes. A
// bundle that a node was made from holds keys, and is not one of them.
func (c *collection) state() {
	id := c.o.Node
	for _, p := range c.newest(id.StateDir, ".json", ".unreadable", ".jsonl") {
		name := filepath.Base(p)
		switch {
		case strings.Contains(name, ".bundle.json"):
			continue
		case name == wire.FileJournal:
			c.file("state/"+name, p, maxRecent)
		default:
			c.file("state/"+name, p, maxFile)
		}
	}
	for _, p := range c.newest(id.DataDir, ".json") {
		c.file("data/"+filepath.Base(p), p, maxFile)
	}
	for _, p := range c.newest(id.Attic(), ".json") {
		c.file("attic/"+filepath.Base(p), p, maxFile)
	}
}

func (c *collection) logs() {
	for _, p := range c.newest(c.o.Node.State(wire.DirLogs), ".log", ".log.1", ".json") {
		c.file("logs/"+filepath.Base(p), p, maxFile)
	}
}

func (c *collection) inspect(ctx context.Context) {
	for _, slot := range []wire.Slot{wire.SlotMember, wire.SlotSeed} {
		dir := c.o.Node.SlotDir(slot)
		ev, err := datadir.Inspect(ctx, dir, datadir.InspectOptions{Executable: c.o.Executable})
		if err != nil {
			c.problem("%s: %v", dir, err)
		}
		c.json("directory-"+string(slot)+".json", ev)
	}
}
