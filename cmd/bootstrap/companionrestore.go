package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

type companionFlags struct {
	archiveFlags
	into, object, hash string
	allow              []string
	dry                bool
}

func (a *app) companionRestoreCmd() *cobra.Command {
	f := companionFlags{into: "/"}
	cmd := &cobra.Command{
		Use:   "restore [--url URL] --age-key FILE",
		Short: "Bring certificates, keys and manifests back to a new node",
		Long: `restore brings the files that 'bootstrap archive companion save' saved last to a
new machine. Run it before 'bootstrap init --from archive:URL'.

It writes into the PKI directory and kubelet's manifest directory, and an
encryption configuration below /etc/kubernetes. Name any other place with
--allow. With --into and a new or empty folder, it writes all files below that.
No file gets a wider mode than 0644, and no private key a wider one than 0600.

restore never replaces a file. If a file is there and differs, or its place is
not allowed, restore names all such files and writes nothing.

Whoever may write to the archive can put files there, and kubelet runs a
manifest as root. With --key-hash, restore takes only files that were saved with
your cluster's private key. save prints that hash.

Some files would stop kubeadm, which makes them itself: the manifests of the
control plane and the apiserver's certificates. restore puts these, the spec and
the versions into a new folder below /etc/kubernetes. Look there for the flags
of the old apiserver.`,
		Example: `  bootstrap archive companion restore --url file:///backup/etcd --age-key /root/age.key --dry-run
  bootstrap archive companion restore --url file:///backup/etcd --age-key /root/age.key`,
	}
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error {
		if cmd.Flags().Changed("key-hash") && pki.CheckPin(f.hash) != nil { // an unset variable skips no check
			return config.Usagef("--key-hash: %q is no hash: expected sha256: and 64 hexadecimal digits", f.hash)
		}
		return a.companionRestore(ctx, f)
	})
	f.bind(cmd)
	bind(cmd, &f.key, "age-key", "open the files with the age identity in `FILE`")
	bind(cmd, &f.epoch, "epoch", "restore the files of the epoch with this `NUMBER` (default: the newest)")
	bind(cmd, &f.object, "object", "restore the files in the archive's object of this `NAME` (default: the newest)")
	bind(cmd, &f.hash, "key-hash", "refuse the files unless the private key with this `HASH` is among them")
	bind(cmd, &f.into, "into", "write all files below `DIR`")
	// No list: the refusal tells these paths, and a comma in one must not allow a second.
	cmd.Flags().StringArrayVar(&f.allow, "allow", nil, "also write the file that was saved at `PATH`, or those below it; "+
		"may be repeated")
	bind(cmd, &f.dry, "dry-run", "show who saved the files and what would become of each, and write nothing")
	cmd.MarkFlagsMutuallyExclusive("epoch", "object")
	a.set.Bind(cmd.Flags(), config.State)
	a.set.BindNamed(cmd.Flags(), "pki-dir", "manifest-dir")
	return cmd
}

