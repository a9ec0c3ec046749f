package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func (a *app) archiveCompanionCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "companion", Short: "Save and restore certificates, encryption keys and manifests",
		Long: `companion saves and restores the files without which restored data is of no use:
the CAs and service-account keys, the encryption configuration, the manifests of
static pods, the spec, and the versions. These files are always encrypted.`}
	cmd.AddCommand(a.companionSaveCmd(), a.companionRestoreCmd())
	return cmd
}

func (a *app) companionSaveCmd() *cobra.Command {
	var f archiveFlags
	var recipients string
	var more []string
	cmd := &cobra.Command{
		Use:   "save [--url URL] [--age-recipients FILE]",
		Short: "Save this node's certificates, keys and manifests in the archive",
		Long: `save writes the files of this node that a new machine needs into the archive,
encrypted:
- kubeadm's PKI directory, except the certificates that are made anew for each
  node
- the manifests of kubelet's static pods
- the encryption configuration that kube-apiserver uses; save tells you if it
  finds none
- this cluster's spec, and the versions

Run it again whenever one of them changes. Without a key to encrypt for, save
refuses. By default it takes archive and keys from 'bootstrap archive set'.`,
		Example: `  bootstrap archive companion save
  bootstrap archive companion save --url file:///backup/etcd --age-recipients /etc/etcd-selfhost/age.pub`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.companionSave(ctx, f, recipients, more) }),
	}
	f.bind(cmd)
	bind(cmd, &recipients, "age-recipients", "encrypt for the age public keys in `FILE` (default: the archive's)")
	bind(cmd, &more, "file", "also save this `FILE`")
	a.set.Bind(cmd.Flags(), config.State)
	bind(cmd, &a.set.ManifestDir, "manifest-dir", "`DIR` that has the manifests of kubelet's static pods")
	return cmd
}

func (a *app) companionSave(ctx context.Context, f archiveFlags, recipients string, more []string) error {
	to, err := a.node().CompanionFor(recipients)
	if err != nil {
		return err
	}
	id, err := a.node().Identity()
	if err != nil {
		return err
	}
	for i := range more {
		if more[i], err = filepath.Abs(more[i]); err != nil {
			return err
		}
	}
	found, err := backup.FindCompanion(id, a.set.ManifestDir, more)
	if err != nil {
		return fmt.Errorf("nothing was saved, because some files cannot be read: %w", err)
	}
	s, err := a.openOwn(ctx, &f)
	if err != nil {
		return err
	}
	defer s.Close()
	t, err := a.node().Which(ctx, s, 0, thisnode.Past{})
	if err != nil {
		return err
	}
	if t.Whose == thisnode.Anothers {
		return &wire.Refusal{Name: restore.RefusedForeign,
			Found: fmt.Sprintf("%s has %s, which is another cluster's", s.URL(), t.Timeline),
			Want:  "this cluster's own archive (`bootstrap archive set`)", Cites: "I1"}
	}
	c, err := s.PutCompanion(ctx, t.Timeline, found.Files, to)
	if err != nil {
		return err
	}
	if f.out == "json" {
		return report.JSON(a.stdout, c)
	}
	for _, file := range found.Files {
		a.sayf("  %s\n", file.Path)
	}
	a.printf("%s in %s, encrypted\n", report.Count(len(found.Files), "file"), c.Key)
	if keys := backup.KeyHashes(found.Files); len(keys) > 0 {
		a.sayf("keep this with the age key; with it, a restore refuses files that somebody without %s wrote:\n"+
			"  --key-hash %s\n", keys[0].Path, keys[0].Hash)
	}
	for _, n := range found.Notes {
		a.printf("%s\n", report.Wrap(n, 0))
	}
	return nil
}
