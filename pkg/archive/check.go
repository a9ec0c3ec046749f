package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// Finding is one thing that an archive needs of the place where it lies.
type Finding struct {
	// Does says what was tried.
	Does string `json:"does"`
	// OK with a Problem is something to know.
	OK bool `json:"ok"`
	// Needed: without it nothing can be archived there.
	Needed bool `json:"needed"`
	// Problem is what came instead, and Help the setting or right that mends it.
	Problem string `json:"problem,omitempty"`
	Help    string `json:"help,omitempty"`
}

func (f Finding) String() string {
	out := f.Does + ": "
	if f.OK && f.Problem == "" {
		return out + "ok"
	}
	out += f.Problem
	if f.Help != "" {
		out += ". " + f.Help
	}
	return out
}

// checks begins the keys of what Check writes: no object of an archive.
const checks = "check-"

// Check finds out what a place can do for an archive, by the code that ships and prunes:
// with an object of some bytes, and one that is large enough to go in parts. It deletes
// both again. tell, which may be nil, hears of each finding at once. An error is about the
// URL or ctx alone.
func Check(ctx context.Context, rawURL string, tell func(Finding)) ([]Finding, error) {
	loc, err := ParseStoredURL(rawURL)
	if err != nil {
		return nil, err
	}
	c := &checking{loc: loc, small: checks + strings.ToLower(rand.Text()),
		parts: checks + "parts-" + strings.ToLower(rand.Text())}
	if tell == nil {
		tell = func(Finding) {}
	}
	var all []Finding
	for _, step := range []func(context.Context) []Finding{c.reach, c.write, c.read, c.list, c.claim, c.prune, c.large,
		c.place} {
		for _, f := range step(ctx) {
			if err := ctx.Err(); err != nil {
				return all, err
			}
			all = append(all, f)
			tell(f)
			if !f.OK && f.Needed {
				c.cleanUp(ctx)
				return all, nil // what follows would fail for the same reason
			}
		}
	}
	return all, nil
}

type checking struct {
	loc          Location
	s            *Store
	small, parts string // keys
	stays        bool   // it does not delete
}

const (
	didReach = "reach the place"
	didWrite = "write an object"
	didRead  = "read it"
	didList  = "list it"
	didClaim = "refuse to write it again"
	didPrune = "delete it"
	didLarge = "write, read and delete one of several parts"
)

func finding(does string, err error, right string) []Finding {
	f := Finding{Does: does, OK: err == nil, Needed: true}
	if err != nil {
		f.Problem = err.Error()
	}
	if Denied(err) {
		f.Help = "The credentials lack the right " + right + ", or are wrong or out of date."
	}
	return []Finding{f}
}

func (c *checking) reach(ctx context.Context) []Finding {
	b, err := c.loc.open(ctx)
	if err == nil {
		c.s = &Store{loc: c.loc, b: b}
		err = b.there(ctx)
	}
	out := finding(didReach, err, "s3:ListBucket")
	if Is(err, NoBucket) {
		out[0].Help = "Make it first, or mount its disk."
	}
	return out
}

var smallText = []byte("written by bootstrap archive check, and may be deleted\n")

func (c *checking) write(ctx context.Context) []Finding {
	err := c.s.put(ctx, c.small, bytes.NewReader(smallText))
	out := finding(didWrite, err, "s3:PutObject")
	if a := new(answer); errors.As(err, &a) && a.status != http.StatusServiceUnavailable && a.region == "" {
		if l, ok := c.other(ctx); ok {
			out[0].Help = "It works with this URL: " + l.String()
		}
	}
	return out
}

// other is the same place with settings with which it takes an object.
func (c *checking) other(ctx context.Context) (Location, bool) {
	for _, unconditional := range []bool{false, true} {
		for _, sum := range []string{ChecksumMD5, ChecksumCRC32, ChecksumNone} {
			l := c.loc
			l.Checksum, l.Unconditional = sum, unconditional
			b, err := l.open(ctx)
			if err != nil {
				return l, false
			}
			if err := b.put(ctx, c.small, bytes.NewReader(smallText)); err == nil {
				return l, true
			}
		}
	}
	return c.loc, false
}