func (a *app) companionRestore(ctx context.Context, f companionFlags) error {
	if f.key == "" {
		return config.Usagef("--age-key is missing; these files are always encrypted")
	}
	if err := a.ownArchive(&f.archiveFlags); err != nil {
		return err
	}
	s, keys, err := f.openWithKeys(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	c, before, err := f.choose(ctx, s)
	if err != nil {
		return err
	}
	a.sayf("object    %s\n", c.Key)
	if before != "" { // said first: it is the way on if this one is refused
		a.sayf("earlier   --object %s\n", text.Word(before))
	}
	h, files, err := s.OpenCompanion(ctx, c, keys)
	if err != nil {
		return err
	}
	a.companionOrigin(c, h, backup.OriginOf(files))
	if err := a.companionProof(files, f.hash); err != nil {
		return err
	}
	places, err := a.companionPlaces(f, c)
	if err != nil {
		return err
	}
	plan, err := places.Plan(files)
	if err != nil {
		return err
	}
	if f.dry {
		a.companionDryRun(c, plan)
		return nil
	}
	return a.companionWrite(c, plan)
}

// choose returns the companion that is meant, and the name of the one that was saved before it.
func (f companionFlags) choose(ctx context.Context, s *archive.Store) (c archive.Companion, before string, err error) {
	if f.object == "" {
		if c, err = thisnode.NewestCompanion(ctx, s, f.epoch); err != nil {
			return c, "", err
		}
		f.object = c.Key
	}
	all, err := s.Companions(ctx)
	if err != nil {
		return c, "", err
	}
	for _, c := range all {
		if c.Key == f.object {
			return c, before, nil
		}
		before = c.Key
	}
	return c, "", fmt.Errorf("archive %s has no object %q with saved files; leave out --object to take the newest",
		s.URL(), f.object)
}

func (a *app) companionOrigin(c archive.Companion, h archive.Header, o backup.Origin) {
	a.sayf("saved     %s by node %.253s (%.64s), epoch %d of cluster %.64s\n", text.Time(c.Written), o.Node, o.Address,
		c.Epoch, h.ClusterID)
	if time.Until(c.Written) > time.Minute {
		a.sayf("WARNING   that time is in the future: a clock is wrong, or the object was forged to be the newest\n")
	}
	if o.Missing != "" {
		a.sayf("WARNING   some files could not be saved: %.2000s\n", o.Missing)
	}
}

func (a *app) companionProof(files []archive.File, hash string) error {
	if hash == "" {
		a.sayf("writer    not checked; --key-hash checks it\n")
		return nil
	}
	keys := backup.KeyHashes(files)
	i := slices.IndexFunc(keys, func(k backup.KeyHash) bool { return strings.EqualFold(k.Hash, hash) })
	if i < 0 {
		return &wire.Refusal{Name: "KeyNotInCompanion", Found: "no private key with the hash " + hash,
			Want: "files that a node with this key has saved; --object takes earlier ones"}
	}
	a.sayf("writer    had the private key that --key-hash names (%s)\n", keys[i].Path)
	return nil
}

func (a *app) companionPlaces(f companionFlags, c archive.Companion) (p backup.Places, err error) {
	p = backup.Places{Root: f.into, PKIDir: a.set.PKIDir, ManifestDir: a.set.ManifestDir, Allowed: f.allow,
		Aside: backup.KubernetesDir + "/companion-" + c.Written.UTC().Format("2006-01-02T150405Z")}
	if id, err := a.node().Identity(); err == nil && a.set.Given("pki-dir") == "" {
		p.PKIDir = id.PKIDir
	}
	for _, path := range f.allow {
		if !filepath.IsAbs(path) {
			return p, config.Usagef("--allow: %q is no absolute path; name the place that a file was saved from", path)
		}
	}
	for _, path := range []*string{&p.Root, &p.PKIDir, &p.ManifestDir} {
		if *path, err = filepath.Abs(*path); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (a *app) companionDryRun(c archive.Companion, plan backup.Landings) {
	for _, l := range plan {
		note := ""
		switch {
		case l.Aside:
			note = " (put aside)"
		case l.Runs:
			note = " (a static pod, which kubelet runs as root)"
		case l.Outside:
			note = " (outside of the usual places)"
		}
		a.printf("  %-11s %04o %7d %s%s\n", l.Fate, l.Mode, len(l.Data), text.Plain(l.To), note)
	}
	a.printf("%s of epoch %d, saved %s\n", report.Count(len(plan), "file"), c.Epoch, text.Time(c.Written))
	if err := plan.Check(); err != nil {
		a.printf("a restore would write nothing:\n%s\n", text.Error(err))
	}
}

func (a *app) companionWrite(c archive.Companion, plan backup.Landings) error {
	if written, err := plan.Write(); err != nil && len(written) > 0 {
		return halfDone(err)
	} else if err != nil {
		return err
	}
	list := func(title string, has func(backup.Landing) bool) (n int) {
		for _, l := range plan {
			if has(l) {
				a.printf("%s  %s\n", title, text.Plain(l.To))
				title, n = "", n+1
			}
		}
		return n
	}
	written := list("", func(l backup.Landing) bool { return l.Fate == backup.FateNew && !l.Aside && !l.Outside })
	written += list("outside of the usual places; to write them on a node takes --allow:\n",
		func(l backup.Landing) bool { return l.Fate == backup.FateNew && l.Outside })
	aside := list("put aside, because kubeadm makes these files itself, or because a node has no place for them:\n",
		func(l backup.Landing) bool { return l.Aside })
	a.printf("%s written, %d were there, %d put aside; saved %s\n", report.Count(written, "file"),
		len(plan)-written-aside, aside, text.Time(c.Written))
	return nil
}
