package archive

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"
)

// An archive is known by its data. Its two kinds of documents, archive.json and each
// timeline.json, are its oldest objects: the first that a bucket's lifecycle rule deletes.
// Where one went, reading goes on from what the objects' headers say, and who writes puts
// it back.

// Repaired is a document that was missing or damaged, and was put back.
type Repaired struct {
	Key string `json:"key"`
	// Why it was needed: Missing or Damaged.
	Why Kind `json:"why"`
	// What it says now.
	What string `json:"what"`
}

// Repair puts back the documents that went, by what the data says; with dry it only says
// which. An archive that lacks nothing is left as it is.
func (s *Store) Repair(ctx context.Context, dry bool) ([]Repaired, error) {
	out := []Repaired{}
	all, err := s.Timelines(ctx)
	if err != nil {
		return nil, err
	}
	_, why := s.marker(ctx)
	if why != nil && !Is(why, Missing, Damaged) {
		return nil, why
	}
	if why != nil {
		out = append(out, Repaired{markerKey, kind(why), "what makes the place an archive"})
		if !dry {
			err = s.markAgain(ctx)
		}
	}
	for _, t := range all {
		if t.lost == nil || err != nil {
			continue
		}
		out = append(out, Repaired{t.dir() + manifestName, kind(t.lost), t.String()})
		if !dry {
			err = s.putManifest(ctx, t)
		}
	}
	return out, err
}

// halfDone is how old a write must be to be nobody's any more.
const halfDone = 24 * time.Hour

// tend is what who takes full snapshots does for the place now and then. What fails is tried
// again with the next one; Repair says why.
func (s *Store) tend(ctx context.Context, t Timeline) {
	if _, err := s.marker(ctx); Is(err, Missing, Damaged) {
		_ = s.markAgain(ctx)
	}
	if t.lost != nil {
		_ = s.putManifest(ctx, t)
	}
	_ = s.b.sweep(ctx, t.dir()+"full/", halfDone)
	_ = s.b.sweep(ctx, t.dir()+"log/", halfDone)
}

func kind(err error) Kind {
	if Is(err, Damaged) {
		return Damaged
	}
	return Missing
}

// firstForms are the objects that the first release knows.
var firstForms = regexp.MustCompile(`^(archive\.json|check-.*|companions/.*|timelines/[0-9]+/(timeline\.json|log/.*\.seg|(full|settings|proved|ordered|pruned)/.*))$`)

// markAgain writes the archive's marker anew. It says format 2 where the first release
// would misunderstand an object.
func (s *Store) markAgain(ctx context.Context) error {
	m := newMarker()
	if known := s.known.Load(); known != nil {
		m = *known
	}
	err := s.list(ctx, "", "", func(key string, _ int64) {
		if !firstForms.MatchString(key) {
			m.V = Version
		}
	})
	if err != nil {
		return err
	}
	return s.putMarker(ctx, m)
}

func (s *Store) putMarker(ctx context.Context, m markerFile) error {
	data, err := document(markerKey, m)
	if err != nil {
		return err
	}
	err = s.put(ctx, markerKey, bytes.NewReader(data))
	if Is(err, Exists) { // somebody else was quicker, or it is damaged
		if _, err = s.marker(ctx); Is(err, Damaged) {
			err = s.storeError(markerKey, s.b.replace(ctx, markerKey, data))
		}
	}
	if err != nil {
		return err
	}
	return s.recognise(ctx)
}

// putManifest writes a timeline's document where it was missing or damaged.
func (s *Store) putManifest(ctx context.Context, t Timeline) error {
	t.V = cmp.Or(t.V, firstVersion)
	key := t.dir() + manifestName
	if !Is(t.lost, Damaged) {
		if err := s.putJSON(ctx, key, t); !Is(err, Exists) {
			return err
		}
		return nil // somebody else was quicker
	}
	data, err := document(key, t)
	if err != nil {
		return err
	}
	return s.storeError(key, s.b.replace(ctx, key, data))
}

// looksMost is how many objects are asked whose they are, before a place is none of ours.
const looksMost = 20

// oldest is the header of the first object below a prefix that has one of ours; nil: none has.
func (s *Store) oldest(ctx context.Context, prefix string) (*Header, error) {
	looks := 0
	for o, err := range s.b.list(ctx, listing{prefix: prefix}) {
		if err != nil {
			return nil, s.storeError(prefix, err)
		}
		if _, ok := parseKey(o.key, o.size); !ok {
			continue
		}
		h, err := s.headerOf(ctx, o)
		if err == nil {
			return h, nil
		}
		if looks++; !Is(err, Damaged, Missing) || looks == looksMost {
			return nil, err
		}
	}
	return nil, nil
}

func (s *Store) headerOf(ctx context.Context, o item) (*Header, error) {
	r, _, err := s.read(ctx, o.key, 0, min(o.size, headerRange(o.key)))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	p, err := readHeader(o.key, r)
	return &p.header, err
}

// fromData is a timeline as its oldest object describes it. Its document is lost, for the
// reason given, which is returned where there is no data either.
func (s *Store) fromData(ctx context.Context, epoch uint64, branch string, lost error) (Timeline, error) {
	t := Timeline{Epoch: epoch, Branch: branch}
	h, err := s.oldest(ctx, t.dir())
	if err != nil {
		return t, err
	}
	if h == nil {
		return t, lost
	}
	if h.Epoch != epoch || h.Branch != branch {
		return t, &Error{Foreign, t.dir(), fmt.Errorf("its data is of %s", h.timeline())}
	}
	t.V, t.ClusterID, t.Created, t.Left, t.lost = firstVersion, h.ClusterID, h.Written.Truncate(time.Second), h.Left,
		lost
	if branch != "" {
		t.V = Version
	}
	return t, nil
}
