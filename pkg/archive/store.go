package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// Version is the highest format that is read here; a higher one is refused by name. What
// has a form that the first release reads is written as firstVersion. The rest is of format
// 2: merged log (Merge), and branches of a timeline. An archive that holds any of it says so
// in its marker, so that the first release refuses it whole and damages nothing.
const (
	Version      = 2
	firstVersion = 1
)

// markerKey is the object that makes a place an archive.
const markerKey = "archive.json"

const marker = "etcd-selfhost archive"

// Store is an archive that was found and recognised. Safe for concurrent use.
type Store struct {
	loc Location
	b   bucket
	// known is what the marker said last; nil: it was never seen.
	known atomic.Pointer[markerFile]
}

// Open opens an archive that is there already. Errors are of kind Unreachable,
// NoBucket, NotArchive (an empty place too: nobody knows whether it is a new
// archive or a disk that was not mounted) or Newer.
func Open(ctx context.Context, rawURL string) (*Store, error) {
	s, err := connect(ctx, rawURL)
	if err != nil {
		return nil, err
	}
	if err := s.recognise(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Create makes an archive in an empty place (a file:// directory must exist),
// and opens one that is there already. A place that holds anything else is NotArchive.
func Create(ctx context.Context, rawURL string) (*Store, error) {
	s, err := connect(ctx, rawURL)
	if err != nil {
		return nil, err
	}
	err = s.recognise(ctx)
	if Is(err, NotArchive) {
		err = s.mark(ctx)
	} else if _, merr := s.marker(ctx); err == nil && Is(merr, Missing, Damaged) {
		err = s.markAgain(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func connect(ctx context.Context, rawURL string) (*Store, error) {
	loc, err := ParseStoredURL(rawURL)
	if err != nil {
		return nil, err
	}
	b, err := loc.open(ctx)
	if err != nil {
		return nil, err
	}
	return &Store{loc: loc, b: b}, nil
}

// Reachable says whether it answers, and still is an archive; errors are Open's.
func (s *Store) Reachable(ctx context.Context) error { return s.recognise(ctx) }

// Close lets go of the archive; objects stay. Connections end by themselves.
func (s *Store) Close() error { return nil }

// URL of the archive.
func (s *Store) URL() string { return s.loc.String() }

type markerFile struct {
	V       int       `json:"v"`
	Is      string    `json:"is"`
	Created time.Time `json:"created"`
	// ID tells two archives apart that were made in one second.
	ID string `json:"id,omitempty"`
}

func newMarker() markerFile {
	return markerFile{V: firstVersion, Is: marker, Created: time.Now().UTC().Truncate(time.Second), ID: rand.Text()}
}

func (m markerFile) same(o markerFile) bool {
	return m.Is == marker && m.ID == o.ID && m.Created.Equal(o.Created)
}

func (s *Store) recognise(ctx context.Context) error {
	m, err := s.marker(ctx)
	if !Is(err, Missing, Damaged) {
		if err != nil {
			return err
		}
		s.known.Store(&m)
		return s.b.recognised(m)
	}
	// The document is not there: is the bucket, and is there data of ours?
	if terr := s.b.there(ctx); terr != nil {
		return s.storeError(s.URL(), terr)
	}
	switch h, derr := s.oldest(ctx, timelines); {
	case derr != nil && !Is(derr, Damaged):
		return derr
	case h != nil:
		return s.b.recognised(markerFile{})
	case Is(err, Missing):
		return &Error{NotArchive, s.URL(), errors.New("no " + markerKey + " in it, and no data")}
	}
	return err
}

func (s *Store) marker(ctx context.Context) (m markerFile, err error) {
	data, err := s.small(ctx, markerKey)
	if err == nil {
		err = decode(markerKey, data, &m)
	}
	if err == nil && m.Is != marker {
		err = &Error{NotArchive, s.URL(), fmt.Errorf("%s says %q, expected %q", markerKey, m.Is, marker)}
	}
	return m, err
}

func (s *Store) mark(ctx context.Context) error {
	for o, err := range s.b.list(ctx, listing{}) {
		if err != nil {
			return s.storeError(s.URL(), err)
		}
		if !strings.HasPrefix(o.key, checks) { // Check could not delete it
			return &Error{NotArchive, s.URL(),
				fmt.Errorf("it holds %s already and no %s; an archive is made in an empty place", o.key, markerKey)}
		}
	}
	err := s.putJSON(ctx, markerKey, newMarker())
	if err == nil || Is(err, Exists) { // somebody else was quicker
		err = s.recognise(ctx)
	}
	return err
}

// decode reads a JSON document with a field "v".
func decode(key string, data []byte, to any) error {
	var head struct {
		V int `json:"v"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return &Error{Damaged, key, err}
	}
	switch {
	case head.V > Version:
		return &Error{Newer, key, fmt.Errorf("format version %d, this release reads up to %d", head.V, Version)}
	case head.V < 1:
		return &Error{Damaged, key, errors.New("no format version")}
	}
	if err := limits.DocumentItems.CheckJSON(data); err != nil {
		return &Error{Damaged, key, err}
	}
	if err := json.Unmarshal(data, to); err != nil {
		return &Error{Damaged, key, err}
	}
	return nil
}

func (s *Store) small(ctx context.Context, key string) ([]byte, error) {
	r, size, err := s.read(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := limits.ArchiveDocument.ReadAll(r)
	if errors.Is(err, limits.ArchiveDocument.Err()) {
		return nil, &Error{Damaged, key, err}
	}
	if err != nil {
		return nil, s.storeError(key, err)
	}
	if int64(len(data)) != size {
		return nil, &Error{Damaged, key, fmt.Errorf("%d bytes read of %d", len(data), size)}
	}
	return data, nil
}

func (s *Store) putJSON(ctx context.Context, key string, v any) error {
	data, err := document(key, v)
	if err != nil {
		return err
	}
	return s.put(ctx, key, bytes.NewReader(data))
}

// putOnceJSON is for a note that another process may have written first: it says the same.
func (s *Store) putOnceJSON(ctx context.Context, key string, v any) error {
	if err := s.putJSON(ctx, key, v); err != nil && !Is(err, Exists) {
		return err
	}
	return nil
}

func document(key string, v any) ([]byte, error) {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", key, err)
	}
	return append(data, '\n'), nil
}

// put writes an object that is not there yet, else Exists. After success it is durable as
// far as the store says so. After an error there is none, or all of it.
func (s *Store) put(ctx context.Context, key string, from io.Reader) error {
	return s.storeError(key, s.b.put(ctx, key, from))
}

// raise makes the archive's marker say format 2, which has to stand there before the first
// object of that format: the first release then refuses the archive whole.
func (s *Store) raise(ctx context.Context) error {
	data, err := s.small(ctx, markerKey)
	if Is(err, Missing) {
		m := newMarker()
		m.V = Version
		return s.putMarker(ctx, m)
	}
	if err != nil {
		return err
	}
	// What a later release may have added stays in it.
	m := map[string]any{}
	if err := errors.Join(decode(markerKey, data, &markerFile{}), json.Unmarshal(data, &m)); err != nil {
		return err
	}
	if v, _ := m["v"].(float64); v >= Version {
		return nil
	}
	m["v"] = Version
	if data, err = document(markerKey, m); err != nil {
		return err
	}
	return s.storeError(markerKey, s.b.replace(ctx, markerKey, data))
}
