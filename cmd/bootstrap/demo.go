package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/demo"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func (a *app) demoCmd() *cobra.Command {
	var o demo.Options
	var noAPIServer bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Show it all on this machine: a seed, the pivot under load, a power cut, an operator, lost disks",
		Long: `demo runs several control-plane nodes on this machine, with real etcds, on loopback
addresses and in a folder of its own. It tells the story in chapters:

  seed         an etcd with one member runs, as on a cluster's first node
  pivot        members on every node take over from it, while clients write
  power-cycle  every process is killed at once, and etcd comes back by itself
  operator     an operator scales etcd to five members and back, changes its
               version, and replaces a lost node
  recovery     most nodes lose their data, and the agents go on from what is left
  archive      every node loses its data, and the cluster comes back from its
               archive; then it goes back in time by a minute

The demo ends with a table of figures. Its exit code is 1 if a chapter fails or if
anything that was acknowledged is lost. What the programs log is in a file that the
first line names.

The demo looks for a kube-apiserver in KUBEBUILDER_ASSETS, then in the cache folder
that ` + "`make demo-full`" + ` fills; --no-apiserver goes without one. The operator's chapter
needs the apiserver, the operator's binary beside this one, and three nodes. Without
etcd ` + demo.OlderEtcd + ` in --etcd-dir the version is not changed. The archive is on an S3 server
if ` + "`make demo-full`" + ` has built one, else in a directory.`,
		Example: "  bootstrap demo --size-mb 100 --report figures.json",
		Args:    noArgs,
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", "", "`DIR` to work in, empty or new (default a temporary one)")
	f.IntVar(&o.Nodes, "nodes", 3, "`NUMBER` of nodes, 1 to 5")
	f.IntVar(&o.SizeMB, "size-mb", 10, "`MiB` of values written before the pivot")
	f.StringVar(&o.Report, "report", "", "write the figures as JSON to `FILE`")
	f.StringVar(&o.EtcdDir, "etcd-dir", "",
		"`DIR` of etcd binaries by version, DIR/VERSION/etcd (default: etcd in the cache folder that `make "+
			"demo-full` fills)")
	f.BoolVar(&o.Keep, "keep", false, "leave everything running and the folder there")
	f.BoolVar(&noAPIServer, "no-apiserver", false, "go without kube-apiserver: etcd alone")
	bind(cmd, &o.Only, "only", "`CHAPTER,…` to tell, with those they stand on (default all)")
	complete(cmd, "only", demo.ChapterNames()...)
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error {
		if o.SizeMB < 0 || o.SizeMB > 8192 {
			return config.Usagef("--size-mb %d: 0 to 8192", o.SizeMB)
		}
		if o.Nodes < 1 || o.Nodes > 5 {
			return config.Usagef("--nodes %d: 1 to 5", o.Nodes)
		}
		for _, c := range o.Only {
			if !slices.Contains(demo.ChapterNames(), c) {
				return config.Usagef("--only: no chapter %q; there are %s", c, strings.Join(demo.ChapterNames(), ", "))
			}
		}
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		if !noAPIServer {
			if o.KubeAPIServer, err = findAPIServer(); err != nil {
				return err
			}
		}
		if o.EtcdDir, err = findEtcds(o.EtcdDir); err != nil {
			return err
		}
		if found, err := filepath.Glob(filepath.Join(cacheDir(), "versitygw", "*", "versitygw")); err == nil &&
			len(found) > 0 && cacheDir() != "" {
			o.S3 = found[len(found)-1]
		}
		if p := filepath.Join(filepath.Dir(exe), "operator"); executable(p) == nil {
			o.Operator = p
		}
		for _, c := range o.Only {
			if why := o.Lacks(c); why != "" {
				return config.Usagef("--only %s: %s", c, why)
			}
		}
		log, err := os.CreateTemp("", "etcd-selfhost-demo-*.log")
		if err != nil {
			return err
		}
		defer log.Close()
		o.Binary, o.Out, o.Logger, o.LogFile = exe, a.stdout, a.logger(text.Writer{To: log}), log.Name()
		return demo.Run(ctx, o)
	})
	return cmd
}

// findAPIServer looks in KUBEBUILDER_ASSETS, then in the cache that the
// Makefile fills.
func findAPIServer() (string, error) {
	var tried []string
	if dir := os.Getenv("KUBEBUILDER_ASSETS"); dir != "" {
		tried = append(tried, filepath.Join(dir, "kube-apiserver"))
	}
	if cache := cacheDir(); cache != "" {
		tried = append(tried, filepath.Join(cache, "kube", "v"+version.Kubernetes, "kube-apiserver"))
	}
	for _, p := range tried {
		err := executable(p)
		if err == nil {
			return p, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return "", fmt.Errorf("no kube-apiserver at %s; `make demo-full` builds it there (some minutes), "+
		"KUBEBUILDER_ASSETS names a folder that has one, --no-apiserver goes without", strings.Join(tried, " or "))
}

// cacheDir is where the Makefile keeps what it built; empty where there can be none.
func cacheDir() string {
	if dir := os.Getenv("ETCD_SELFHOST_CACHE"); dir != "" {
		return dir
	}
	base, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(base, "etcd-selfhost")
}

// executable says why path is no file that can be run; ErrNotExist among that.
func executable(path string) error {
	st, err := os.Stat(path)
	if err == nil && (!st.Mode().IsRegular() || st.Mode()&0o111 == 0) {
		return &fs.PathError{Op: "run", Path: path, Err: fs.ErrNotExist}
	}
	return err
}

// findEtcds returns dir, which must be there and becomes absolute, or where none
// is asked for the cache's, if that is there.
func findEtcds(dir string) (string, error) {
	asked := dir != ""
	if cache := cacheDir(); !asked && cache != "" {
		dir = filepath.Join(cache, "etcd")
	}
	if dir == "" {
		return "", nil
	}
	st, err := os.Stat(dir)
	switch {
	case err == nil && st.IsDir():
		return filepath.Abs(dir)
	case asked && err == nil:
		return "", config.Usagef("--etcd-dir %s: not a folder", dir)
	case asked:
		return "", config.Usagef("--etcd-dir: %v", err)
	case err == nil || errors.Is(err, fs.ErrNotExist):
		return "", nil
	}
	return "", err
}
