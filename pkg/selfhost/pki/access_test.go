package pki

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Every path that has a constant has exactly one rule.
func TestEveryPathHasARule(t *testing.T) {
	files, err := filepath.Glob("../wire/*.go")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	var paths []string
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, declared(t, f)...)
	}
	rules := map[string]int{}
	for _, r := range Rules() {
		rules[r.Path]++
	}
	for _, path := range paths {
		if rules[path] != 1 {
			t.Errorf("%s has %d rules", path, rules[path])
		}
	}
	if len(paths) == 0 {
		t.Error("no paths")
	}
}

// declared are the values of a file's constants named Path….
func declared(t *testing.T, f *ast.File) (paths []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.ValueSpec); ok {
			for i, name := range s.Names {
				if strings.HasPrefix(name.Name, "Path") {
					v, err := strconv.Unquote(s.Values[i].(*ast.BasicLit).Value)
					if err != nil {
						t.Fatal(err)
					}
					paths = append(paths, v)
				}
			}
		}
		return true
	})
	return paths
}

func TestAllowed(t *testing.T) {
	joining := []string{wire.PathJoinCA, wire.PathJoin}
	agents := append([]string{wire.PathObserve, wire.PathJournal, wire.PathFence, wire.PathHold, wire.PathCloseDrain,
		wire.PathEvidence, wire.PathMetrics, wire.PathBackup, wire.PathCertRenew, wire.PathLog}, joining...)
	onlyAgents := []string{"/v1/ca/key", "/v1/ca/trust"}
	agents = append(agents, onlyAgents...)
	for _, r := range Rules() {
		if got, want := Allowed(r.Path, RoleDriver), !slices.Contains(onlyAgents, r.Path); got != want {
			t.Errorf("%s: for a driver %t, want %t", r.Path, got, want)
		}
		if got, want := Allowed(r.Path, RoleAgent), slices.Contains(agents, r.Path); got != want {
			t.Errorf("%s: for an agent %t, want %t", r.Path, got, want)
		}
		if got, want := Allowed(r.Path, RoleAnyone), slices.Contains(joining, r.Path); got != want {
			t.Errorf("%s: for anyone %t, want %t", r.Path, got, want)
		}
		for _, nobody := range []Role{"", RoleEtcdClient, "root"} {
			if Allowed(r.Path, nobody) {
				t.Errorf("%s: for %q", r.Path, nobody)
			}
		}
	}
	for _, path := range []string{"", "/", "/v1/observe/", "/v1/observe?x", "/v2/observe"} {
		if Allowed(path, RoleDriver) {
			t.Errorf("%q is somebody's", path)
		}
	}
}
