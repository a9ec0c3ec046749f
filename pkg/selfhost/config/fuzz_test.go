package config

import (
	"errors"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

func FuzzConfig(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, file []byte) {
		entries, err := parse("config.yaml", file)
		if err != nil && !errors.As(err, new(*Error)) {
			t.Errorf("it does not say where: %v", err)
		}
		s, all := New(), pflag.NewFlagSet("", pflag.ContinueOnError)
		s.Bind(all, ^Group(0))
		for name, e := range entries {
			_ = assign(all.Lookup(name).Value, e.vals)
		}
		_ = s.check()
	}, "apiVersion: "+APIVersion+"\nnodeName: cp-1\naddress: &a [10.0.0.1]\nagents: *a\ntimeout: 5m\n", "a: &a [*a]")
}
