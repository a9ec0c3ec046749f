package supportbundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/support"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// bundleIndex is index.json of a support bundle, its last file.
type bundleIndex struct {
	V       int         `json:"v"`
	Time    time.Time   `json:"time"`
	Version string      `json:"version"` // of the bootstrap that made it
	Nodes   []indexNode `json:"nodes"`
	Files   []indexFile `json:"files"`
	// Problems are what is not in it, and why.
	Problems []string `json:"problems"`
}

type indexNode struct {
	Name     string   `json:"name"`
	Address  string   `json:"address"`
	Source   string   `json:"source"`          // whom its part is from
	Error    string   `json:"error,omitempty"` // why its agent gave none
	Version  string   `json:"version,omitempty"`
	Problems []string `json:"problems,omitempty"`
}

type indexFile struct {
	Path  string `json:"path"`
	Bytes int    `json:"bytes"`
	// Size on its node where only its end is here.
	Size int64 `json:"size,omitempty"`
}

// Bundle is a support bundle that is being written. Every file of it passes
// support.Redact here, whoever sent it.
type Bundle struct {
	zip   *gzip.Writer
	tar   *tar.Writer
	root  string
	Index bundleIndex
}

func New(w io.Writer, root string, now time.Time) *Bundle {
	z := gzip.NewWriter(w)
	return &Bundle{zip: z, tar: tar.NewWriter(z), root: root + "/",
		Index: bundleIndex{V: wire.SupportV, Time: now, Version: version.Version, Nodes: []indexNode{},
			Files: []indexFile{}, Problems: []string{}}}
}

func (b *Bundle) problem(format string, args ...any) {
	b.Index.Problems = append(b.Index.Problems, string(support.Redact(fmt.Appendf(nil, format, args...))))
}

// add writes one file; size is what it has where cut says that this is its end.
func (b *Bundle) add(path string, content []byte, size int64, cut bool) error {
	path, content = text.Plain(path), []byte(text.Lines(string(support.Redact(content))))
	h := &tar.Header{Name: b.root + path, Mode: 0o600, Size: int64(len(content)), ModTime: b.Index.Time,
		Format: tar.FormatPAX}
	if err := b.tar.WriteHeader(h); err != nil {
		return fmt.Errorf("write the bundle: %w", err)
	}
	if _, err := b.tar.Write(content); err != nil {
		return fmt.Errorf("write the bundle: %w", err)
	}
	f := indexFile{Path: path, Bytes: len(content)}
	if cut {
		f.Size = size
	}
	b.Index.Files = append(b.Index.Files, f)
	return nil
}

// part writes what was collected on a node; nil: nothing was. Paths are taken from
// no node further than into its own folder.
func (b *Bundle) part(n indexNode, r *wire.SupportReply) error {
	if r == nil {
		b.Index.Nodes = append(b.Index.Nodes, n)
		return nil
	}
	n.Version, n.Problems = r.Version, r.Problems
	left := int64(support.MaxBytes)
	for _, f := range r.Files {
		if left -= int64(len(f.Content)); left < 0 || strings.Contains("/"+f.Path+"/", "/../") ||
			strings.HasPrefix(f.Path, "/") {
			n.Problems = append(n.Problems, f.Path+": left out, as too much or no path of a bundle")
			continue
		}
		if strings.HasPrefix(f.Path, "manifests/") { // an agent of the first release sends them with their secrets
			var err error
			if f.Content, err = support.RedactManifest(bytes.NewReader(f.Content)); err != nil {
				n.Problems = append(n.Problems, f.Path+": left out: "+err.Error())
				continue
			}
		}
		if err := b.add(nodePath(n.Name)+f.Path, f.Content, f.Size, f.Cut); err != nil {
			return err
		}
	}
	b.Index.Nodes = append(b.Index.Nodes, n)
	return nil
}

// Close writes the table of contents, for programs and for people, and ends the archive.
func (b *Bundle) Close() error {
	var t strings.Builder
	fmt.Fprintf(&t, "support bundle, version %d, made %s by bootstrap %s\n\nnodes\n", b.Index.V,
		b.Index.Time.Format(time.RFC3339), b.Index.Version)
	for _, n := range b.Index.Nodes {
		fmt.Fprintf(&t, "  %s (%s): %s %s\n", n.Name, n.Address, n.Source, n.Error)
		for _, p := range n.Problems {
			fmt.Fprintf(&t, "    not in it: %s\n", p)
		}
	}
	for _, p := range b.Index.Problems {
		fmt.Fprintf(&t, "  not in it: %s\n", p)
	}
	t.WriteString("\nfiles\n")
	for _, f := range b.Index.Files {
		fmt.Fprintf(&t, "  %9d  %s", f.Bytes, f.Path)
		if f.Size > 0 {
			fmt.Fprintf(&t, " (the end of %d)", f.Size)
		}
		t.WriteString("\n")
	}
	text, err := json.MarshalIndent(b.Index, "", "  ")
	return errors.Join(err, b.add("CONTENTS.txt", []byte(t.String()), 0, false),
		b.add("index.json", append(text, '\n'), 0, false), b.tar.Close(), b.zip.Close())
}
