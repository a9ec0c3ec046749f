package operator

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// ReasonForeignArchive is that of an object whose backup names another cluster's archive.
const ReasonForeignArchive = "ForeignArchive"

// whoseEvery is the pause between two looks into an archive that is refused.
const whoseEvery = time.Minute

// whose is what agents found in an archive that an object names and they do not store.
type whose struct {
	of      *wire.Backup
	at      time.Time // zero: not asked yet
	refused *Refusal
}

// backupBeside is an object's backup with the word of a person that another cluster's past may
// lie in the same archive: `archive set --cluster` stores that, no object has it.
func backupBeside(want, stored *wire.Backup) *wire.Backup {
	if !want.On() || !stored.On() || want.URL != stored.URL {
		return want
	}
	want = want.Clone()
	want.Beside = slices.Clone(stored.Beside)
	return want
}

// look has a node look into an archive before it is stored, once, and again while it is refused.
// Where none can say, it is stored: the process that ships looks once more.
func (w *whose) look(v *driver.View, want *wire.Backup, now time.Time, ask func(address string,
	b wire.Backup) (*wire.ArchiveSight, error)) *Refusal {
	if v.Spec == nil || !want.On() || v.Spec.Backup.On() && v.Spec.Backup.URL == want.URL {
		*w = whose{}
		return nil
	}
	if strings.Contains(want.URL, "#") { // the agents would take it for one that is in use, and ignore the rest
		return &Refusal{Name: ReasonSettings, Found: "backup.url has a #", Want: "%23 for a # in a name"}
	}
	if w.of.Same(want) && !w.at.IsZero() && (w.refused == nil || now.Sub(w.at) < whoseEvery) {
		return w.refused
	}
	*w = whose{of: want, at: now}
	for _, n := range v.Nodes {
		if n.Obs == nil {
			continue
		}
		seen, err := ask(n.Ref.Address, *want)
		if err != nil {
			continue
		}
		if r := seen.Refused; r != nil {
			w.refused = &Refusal{Name: ReasonForeignArchive, Found: r.Found, Want: r.Want}
		}
		break
	}
	return w.refused
}
