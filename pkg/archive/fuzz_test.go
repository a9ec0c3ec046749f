package archive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// A forger computes hashes, compresses and encrypts. So each layer has a target that begins below those.

var fuzzed = Header{V: 1, Kind: KindSegment, Epoch: 3, ClusterID: "abc", First: 1, Last: 3, LastTerm: 2}

func seed(f *testing.F, r io.Reader) string {
	data, err := io.ReadAll(r)
	sure(f, err)
	return string(data)
}

func FuzzObject(f *testing.F) {
	id, err := age.GenerateX25519Identity()
	sure(f, err)
	capped.Fuzz(f, 64, func(t *testing.T, raw []byte) {
		p, err := readObject("o", bytes.NewReader(raw), int64(len(raw)), []age.Identity{id},
			func(Header, io.Reader) error { return nil })
		if err == nil && !bytes.HasSuffix(raw, p.hash[:]) || err != nil && !Is(err, Damaged, Locked, Newer) {
			t.Errorf("hash %s, %v", p.hash, err)
		}
	}, string(forged(f, fuzzed, blankEntries(1, 3, 9))),
		string(forged(f, fuzzed, blankEntries(1, 3, 9), id.Recipient())))
}

func FuzzEntries(f *testing.F) {
	capped.Fuzz(f, 64, func(t *testing.T, body []byte) {
		h := fuzzed
		h.Bytes = int64(len(body))
		if all, err := readEntries(h, bytes.NewReader(body)); err == nil && (len(all) != 3 || all[2].GetIndex() != 3) {
			t.Errorf("%v are not the header's entries", all)
		}
	}, seed(f, blankEntries(1, 3, 9)), "\xff\xff\xff\x7f")
}

func FuzzMerged(f *testing.F) {
	c, err := parseSegment("s", forged(f, fuzzed, blankEntries(1, 3, 9)))
	sure(f, err)
	var one row
	var body bytes.Buffer
	one.add(c)
	sure(f, writeContained(&body, c.raw))
	capped.Fuzz(f, 64, func(t *testing.T, body []byte) {
		h, last := one.merged(), Hash{}
		h.Bytes = int64(len(body))
		err := unpackMerged(h.timeline(), Object{}, h, bytes.NewReader(body),
			func(c contained) (bool, error) { last = c.hash; return true, nil })
		if err == nil && last != c.hash {
			t.Errorf("it ends with %s, and not with the header's segment", last)
		}
	}, body.String(), "\xff\xff\xff\x7f")
}

func FuzzCompanion(f *testing.F) {
	capped.Fuzz(f, 64, func(t *testing.T, body []byte) {
		files, _ := readFiles(bytes.NewReader(body), int64(len(body)))
		left := len(body)
		for _, f := range files {
			if left -= len(f.Data); left < 0 {
				t.Error("the files are larger than the body")
			}
		}
	}, seed(f, tarOf(tar.Header{Name: "/a", Size: 3}, tar.Header{Name: "/ä", Format: tar.FormatPAX})))
}

// Each line of the input is an object: its name, a blank, and its content.
func FuzzCatalog(f *testing.F) {
	line := fuzzed.timeline()
	line.V = 1
	doc, err := json.Marshal(line)
	sure(f, err)
	seg := Object{Kind: KindSegment, First: 2, Last: 5, Prev: Hash{}.Short(), Self: Hash{1}.Short()}
	capped.Fuzz(f, 256, func(t *testing.T, objects []byte) {
		s, ctx := newMemory(), t.Context()
		for o := range strings.Lines(string(objects)) {
			key, content, _ := strings.Cut(o, " ")
			sure(t, s.b.replace(ctx, key, []byte(content)))
		}
		_ = s.Reachable(ctx)
		_, _ = s.Companions(ctx)
		_, _ = s.Audit(ctx, line, nil)
		if found, err := s.manifest(ctx, line.Epoch, ""); err == nil {
			Lineage{found, line}.Families()
		}
		if c, err := s.Catalog(ctx, line); err == nil {
			_, _ = c.PathTo(0)
		}
	}, strings.Join([]string{markerKey + ` {"v":1,"is":"` + marker + `"}`, line.dir() + "timeline.json " + string(doc),
		line.dir() + "full/00000000000000000001-00000000000000000001-1767366245000.full x", seg.key(line) + " x",
		line.dir() + `pruned/00000000000000000001.json {"v":1,"before":1}`,
		companions + "0000000003-1767366245000-0123456789abcdef.companion x"}, "\n"))
}

func FuzzStoreAnswer(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, body []byte) {
		for _, code := range []int{200, 404} {
			server := smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) {
				return &http.Response{StatusCode: code, Header: http.Header{},
					Body: io.NopCloser(bytes.NewReader(body))}, nil
			})
			s := &Store{b: &s3Bucket{name: "b", keys: &forgetting{CredentialsCache: aws.NewCredentialsCache(nil)},
				api: s3.New(s3.Options{Region: "r", Retryer: aws.NopRetryer{}, HTTPClient: boundedAnswers{server}})}}
			_, err := s.folders(t.Context(), "")
			if err == nil && code != 200 || err != nil && strings.ContainsAny(err.Error(), "\n\x1b") {
				t.Errorf("status %d: %q", code, err)
			}
		}
	}, "<Error><Code>AccessDenied</Code><Message>a\nb</Message></Error>",
		"<ListBucketResult><Contents><Key>b</Key><Size>1</Size></Contents><CommonPrefixes><Prefix>a/</Prefix>"+
			"</CommonPrefixes><IsTruncated>true</IsTruncated><NextContinuationToken>a</NextContinuationToken>"+
			"</ListBucketResult>")
}

func FuzzKeyFiles(f *testing.F) {
	id, err := age.GenerateX25519Identity()
	sure(f, err)
	capped.Fuzz(f, 256, func(t *testing.T, file []byte) {
		_, _ = Identities(bytes.NewReader(file))
		_, _ = Recipients(string(file))
		for _, line := range textLines(file) {
			if name, value, err := envLine(line); err == nil && strings.Contains(name+value, "\x00") {
				t.Errorf("no process takes %q=%q", name, value)
			}
		}
	}, id.String(), "# key\r\n"+id.Recipient().String(), "export A=\"b\" # c\nD='e'", "\xff\xfeA\x00=\x00")
}
