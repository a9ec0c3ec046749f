package thisnode

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Past says which cluster's data is meant, and which branch of it.
type Past struct{ Cluster, Branch string }

// Of completes the options of a restore with whose data is meant.
func (p *Past) Of(n Node, o restore.Options) restore.Options {
	o.Cluster, o.Branch, o.Clusters = p.Cluster, p.Branch, n.Clusters()
	return o
}

// Meant is the timeline that a command is about.
type Meant struct {
	archive.Timeline
	Whose string
	Notes []string // what else might have been meant
}

// Which returns the timeline of the given epoch, or else the newest of this node's cluster, or
// else the newest of the archive.
func (n Node) Which(ctx context.Context, s *archive.Store, epoch uint64, p Past) (t Meant, err error) {
	all, err := s.Timelines(ctx)
	if err != nil {
		return t, err
	}
	if len(all) == 0 {
		return t, fmt.Errorf("archive %s is empty: nothing was uploaded to it yet", s.URL())
	}
	clusters := n.Clusters()
	if p.Cluster != "" {
		clusters = []string{archive.ClusterID(p.Cluster)}
	}
	lineage := archive.Lineage(slices.Clone(all))
	own := slices.DeleteFunc(slices.Clone(all), func(t archive.Timeline) bool {
		return len(clusters) > 0 && !lineage.Descends(t, clusters...)
	})
	switch {
	case epoch > 0:
		own = slices.DeleteFunc(all, func(t archive.Timeline) bool { return t.Epoch != epoch })
	case len(own) == 0 && p.Cluster != "":
		return t, fmt.Errorf("archive %s has no data of cluster %s; `bootstrap archive list` shows what it has",
			s.URL(), p.Cluster)
	case len(own) == 0:
		own = slices.Clone(all)
	}
	if len(own) == 0 {
		t.Timeline, err = s.Timeline(ctx, epoch) // says that it is missing
		return t, err
	}
	newest := own[len(own)-1].Epoch
	for _, o := range own {
		id := cmp.Or(o.Branch, restore.MainBranch)
		switch {
		case o.Epoch != newest:
		case t.Epoch == 0 && (p.Branch == "" || p.Branch == id):
			t.Timeline = o
		default:
			t.Notes = append(t.Notes, fmt.Sprintf("epoch %d has another branch too: --branch %s", o.Epoch,
				text.Word(id)))
		}
	}
	if t.Epoch == 0 {
		return t, fmt.Errorf("archive %s: epoch %d has no branch %s; `bootstrap archive list` shows what it has",
			s.URL(), newest, p.Branch)
	}
	families := lineage.Families()
	if len(families) > 1 {
		t.Notes = append(t.Notes, fmt.Sprintf("the archive has data of %d clusters: `bootstrap archive list`",
			len(families)))
	}
	for _, f := range families {
		if slices.ContainsFunc(f, t.Same) {
			t.Whose = Whose(f, n.Clusters())
		}
	}
	return t, nil
}

// OpenArchive opens an archive with the node's credentials, and reads the age keys if a file is
// named.
func (n Node) OpenArchive(ctx context.Context, url, key string) (*archive.Store, []age.Identity, error) {
	if err := n.Credentials(); err != nil {
		return nil, nil, err
	}
	keys, err := AgeKeys(key)
	if err != nil {
		return nil, nil, err
	}
	s, err := archive.Open(ctx, url)
	return s, keys, err
}

func AgeKeys(path string) ([]age.Identity, error) {
	if path == "" {
		return nil, nil
	}
	file, err := limits.KeyFile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	ids, err := archive.Identities(bytes.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return ids, nil
}

// Credentials gives this process the node's S3 credentials, by the same rules as for the agent's
// processes.
func (n Node) Credentials() error {
	path := wire.Identity{StateDir: n.StateDir}.State(wire.FileArchiveEnv)
	env, overruled, err := archive.Environ(path, os.Environ())
	if err != nil {
		return err
	}
	for _, name := range overruled {
		n.Log.Warn("the environment's value is not used: the file's goes before", "name", name, "file", path)
	}
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		if old, there := os.LookupEnv(name); name != "" && (!there || old != value) {
			err = errors.Join(err, os.Setenv(name, value))
		}
	}
	return err
}

const Anothers = "ANOTHER cluster than this node's"

// Whose says in words whether timelines belong to this node's cluster.
func Whose(family archive.Lineage, own []string) string {
	switch {
	case len(own) == 0:
		return ""
	case slices.ContainsFunc(family, func(t archive.Timeline) bool { return family.Descends(t, own...) }):
		return "this node's cluster"
	}
	return Anothers
}

// CompanionFor returns who may open a companion: the keys in a file, or those of this cluster's
// archive.
func (n Node) CompanionFor(file string) ([]age.Recipient, error) {
	if file != "" {
		return ReadRecipients(file)
	}
	spec, err := n.Spec()
	if err != nil {
		return nil, err
	}
	if !spec.Backup.On() || len(spec.Backup.Encryption.Recipients) == 0 {
		return nil, config.Usagef("--age-recipients: %w", archive.ErrPlainCompanion)
	}
	return archive.Recipients(strings.Join(spec.Backup.Encryption.Recipients, "\n"))
}

// NewestCompanion returns the companion that was saved last. If the archive has those of several
// clusters, a person has to name the epoch.
func NewestCompanion(ctx context.Context, s *archive.Store, epoch uint64) (c archive.Companion, err error) {
	found, err := s.Companions(ctx)
	if err != nil {
		return c, err
	}
	if epoch > 0 {
		found = slices.DeleteFunc(found, func(c archive.Companion) bool { return c.Epoch != epoch })
	}
	if len(found) == 0 {
		return c, fmt.Errorf("archive %s has no saved files; `bootstrap archive companion save` writes them", s.URL())
	}
	c = found[len(found)-1]
	all, err := s.Timelines(ctx)
	if err != nil {
		return c, err
	}
	var of []string
	for _, family := range archive.Lineage(all).Families() {
		for _, c := range slices.Backward(found) {
			if slices.ContainsFunc(family, func(t archive.Timeline) bool { return t.Epoch == c.Epoch }) {
				of = append(of, fmt.Sprintf("--epoch %d (cluster %s)", c.Epoch, family[len(family)-1].ClusterID))
				break
			}
		}
	}
	if len(of) > 1 {
		return c, &wire.Refusal{Name: restore.RefusedSeveral, Found: fmt.Sprintf("files of %d clusters", len(of)),
			Want: "the epoch that you mean: " + strings.Join(of, " or "), Cites: "I1"}
	}
	return c, nil
}

func ReadRecipients(path string) ([]age.Recipient, error) {
	_, to, err := archive.ReadRecipients(path)
	return to, err
}
