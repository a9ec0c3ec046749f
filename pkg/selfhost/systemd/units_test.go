package systemd

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

var rewrite = flag.Bool("rewrite", false, "write testdata anew")

func defaults() Params {
	return Params{Binary: "/usr/local/bin/bootstrap", Identity: wire.Identity{V: 1, Node: wire.NodeRef{Name: "cp-1",
		Address: "10.0.0.11"},
		Ports: wire.DefaultPorts, DataDir: "/var/lib/etcd", StateDir: "/var/lib/etcd-selfhost",
		PKIDir: "/etc/kubernetes/pki/etcd"}}
}

// odd is a node whose paths have in them what systemd reads otherwise.
func odd() Params {
	p := defaults()
	p.Binary = "/opt/our tools/bootstrap"
	p.AgentFlags = []string{"--runtime", "process", "--log-level", "$LEVEL"}
	p.Identity.Node.Address, p.Identity.Node.ProxyAddress = "fd00::11", "::1"
	p.Identity.Ports.Client = 23790
	p.Identity.DataDir, p.Identity.StateDir, p.Identity.PKIDir = "/data/100% etcd", "/data/$state", `/data/"pki"`
	return p
}

// Units are rendered purely: the files under testdata are the whole text.
func TestUnits(t *testing.T) {
	for dir, p := range map[string]Params{"default": defaults(), "odd": odd()} {
		units := Units(p)
		names := []string{}
		for _, u := range units {
			names = append(names, u.Name)
			path := filepath.Join("testdata", dir, u.Name)
			if *rewrite {
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(u.Content),
					0o644)); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(path)
			if err != nil || string(want) != u.Content {
				t.Errorf("%s (%v) differs from:\n%s", path, err, u.Content)
			}
			if !strings.HasPrefix(u.Content, signature) {
				t.Errorf("%s does not say who wrote it", u.Name)
			}
		}
		if !slices.Equal(names, []string{UnitAgent, UnitMember, UnitProxy, UnitProxySocket, UnitSeed}) {
			t.Errorf("units %v", names)
		}
	}
}

func TestQuoting(t *testing.T) {
	for in, want := range map[string]string{"/a/b": "/a/b", "/a b": `"/a b"`, `/a"b\`: `"/a\"b\\"`, "/50%": "/50%%",
		"$HOME": "$$HOME"} {
		if got := command("x", in); got != "x "+want {
			t.Errorf("command(%q) = %s, want %s", in, got, want)
		}
	}
}

func TestWanted(t *testing.T) {
	id := wire.Identity{StateDir: t.TempDir()}
	if _, err := ReadWanted(id, wire.SlotMember); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	argv := []string{"/bin/bootstrap", "etcd", "--", "--name=cp-1"}
	for range 2 {
		if err := WriteWanted(id, wire.SlotMember, argv); err != nil {
			t.Fatal(err)
		}
	}
	before, err := os.Stat(Wanted(id, wire.SlotMember))
	if err != nil {
		t.Fatal(err)
	}
	if err := WriteWanted(id, wire.SlotMember, argv); err != nil {
		t.Fatal(err)
	}
	if after, err := os.Stat(Wanted(id, wire.SlotMember)); err != nil || !os.SameFile(before, after) {
		t.Errorf("the same command was written again: %v", err)
	}
	if got, err := ReadWanted(id, wire.SlotMember); err != nil || !slices.Equal(got, argv) {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := ReadWanted(id, wire.SlotSeed); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the seed's: %v", err)
	}
	for range 2 {
		if err := RemoveWanted(id, wire.SlotMember); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ReadWanted(id, wire.SlotMember); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after it was removed: %v", err)
	}
	if err := WriteWanted(id, wire.SlotMember, nil); err == nil {
		t.Error("no command was taken for one")
	}
}

// No name makes a setting of its own, and no unit is installed with another name than the one that was meant.
func FuzzUnits(f *testing.F) {
	for _, name := range []string{"a b", "a\nExecStartPre=/bin/true", "a\rb", "a\x00", `a\`} {
		f.Add(name)
	}
	usual, dir := Units(defaults()), f.TempDir()
	f.Fuzz(func(t *testing.T, name string) {
		p := defaults()
		p.Binary, p.Identity.DataDir, p.Identity.StateDir, p.AgentFlags = name, name, name, []string{name}
		for i, u := range Units(p) {
			if strings.Count(u.Content, "\n") != strings.Count(usual[i].Content, "\n") ||
				strings.ContainsAny(u.Content, "\r\x00") || strings.Contains(u.Content, "\\\n") {
				t.Errorf("%q: %s", name, u.Content)
			}
		}
		_, err := PlanInstall(t.Context(), nil, dir, Units(p), nil)
		if err == nil && strings.ContainsAny(name, "\n\r\x00") {
			t.Errorf("%q would be installed", name)
		}
	})
}
