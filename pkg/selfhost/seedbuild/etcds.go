package seedbuild

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// etcd is one that a build can run. The embedded one has no binary.
type etcd struct{ binary, version string }

// AskVersion returns the version of an etcd binary.
type AskVersion func(ctx context.Context, binary string) (string, error)

// EtcdOf is the version that members run under a spec.
func EtcdOf(ctx context.Context, spec wire.Spec, ask AskVersion) (string, error) {
	if spec.EtcdVersion == "" && spec.EtcdBinary != "" {
		return ask(ctx, spec.EtcdBinary)
	}
	return cmp.Or(strings.TrimPrefix(spec.EtcdVersion, "v"), etcdversion.Version), nil
}

// EtcdsIn is Options.EtcdFor for a node's folder of binaries. It takes the latest patch.
func EtcdsIn(dir string, ask AskVersion) func(context.Context, string) (string, string, error) {
	return func(ctx context.Context, minor string) (binary, version string, err error) {
		found, err := filepath.Glob(filepath.Join(text.Literal(dir), "*"+minor+".*", "etcd"))
		best := -1
		for _, f := range found {
			name := strings.TrimPrefix(filepath.Base(filepath.Dir(f)), "v")
			if patch, err := strconv.Atoi(strings.TrimPrefix(name, minor+".")); err == nil && patch > best {
				best, binary = patch, f
			}
		}
		if binary != "" {
			version, err = ask(ctx, binary)
		}
		return binary, version, err
	}
}

// CheckEtcds refuses data as a build would for its version. It reads no data, so the member may
// still run. Only the options about etcds count.
func CheckEtcds(ctx context.Context, o Options, ev wire.DirEvidence) error {
	var d draft
	d.Evidence.DirEvidence = ev
	return d.chooseMinor(ctx, &o)
}

// chooseMinor settles which etcd has to open the data: the member's own minor, never a newer one,
// which would migrate it. It also finds those that an upgrade needs afterwards.
func (d *draft) chooseMinor(ctx context.Context, o *Options) error {
	d.Minor = laterMinor(laterMinor(d.Evidence.StorageVersion, d.Evidence.ClusterVersion), d.Minor)
	if laterMinor(d.Minor, oldest) != d.Minor {
		// A young cluster has none yet, or 3.0; what is older than 3.5 has no term
		// beside its index and was refused for that.
		d.Minor = minorOf(cmp.Or(o.ForEtcd, o.named().version))
	}
	runs := minorOf(o.ForEtcd)
	if runs != "" && laterMinor(runs, d.Minor) != runs {
		return refuse(RefusedNewVersion, "data of etcd "+d.Minor+", and this cluster runs etcd "+o.ForEtcd,
			"data of etcd "+runs+" or older, or a cluster that runs etcd "+d.Minor, "")
	}
	var all []etcd
	var missing []string
	for _, minor := range append([]string{d.Minor}, between(d.Minor, runs)...) {
		e, err := o.find(ctx, minor)
		if err != nil {
			return fmt.Errorf("find an etcd %s: %w", minor, err)
		}
		if all = append(all, e); minorOf(e.version) != minor {
			missing = append(missing, minor)
		}
	}
	if len(missing) > 0 {
		return o.noEtcd(d.Minor, missing)
	}
	o.EtcdBinary, o.EtcdVersion, d.through = all[0].binary, all[0].version, all[1:]
	return nil
}

// between lists the minors after from and before to.
func between(from, to string) (out []string) {
	m, _ := version.ParseMinor(from)
	end, _ := version.ParseMinor(to)
	for m.Minor++; m.Minor < end.Minor; m.Minor++ {
		out = append(out, m.String())
	}
	return out
}

func (o *Options) named() etcd {
	if o.EtcdBinary == "" {
		return etcd{version: etcdversion.Version}
	}
	return etcd{o.EtcdBinary, o.EtcdVersion}
}

// find returns an etcd of the minor, or of another if there is none.
func (o *Options) find(ctx context.Context, minor string) (e etcd, err error) {
	if e = o.named(); minorOf(e.version) != minor && o.EtcdFor != nil {
		e.binary, e.version, err = o.EtcdFor(ctx, minor)
		if e.binary == "" { // a cluster that began with a named binary may run the embedded etcd by now
			e.version = etcdversion.Version
		}
	}
	return e, err
}

// noEtcd names the node's folder if there is one, because that works for every command.
func (o *Options) noEtcd(data string, missing []string) error {
	found := "data of etcd " + data
	if len(between(data, minorOf(o.ForEtcd))) > 0 {
		found += ", which is upgraded for etcd " + o.ForEtcd + " one minor version at a time"
	}
	found += ". There is no etcd " + strings.Join(missing, " and no ") + " to open it"
	if o.EtcdDir == "" {
		return refuse(RefusedVersion, found, "an etcd "+missing[0]+", named with --etcd-binary", "")
	}
	var paths []string
	for _, minor := range missing {
		paths = append(paths, filepath.Join(o.EtcdDir, minor+".N", "etcd"))
	}
	return refuse(RefusedVersion, found, "etcd's own program at "+strings.Join(paths, " and ")+
		" on the node that has the data, with its patch number for N. Then run the same command again", "")
}
