package operator

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// An object names another cluster's archive: it is refused with what a node found there, until
// that is mended or a person's word is stored. A node that cannot look stops nothing.
func TestOthersArchive(t *testing.T) {
	v, now, asked := seenNodes(&wire.SlotStatus{}), time.Now(), 0
	v.Spec.Backup = &wire.Backup{URL: "s3://own"}
	answer := &wire.ArchiveSight{Refused: &wire.Refusal{Name: "ForeignArchive", Found: "cluster abc",
		Want: "a place of its own"}}
	ask := func(string, wire.Backup) (*wire.ArchiveSight, error) {
		if asked++; answer == nil {
			return nil, errors.New("it does not answer")
		}
		return answer, nil
	}
	var w whose
	other := &wire.Backup{URL: "s3://other"}
	for range 2 {
		if r := w.look(v, other, now, ask); r == nil || r.Name != ReasonForeignArchive || r.Found != "cluster abc" ||
			r.Total {
			t.Fatalf("%+v", r)
		}
	}
	if asked != 1 {
		t.Errorf("asked %d times within a minute", asked)
	}
	answer = &wire.ArchiveSight{}
	if r := w.look(v, other, now.Add(time.Hour), ask); r != nil || asked != 2 {
		t.Errorf("it was mended: %+v, asked %d times", r, asked)
	}
	answer = nil
	if r := w.look(v, &wire.Backup{URL: "s3://away"}, now, ask); r != nil {
		t.Errorf("nothing is known, and that is refused: %+v", r)
	}
	v.Spec.Backup = &wire.Backup{URL: "s3://other", Beside: []string{"abc"}}
	asked = 0
	if r := w.look(v, other, now, ask); r != nil || asked != 0 {
		t.Errorf("what is stored already: %+v", r)
	}
	if b := backupBeside(other, v.Spec.Backup); !b.Same(v.Spec.Backup) {
		t.Errorf("a person's word is gone: %+v", b)
	}
}

func TestFragmentOnlyIfStored(t *testing.T) {
	want := &wire.Backup{URL: "file:///backup/a#b"}
	for _, stored := range []*wire.Backup{nil, want} {
		v := &driver.View{Spec: &wire.Spec{Backup: stored}}
		if r := new(whose).look(v, want, time.Now(), nil); (r != nil) != (stored == nil) {
			t.Errorf("with %v stored: %v", stored, r)
		}
	}
}
