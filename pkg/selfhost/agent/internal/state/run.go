package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
)

// Same says whether two records run an etcd in the same way. What matters at a first start
// alone, the initial cluster, is not compared.
func (r Run) Same(o Run) bool {
	flags := func(args []string) map[string]string {
		m := member.Flags(args)
		for _, first := range []string{"initial-cluster", "initial-cluster-state", "initial-cluster-token"} {
			delete(m, first)
		}
		return m
	}
	return r.Binary == o.Binary && r.Image == o.Image && maps.Equal(flags(r.Args), flags(o.Args))
}

// With returns the same run with another value for one flag.
func (r Run) With(flag string, value int64) Run {
	prefix := "--" + flag + "="
	others := slices.DeleteFunc(slices.Clone(r.Args), func(arg string) bool { return strings.HasPrefix(arg, prefix) })
	r.Args = append(others, fmt.Sprint(prefix, value))
	return r
}