func (c *checking) read(ctx context.Context) []Finding {
	data, err := c.s.small(ctx, c.small)
	if err == nil && !bytes.Equal(data, smallText) {
		err = fmt.Errorf("it holds %d other bytes than were written", len(data))
	}
	return finding(didRead, err, "s3:GetObject")
}

// list looks twice: for all, and for what comes after a key, which is how shipping goes on.
func (c *checking) list(ctx context.Context) []Finding {
	for _, after := range []string{"", strings.TrimSuffix(c.small, c.small[len(c.small)-1:])} {
		found := false
		err := c.s.list(ctx, "", after, func(key string, size int64) {
			found = found || key == c.small && size == int64(len(smallText))
		})
		if err == nil && !found {
			err = errors.New("the list lacks what was just written")
		}
		if err != nil {
			return finding(didList, err, "s3:ListBucket")
		}
	}
	return finding(didList, nil, "")
}

func (c *checking) claim(ctx context.Context) []Finding {
	err := c.s.put(ctx, c.small, strings.NewReader("another"))
	if Is(err, Exists) {
		return finding(didClaim, nil, "")
	}
	out := finding(didClaim, err, "s3:PutObject")
	out[0].Needed = false
	if err == nil {
		l := c.loc
		l.Unconditional = true
		out[0].OK, out[0].Problem = false, "it was replaced, so two clusters could take one epoch and mix their data"
		out[0].Help = "Use this URL: " + l.String()
	}
	return out
}

func (c *checking) prune(ctx context.Context) []Finding {
	err := c.gone(ctx, c.small)
	out := finding(didPrune, err, "s3:DeleteObject")
	out[0].Needed = false
	if c.stays = err != nil; c.stays {
		out[0].Problem += ": a retention deletes nothing here, and merging the log saves no space"
		c.parts = checks + "parts" // at most one of them stays
	}
	return out
}

func (c *checking) gone(ctx context.Context, key string) error {
	if err := c.s.remove(ctx, key); err != nil {
		return err
	}
	if _, err := c.s.small(ctx, key); !Is(err, Missing) {
		return errors.Join(errors.New("it is still there after it was deleted"), err)
	}
	return nil
}

// large writes an object of two parts, which go and are put together by requests of their own.
func (c *checking) large(ctx context.Context) []Finding {
	const size = partSize + 1000
	err := c.s.put(ctx, c.parts, io.MultiReader(io.LimitReader(blank{}, size-int64(len(smallText))),
		bytes.NewReader(smallText)))
	if c.stays && Is(err, Exists) { // of an earlier check
		err = nil
	}
	out := finding(didLarge, err, "s3:PutObject")
	if err != nil {
		return out
	}
	r, whole, err := c.s.read(ctx, c.parts, size-int64(len(smallText)), int64(len(smallText)))
	if err == nil {
		var data []byte
		data, err = limits.ArchiveDocument.ReadAll(r)
		r.Close()
		if err == nil && (whole != size || !bytes.Equal(data, smallText)) {
			err = fmt.Errorf("its end is not what was written; it has %d bytes of %d", whole, size)
		}
	}
	if err == nil && !c.stays {
		err = c.gone(ctx, c.parts)
	}
	return finding(didLarge, err, "s3:DeleteObject")
}

type blank struct{}

func (blank) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// place says what else is to be known of it.
func (c *checking) place(context.Context) []Finding {
	switch b := c.s.b.(type) {
	case *s3Bucket:
		if b.versioned.Load() {
			return []Finding{{OK: true, Does: "free the space of what is deleted",
				Problem: "the bucket keeps old versions, which are paid for",
				Help:    "Give it a lifecycle rule that ends noncurrent versions, and none that ends current ones."}}
		}
	case *directory:
		if path := b.onOwnDisk(); path != "" {
			return []Finding{{OK: true, Does: "lie elsewhere than this machine",
				Problem: "it is on this machine's own disk, that of " + path,
				Help: "Mount a directory of another machine there, on every node: else the archive is lost with the " +
					"node."}}
		}
	}
	return nil
}

func (c *checking) cleanUp(ctx context.Context) {
	if c.s != nil {
		_ = c.s.remove(ctx, c.small, c.parts) // tried; a finding has told why it stays
	}
}
