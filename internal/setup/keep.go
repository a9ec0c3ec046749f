package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// keepArchive has a cluster that begins from an archive go on shipping to it, as the one before
// did. That is in the archive before the seed serves: machines of the old cluster that are
// switched on again from now on are stopped by it.
func (n *Node) keepArchive(ctx context.Context, f *From) error {
	if f.Alone {
		n.Initial.Spec.Backup = &wire.Backup{}
		n.Archive = "this cluster has no archive; to give it one of its own:\n    bootstrap archive set URL " +
			"--state-dir " + text.Word(n.ID.StateDir)
		return nil
	}
	b, said, err := f.before(ctx)
	if err != nil {
		return err
	}
	raw, err := json.Marshal(b)
	if err != nil {
		return err
	}
	t := archive.Timeline{Epoch: n.Built.Number, ClusterID: n.Built.ClusterID.String()}
	if err := f.Store.PutSettings(ctx, t, archive.Settings{Nodes: backup.NodesOf([]wire.NodeRef{n.ID.Node}),
		Backup: raw}); err != nil {
		return fmt.Errorf("the seed is restored, but the archive could not be told that this cluster takes over; "+
			"run the same command again: %w", err)
	}
	n.Initial.Spec.Backup = b
	n.Archive = fmt.Sprintf("this cluster goes on writing to the same archive, %s\n  %s", b.URL, said)
	if b.URL != "" && strings.HasPrefix(b.URL, "s3:") {
		n.Archive += lacksCredentials(n.ID)
	}
	return nil
}

// before is how the cluster of the archive shipped to it, and says so.
func (f *From) before(ctx context.Context) (b *wire.Backup, said string, err error) {
	all, err := f.Store.Timelines(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, t := range archive.Lineage(all).Line(f.Seen.Timeline) {
		set, ok, err := f.Store.Settings(ctx, t)
		if err != nil && !archive.Is(err, archive.Damaged) {
			return nil, "", err
		}
		b = &wire.Backup{}
		if ok && json.Unmarshal(set.Backup, b) == nil && b.On() && b.Check() == nil {
			b.URL = f.URL // as this machine reaches it
			readers, err := f.readers(b)
			return b, "as before: " + backupText(b) + readers, err
		}
	}
	b = &wire.Backup{URL: f.URL}
	if _, err := f.readers(b); err != nil {
		return nil, "", err
	}
	return b, "the archive does not say which settings the old cluster had, so: " + backupText(b) +
		"; `bootstrap archive set` changes that", nil
}

// readers keeps an encrypted archive encrypted, and names each recipient whose key was not given. Whoever may write
// to the archive can change the settings in it.
func (f *From) readers(b *wire.Backup) (said string, err error) {
	var own []string
	for _, k := range f.Keys {
		if r := recipientOf(k); r != "" {
			own = append(own, r)
		}
	}
	if f.Seen.Encrypted && len(b.Encryption.Recipients) == 0 {
		if b.Encryption.Recipients = own; own == nil {
			return "", errors.New("the archive is encrypted, and it is not known for which keys; name a key " +
				"that opens it with --age-key FILE, or begin without an archive: --no-archive")
		}
		return "\n  the archive's settings name no key, though its data is encrypted; your key is used", nil
	}
	for _, r := range b.Encryption.Recipients {
		if !slices.Contains(own, r) {
			said += "\n  check that you know this other key, which can read the archive too: " + text.Plain(r)
		}
	}
	return said, nil
}

// recipientOf is the public half of an age key; "" where it tells none.
func recipientOf(k age.Identity) string {
	switch k := k.(type) {
	case *age.X25519Identity:
		return k.Recipient().String()
	case *age.HybridIdentity:
		return k.Recipient().String()
	}
	return ""
}

// backupText says in a few words what a spec has done with an archive.
func backupText(b *wire.Backup) string {
	full := "full snapshots only where one is needed"
	if every := b.FullEvery(); every > 0 {
		full = "a full snapshot every " + short(every)
	}
	var keeps []string
	r := b.Retention
	if r.WindowMillis > 0 {
		keeps = append(keeps, "every moment of "+short(r.Window()))
	}
	for _, k := range []struct {
		n    int
		what string
	}{{r.Hourly, "hourly"}, {r.Daily, "daily"}, {r.Weekly, "weekly"}} {
		if k.n > 0 {
			keeps = append(keeps, fmt.Sprintf("%d %s", k.n, k.what))
		}
	}
	to := "not encrypted"
	if n := len(b.Encryption.Recipients); n > 0 {
		to = "encrypted to " + report.Count(n, "key")
	}
	return fmt.Sprintf("%s; keeps %s; %s", full, cmp.Or(strings.Join(keeps, ", "), "everything"), to)
}

// short is a duration without the units that are zero: "48h", not "48h0m0s".
func short(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// lacksCredentials says how the agent gets those that this shell has: it does not inherit them.
func lacksCredentials(id wire.Identity) string {
	path := id.State(wire.FileArchiveEnv)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || os.Getenv("AWS_ACCESS_KEY_ID") == "" {
		return ""
	}
	return fmt.Sprintf("\n  the agent needs the S3 credentials that this shell has; to give them to it:\n    (umask "+
		"077; env | grep '^AWS_' > %s)", text.Word(path))
}
