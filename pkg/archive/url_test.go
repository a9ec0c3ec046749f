package archive

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNamesAsTheyAre: a directory with any name is the one that the URL says, also when the
// URL that was printed is typed again; what would lead elsewhere is refused.
func TestNamesAsTheyAre(t *testing.T) {
	base := t.TempDir()
	for written, name := range map[string]string{"a%23b": "a#b", "a b": "a b", "100%25": "100%", "a%3Fb": "a?b",
		"ä+b;c&d": "ä+b;c&d", "a%2523b": "a%23b"} {
		dir := filepath.Join(base, name)
		must(t, os.Mkdir(dir, 0o700))
		s, err := Create(t.Context(), "file://"+base+"/"+written)
		must(t, err)
		if _, err := os.Stat(filepath.Join(dir, markerKey)); err != nil {
			t.Errorf("%s: %v", written, err)
		}
		if l, err := ParseURL(s.URL()); err != nil || l.Dir != dir {
			t.Errorf("%s is printed as %s, which is %s, %v", written, s.URL(), l.Dir, err)
		}
	}
	for _, prefix := range []string{"a%23b", "a b/100%25", "a%3Fb"} {
		l, err := ParseURL("s3://bucket/" + prefix + "?checksum=crc32&conditional-writes=false")
		must(t, err)
		if again, err := ParseURL(l.String()); err != nil || again != l {
			t.Errorf("%s: %+v again as %+v, %v", prefix, l, again, err)
		}
	}
	for written, told := range map[string]string{"file:///backup/a#b": "%23", "s3://bucket/a#b": "%23",
		"file:///a#": "%23", "file:///100%": "%25", "file:///a?": "%3F",
		"file:///a%0Ab": "control", "s3://bucket?region=a;b": "understood",
		"s3://bucket?checksum=sha1": "md5, crc32 or none", "s3://bucket?conditional-writes=no": "true or false"} {
		if l, err := ParseURL(written); err == nil || !strings.Contains(err.Error(), told) {
			t.Errorf("%s: taken as %s, %v", written, l, err)
		}
	}
}

// storedURLs were accepted by the first release, and led to these places.
var storedURLs = map[string]Location{
	"file:///backup/a#b":   {Dir: "/backup/a"},
	"file:///a?":           {Dir: "/a"},
	"file:///a%0Ab":        {Dir: "/a\nb"},
	"s3://b/a#c?region=eu": {Bucket: "b", Prefix: "a/", Region: "us-east-1"},
	"s3://b?region=eu;x":   {Bucket: "b", Region: "us-east-1"},
}

func TestStoredURLsKeepTheirPlace(t *testing.T) {
	for url, want := range storedURLs {
		if got, err := ParseStoredURL(url); err != nil || got != want {
			t.Errorf("%s: %s, %v", url, got, err)
		}
	}
}

// A URL that is printed can be typed again.
func FuzzURL(f *testing.F) {
	for url := range storedURLs {
		f.Add(url)
	}
	f.Add("file:///a%23b/100%25")
	f.Add("s3://b/a b?endpoint=https://127.0.0.1:7070&ca=/a%26b&conditional-writes=0")
	f.Fuzz(func(t *testing.T, url string) {
		if l, err := ParseURL(url); err == nil {
			if again, err := ParseURL(l.String()); err != nil || again != l {
				t.Errorf("%q is printed as %s, which is %s, %v", url, l, again, err)
			}
		}
	})
}
