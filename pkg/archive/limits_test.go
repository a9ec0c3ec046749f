package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

func sure(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func names(t *testing.T, err error, kind Kind, words string) {
	t.Helper()
	if !Is(err, kind) || !strings.Contains(err.Error(), words) {
		t.Errorf("%v; expected %s with %q", err, kind, words)
	}
}

// sealed is an object with a right hash, whatever its header and body are.
func sealed(head, body []byte) []byte {
	raw := slices.Concat(binary.BigEndian.AppendUint32([]byte(magic), uint32(len(head))), head, body)
	sum := sha256.Sum256(raw)
	return append(raw, sum[:]...)
}

// forged is encode without its checks.
func forged(t testing.TB, h Header, body io.Reader, to ...age.Recipient) []byte {
	h.V, h.Encoding = 1, []string{"zstd", "age"}[:1+len(to)]
	var packed bytes.Buffer
	sure(t, encodeBody(&packed, to, func(w io.Writer) (err error) { h.Bytes, err = io.Copy(w, body); return err }))
	head, err := json.Marshal(h)
	sure(t, err)
	return sealed(head, packed.Bytes())
}

// plant stores raw as the segment of n entries that follows prev.
func (f *fixture) plant(t *testing.T, prev Object, n uint64, raw func(Header) []byte) Object {
	h := header(f.t)
	h.Kind, h.First, h.Last, h.Prev = KindSegment, prev.Last+1, prev.Last+n, prev.Hash
	data := raw(h)
	hash := Hash(data[len(data)-sha256.Size:])
	o := Object{Kind: KindSegment, First: h.First, Last: h.Last, Prev: h.Prev.Short(), Self: hash.Short(), Hash: hash,
		Size: int64(len(data))}
	o.Key = o.key(f.t)
	sure(t, f.put(t.Context(), o.Key, bytes.NewReader(data)))
	return o
}

// blankEntries is a segment's body of n well-formed entries, of size bytes each.
func blankEntries(first, n, size uint64) io.Reader {
	r, w := io.Pipe()
	go func() {
		out := bufio.NewWriterSize(w, 1<<16)
		for i := range n {
			e, _ := proto.Marshal(&raftpb.Entry{Index: proto.Uint64(first + i), Term: proto.Uint64(2)})
			e = protowire.AppendVarint(protowire.AppendTag(e, 4, protowire.BytesType), size) // its Data
			_, _ = out.Write(append(binary.AppendUvarint(nil, uint64(len(e))+size), e...))
			_, _ = io.CopyN(out, blank{}, int64(size))
		}
		w.CloseWithError(out.Flush())
	}()
	return r
}

func TestObjectLimits(t *testing.T) {
	capped.Run(t, 160, func(t *testing.T) {
		f := fixtureIn(t, newMemory())
		const many = 1<<20 + 1
		with := func(field string) func(Header) []byte {
			return func(Header) []byte { return sealed([]byte(`{"v":1,"checkpoints":`+field+"}"), nil) }
		}
		for _, c := range []struct {
			want string
			n    uint64
			raw  func(Header) []byte
		}{
			{"(SegmentSize)", 2, func(h Header) []byte { return forged(t, h, blankEntries(h.First, 2, 161<<20)) }},
			{"(SegmentEntries)", many, func(h Header) []byte { return forged(t, h, blankEntries(h.First, 1, 0)) }},
			{"up to entry 131", 1, func(h Header) []byte { return forged(t, h, blankEntries(h.First, 2, 0)) }},
			{"(ObjectHeader)", 1, with(strings.Repeat(" ", 4<<20) + "[]")},
			{"(DocumentItems)", 1, with("[" + strings.Repeat("{},", 1<<20) + "{}]")},
			{"(JSONDepth)", 1, with(strings.Repeat("[", 99) + strings.Repeat("]", 99))},
		} {
			_, err := f.ReadSegment(t.Context(), f.t, f.plant(t, f.segs[2], c.n, c.raw), nil)
			names(t, err, Damaged, c.want)
		}
		sure(t, f.b.replace(t.Context(), markerKey, make([]byte, 2<<20)))
		_, err := f.marker(t.Context())
		names(t, err, Damaged, "(ArchiveDocument)")
	})
}

// Segments that are small in the store and large when unpacked are not all unpacked at once.
func TestLargeSegmentsWaitTheirTurn(t *testing.T) {
	capped.Run(t, 200, func(t *testing.T) {
		f := fixtureIn(t, newMemory())
		var log []Object
		for o := f.segs[2]; len(log) < logAtOnce; log = append(log, o) {
			o = f.plant(t, o, 20, func(h Header) []byte { return forged(t, h, blankEntries(h.First, 20, 1<<20)) })
		}
		n := 0
		for seg, err := range f.Log(t.Context(), f.t, log, 130, nil) {
			sure(t, err)
			n += len(seg.Entries)
		}
		if n != 20*logAtOnce {
			t.Errorf("%d entries", n)
		}
	})
}

// While the store is away, a shipper of any release keeps 16,384 moments, and one segment may get all.
func TestSegmentAfterAnOutage(t *testing.T) {
	const n = 1 << 14
	f := fixtureIn(t, newMemory())
	h := header(f.t)
	for i := range uint64(n) {
		at := written.Add(123456789)
		h.Checkpoints = append(h.Checkpoints, Checkpoint{Index: 131 + i, Term: 2, Revision: 1e10, Time: at, Clock: at})
	}
	o, err := f.PutSegment(t.Context(), h, f.segs[2], entries(131, 130+n, 2), nil)
	sure(t, err)
	seg, err := f.ReadSegment(t.Context(), f.t, o, nil)
	sure(t, err)
	if moments, err := f.Moments(t.Context(), f.t, o); err != nil || len(moments) != n || len(seg.Entries) != n {
		t.Errorf("%d moments, %d entries, %v", len(moments), len(seg.Entries), err)
	}
}

// tarOf has files of zeros.
func tarOf(files ...tar.Header) io.Reader {
	r, w := io.Pipe()
	go func() {
		var err error
		out := tar.NewWriter(w)
		for _, h := range files {
			err = errors.Join(err, out.WriteHeader(&h))
			_, _ = io.CopyN(out, blank{}, h.Size)
		}
		w.CloseWithError(errors.Join(err, out.Close()))
	}()
	return r
}

func TestForgedCompanions(t *testing.T) {
	capped.Run(t, 96, func(t *testing.T) {
		id, err := age.GenerateX25519Identity()
		sure(t, err)
		many := func(n int, size int64) (out []tar.Header) {
			for i := range n {
				out = append(out, tar.Header{Name: fmt.Sprint("/", i), Size: size})
			}
			return out
		}
		read := func(kind string, files []tar.Header, to ...age.Recipient) error {
			s, h := newMemory(), Header{Kind: kind, Epoch: 1, ClusterID: "c", First: 1, Last: 1, LastTerm: 1}
			sure(t, s.b.replace(t.Context(), "c", forged(t, h, tarOf(files...), to...)))
			_, err := s.ReadCompanion(t.Context(), Companion{Key: "c", Epoch: 1}, []age.Identity{id})
			return err
		}
		for want, files := range map[string][]tar.Header{
			"(CompanionSize)":  many(33, 4<<20),
			"(CompanionFile)":  many(1, 120<<20),
			"(CompanionFiles)": many(1<<15+1, 0),
			"(CompanionPath)":  {{Name: "/" + strings.Repeat("a", 4096)}},
			"(CompanionDepth)": {{Name: strings.Repeat("/a", 65)}},
			`"/a" twice`:       {{Name: "/a"}, {Name: "/a"}},
			`"/soft" is a`:     {{Name: "/soft", Typeflag: tar.TypeSymlink, Linkname: "/a"}},
			`"/hard" is a`:     {{Name: "/hard", Typeflag: tar.TypeLink, Linkname: "/a"}},
			`"/device" is a`:   {{Name: "/device", Typeflag: tar.TypeChar}},
			`"/pipe" is a`:     {{Name: "/pipe", Typeflag: tar.TypeFifo}},
		} {
			names(t, read(KindCompanion, files, id.Recipient()), Damaged, want)
		}
		names(t, read(KindFull, many(33, 4<<20), id.Recipient()), Foreign, "it is a full") // which has no limit
		names(t, read(KindCompanion, many(1, 1)), Foreign, "not encrypted")
		sure(t, read(KindCompanion, many(2, 4<<20), id.Recipient()))
	})
}

func TestPipesInAnArchive(t *testing.T) {
	capped.Run(t, 64, func(t *testing.T) {
		f := newFixture(t)
		pipe := func(path string) { sure(t, errors.Join(os.RemoveAll(path), syscall.Mkfifo(path, 0o600))) }
		pipe(f.path(f.segs[0]))
		_, err := f.ReadSegment(t.Context(), f.t, f.segs[0], nil)
		names(t, err, Damaged, "a pipe")
		pipe(filepath.Join(f.dir, companions))
		_, err = f.Companions(t.Context())
		names(t, err, Unreachable, "a pipe")
		pipe(filepath.Join(f.dir, "pipe"))
		_, err = Open(t.Context(), "file://"+f.dir+"/pipe")
		names(t, err, NoBucket, "not a directory")
	})
}

// A store that never ends its answer is unreachable, and nothing in it is taken for damaged.
func TestEndlessStore(t *testing.T) {
	capped.Run(t, 96, func(t *testing.T) {
		endless := func(code int, start string) http.HandlerFunc {
			return func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(code)
				more := bytes.Repeat([]byte("a"), 1<<16)
				for _, err := io.WriteString(w, start); err == nil; {
					_, err = w.Write(more)
				}
			}
		}
		store := func(answer http.HandlerFunc) *Store {
			f := newFakeS3(t)
			f.first = func(w http.ResponseWriter, r *http.Request, _ []byte) bool { answer(w, r); return true }
			s, err := connect(t.Context(), f.url(""))
			sure(t, err)
			return s
		}
		for want, answer := range map[string]http.HandlerFunc{
			"answered 403":  endless(403, "<Error><Message>"),
			"(StoreAnswer)": endless(200, "<ListBucketResult><Name>"),
			"repeats a page": func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated>"+
					"<NextContinuationToken>a</NextContinuationToken></ListBucketResult>")
			},
		} {
			_, err := store(answer).Companions(t.Context())
			names(t, err, Unreachable, want)
		}

		object, _, err := store(endless(200, "")).b.get(t.Context(), "large", 0, 0)
		sure(t, err)
		_, err = io.CopyN(io.Discard, object, 2*limits.StoreAnswer.Most) // an object may be larger
		sure(t, errors.Join(err, object.Close()))

		limits.StoreSilence.Most = int64(50 * time.Millisecond)
		names(t, store(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "100")
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}).Reachable(t.Context()), Unreachable, "(StoreSilence)")
	})
}
