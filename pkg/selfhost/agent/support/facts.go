package support

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// unitsDeadline bounds one question to systemd.
const unitsDeadline = 3 * time.Second

// systemdRuns exists where it does (sd_booted(3)).
var systemdRuns = "/run/systemd/system"

func about() map[string]string {
	out := map[string]string{"version": version.Version, "go": runtime.Version(), "arch": runtime.GOARCH}
	for name, file := range map[string]string{"kernel": "/proc/version", "uptime": "/proc/uptime",
		"bootID": "/proc/sys/kernel/random/boot_id", "load": "/proc/loadavg", "hostname": "/proc/sys/kernel/hostname"} {
		if b, err := os.ReadFile(file); err == nil {
			out[name] = strings.TrimSpace(string(b))
		}
	}
	if b, err := os.ReadFile("/etc/os-release"); err == nil {
		for _, l := range strings.Split(string(b), "\n") {
			if v, ok := strings.CutPrefix(l, "PRETTY_NAME="); ok {
				out["os"] = strings.Trim(v, `"`)
			}
		}
	}
	return out
}

// disk is one directory's filesystem, in bytes.
type disk struct {
	Dir   string `json:"dir"`
	Total uint64 `json:"totalBytes,omitempty"`
	Free  uint64 `json:"freeBytes"` // for those who are not root
	Files uint64 `json:"freeFiles"`
	FSID  string `json:"fsid,omitempty"`
	Mount string `json:"mount,omitempty"` // its line of mountinfo
	Error string `json:"error,omitempty"`
}

func disks(id wire.Identity) (out []disk) {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, free space is told all the same
	for _, dir := range []string{id.StateDir, id.DataDir, id.PKIDir} {
		d := disk{Dir: dir}
		var st unix.Statfs_t
		if err := unix.Statfs(dir, &st); err != nil {
			d.Error = err.Error()
		} else {
			size := uint64(st.Bsize)
			d.Total, d.Free, d.Files, d.FSID = st.Blocks*size, st.Bavail*size, st.Ffree, fmt.Sprintf("%x", st.Fsid.Val)
		}
		best := ""
		for _, l := range strings.Split(string(mounts), "\n") {
			f := strings.Fields(l)
			if len(f) < 5 {
				continue
			}
			if at := f[4]; (at == dir || at == "/" || strings.HasPrefix(dir, at+"/")) && len(at) >= len(best) {
				best, d.Mount = at, l
			}
		}
		out = append(out, d)
	}
	return out
}

// certificate is all that a bundle says of one: never its key.
type certificate struct {
	File      string    `json:"file"`
	Subject   string    `json:"subject"`
	Issuer    string    `json:"issuer"`
	NotBefore time.Time `json:"notBefore"`
	NotAfter  time.Time `json:"notAfter"`
	Names     []string  `json:"names"`
	Serial    string    `json:"serial"`
	SHA256    string    `json:"sha256"`
}

type certificates struct {
	Checked []wire.CertStatus `json:"checked"`
	Files   []certificate     `json:"files"`
}

func (c *collection) certificates() certificates {
	id := c.o.Node
	out := certificates{Checked: pki.Inspect(id.PKIDir, id.Node, nil, c.o.Now()), Files: []certificate{}}
	files, _ := filepath.Glob(filepath.Join(text.Literal(id.PKIDir), "*.crt"))
	parent, _ := filepath.Glob(filepath.Join(text.Literal(filepath.Dir(id.PKIDir)), "*.crt"))
	for _, f := range append(files, parent...) {
		b, err := os.ReadFile(f)
		if err != nil {
			c.problem("%v", err)
			continue
		}
		for p, rest := pem.Decode(b); p != nil; p, rest = pem.Decode(rest) {
			if p.Type != "CERTIFICATE" {
				continue
			}
			x, err := x509.ParseCertificate(p.Bytes)
			if err != nil {
				c.problem("%s: %v", f, err)
				continue
			}
			sum := sha256.Sum256(p.Bytes)
			k := certificate{File: f, Subject: x.Subject.String(), Issuer: x.Issuer.String(), NotBefore: x.NotBefore,
				NotAfter: x.NotAfter, Serial: x.SerialNumber.String(),
				Names: append([]string{}, x.DNSNames...), SHA256: hex.EncodeToString(sum[:])}
			for _, ip := range x.IPAddresses {
				k.Names = append(k.Names, ip.String())
			}
			out.Files = append(out.Files, k)
		}
	}
	return out
}

// listing is what lies in the node's directories: names, sizes, times.
func (c *collection) listing() []byte {
	var b strings.Builder
	n := 0
	for _, root := range []string{c.o.Node.StateDir, c.o.Node.DataDir, c.o.Node.PKIDir} {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				fmt.Fprintf(&b, "%s: %v\n", path, err)
				return nil
			}
			if n++; n > maxListed {
				return fs.SkipAll
			}
			info, err := d.Info()
			if err != nil {
				fmt.Fprintf(&b, "%s: %v\n", path, err)
				return nil
			}
			fmt.Fprintf(&b, "%s %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.RFC3339),
				text.Plain(path))
			return nil
		})
		if err != nil {
			fmt.Fprintf(&b, "%s: %v\n", root, err)
		}
	}
	for _, lock := range []string{c.o.Node.SlotLock(wire.SlotMember), c.o.Node.SlotLock(wire.SlotSeed),
		c.o.Node.State(wire.FileAgentLock), c.o.Node.State(wire.FileProxyLock)} {
		pid, err := datadir.HolderPID(lock)
		switch {
		case err != nil:
			fmt.Fprintf(&b, "lock %s: %v\n", lock, err)
		case pid != 0:
			fmt.Fprintf(&b, "lock %s: held by pid %d\n", lock, pid)
		default:
			fmt.Fprintf(&b, "lock %s: free\n", lock)
		}
	}
	return []byte(b.String())
}

// units are systemd's words about the agent's unit and kubelet, where there is one.
func (c *collection) units(ctx context.Context) {
	if _, err := os.Stat(systemdRuns); err != nil {
		return
	}
	for name, argv := range map[string][]string{
		"units.txt":   {"systemctl", "list-units", "--all", "--no-pager", "--plain", "etcd*", "kubelet*"},
		"journal.log": {"journalctl", "--no-pager", "--quiet", "-n", "2000", "-o", "short-iso", "-u", "etcd-selfhost*"},
	} {
		ctx, cancel := context.WithTimeout(ctx, unitsDeadline)
		out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
		cancel()
		if err != nil && !errors.Is(err, exec.ErrNotFound) {
			c.problem("%s: %v", argv[0], err)
		}
		if len(out) > maxFile { // half a line may be a secret without its name
			c.put(name, wholeLines(out[len(out)-maxFile:]), int64(len(out)), true)
		} else if len(out) > 0 {
			c.add(name, out)
		}
	}
}
