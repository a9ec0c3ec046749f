package apiserver

import (
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

func FuzzAnnotate(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, manifest []byte) {
		edited, err := annotated(manifest, "epoch", "2")
		if err != nil {
			return
		}
		if after, err := plain(edited); err != nil || annotation(after, "epoch") != "2" {
			t.Errorf("%q, %v", edited, err)
		}
	}, "kind: Pod\nmetadata:\n  annotations:\n    a: b\n  name: x\n", `{"metadata":{"name":"x"}}`, "", "~",
		"a: &a {name: x}\rmetadata: *a\r", "metadata:\r  annotations:\r    a: b\r")
}
