package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Location is a parsed archive URL. It never holds a secret: S3 credentials come
// from where the AWS SDK finds them (AWS_ACCESS_KEY_ID and the like, a shared
// credentials file, an instance's role).
type Location struct {
	// Dir is the directory of a file:// URL; the rest is empty then.
	Dir string
	// Bucket and Prefix of an s3:// URL; Prefix is empty or ends in "/".
	Bucket, Prefix string
	// Region, "us-east-1" where the URL names none.
	Region string
	// Endpoint is another S3 than Amazon's, "https://10.0.0.5:7070".
	Endpoint string
	// PathStyle puts the bucket into the path, not the host name. On by default
	// where there is an Endpoint.
	PathStyle bool
	// CAFile is a PEM file whose authorities alone vouch for the endpoint.
	CAFile string
	// Checksum that goes with what is written: ChecksumMD5, ChecksumCRC32 or ChecksumNone.
	// "" is what the SDK sends to Amazon, and MD5, which all have always known, elsewhere.
	Checksum string
	// Unconditional: the store cannot write only where nothing is yet (If-None-Match).
	Unconditional bool
}

// What Location.Checksum can be.
const (
	ChecksumMD5   = "md5"
	ChecksumCRC32 = "crc32"
	ChecksumNone  = "none"
)

// ParseURL reads file:///DIR or
// s3://BUCKET[/PREFIX][?region=R&endpoint=URL&path-style=BOOL&ca=FILE&checksum=KIND&conditional-writes=BOOL].
// Anything else is an error that says what was expected, without the URL's credentials should
// somebody have put some into it.
func ParseURL(s string) (Location, error) {
	l, err := ParseStoredURL(s)
	if err != nil {
		return l, err
	}
	_, query, asks := strings.Cut(s, "?")
	_, err = url.ParseQuery(query)
	switch {
	case strings.Contains(s, "#"):
		return Location{}, ErrFragment
	case strings.ContainsFunc(l.Dir+l.Prefix, unicode.IsControl):
		return Location{}, errors.New("archive URL: there is a control character in the name")
	case asks && l.Dir != "":
		return Location{}, errors.New("archive URL: a ? in a name is written as %3F")
	case err != nil:
		return Location{}, errors.New("archive URL: what follows the ? is not understood; expected as in " +
			"?region=R&endpoint=URL")
	}
	return l, nil
}

// ErrFragment refuses a URL with a #, after which nothing counts.
var ErrFragment = errors.New("archive URL: a # in a name is written as %23. If an archive was set with this URL " +
	"before, leave out the # and what follows: that is where it lies")

// ParseStoredURL is ParseURL for a URL that may be in use. The first release stored URLs of which it ignored a
// part, such as a fragment. They go on meaning the place at which their data is.
func ParseStoredURL(s string) (Location, error) {
	u, err := url.Parse(s)
	if err != nil {
		return Location{}, errors.New("archive URL: not understood; expected file:///DIR or s3://BUCKET/PREFIX, a % " +
			"in a name written as %25")
	}
	if u.User != nil {
		return Location{}, fmt.Errorf("archive URL %s: credentials do not belong into it; S3's are taken from "+
			"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a shared credentials file", u.Redacted())
	}
	switch u.Scheme {
	case "file":
		if u.Host != "" || !strings.HasPrefix(u.Path, "/") || u.RawQuery != "" {
			return Location{}, fmt.Errorf("archive URL %q: expected file:///DIR with an absolute path and nothing "+
				"else, a ? in a name written as %%3F", s)
		}
		return Location{Dir: filepath.Clean(u.Path)}, nil
	case "s3":
		return parseS3(u)
	case "gs", "azblob":
		return Location{}, fmt.Errorf("archive URL %q: this release stores in file:// and s3:// (S3-compatible "+
			"endpoints included)", s)
	}
	return Location{}, fmt.Errorf("archive URL %q: expected file:///DIR or s3://BUCKET/PREFIX", s)
}

func parseS3(u *url.URL) (Location, error) {
	l := Location{Bucket: u.Host}
	if l.Bucket == "" {
		return l, fmt.Errorf("archive URL %q names no bucket", u)
	}
	if p := strings.Trim(u.Path, "/"); p != "" {
		l.Prefix = p + "/"
	}
	style, conditional := "", ""
	for key, values := range u.Query() {
		to, ok := map[string]*string{"region": &l.Region, "endpoint": &l.Endpoint, "ca": &l.CAFile,
			"path-style": &style,
			"checksum":   &l.Checksum, "conditional-writes": &conditional}[key]
		if !ok || len(values) != 1 {
			return l, fmt.Errorf("archive URL: parameter %q: there are region, endpoint, path-style, ca, checksum "+
				"and conditional-writes, once each", key)
		}
		*to = values[0]
	}
	l.Region = cmp.Or(l.Region, "us-east-1")
	var err error
	if l.PathStyle, err = parseBool("path-style", style, l.Endpoint != ""); err != nil {
		return l, err
	}
	can, err := parseBool("conditional-writes", conditional, true)
	if err != nil {
		return l, err
	}
	l.Unconditional = !can
	if !slices.Contains([]string{"", ChecksumMD5, ChecksumCRC32, ChecksumNone}, l.Checksum) {
		return l, fmt.Errorf("archive URL: checksum=%s: expected md5, crc32 or none", l.Checksum)
	}
	if l.Endpoint != "" {
		e, err := url.Parse(l.Endpoint)
		if err != nil || e.Scheme != "http" && e.Scheme != "https" || e.Host == "" || e.User != nil {
			return l, errors.New("archive URL: endpoint: expected as in https://10.0.0.5:7070, without credentials")
		}
	}
	return l, nil
}

func parseBool(name, value string, otherwise bool) (bool, error) {
	if value == "" {
		return otherwise, nil
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return false, fmt.Errorf("archive URL: %s=%s: expected true or false", name, value)
	}
	return on, nil
}

// String is the URL again.
func (l Location) String() string {
	if l.Dir != "" {
		return (&url.URL{Scheme: "file", Path: l.Dir}).String()
	}
	q := url.Values{}
	for key, v := range map[string]string{"region": l.Region, "endpoint": l.Endpoint, "ca": l.CAFile,
		"checksum": l.Checksum} {
		if v != "" {
			q.Set(key, v)
		}
	}
	q.Set("path-style", strconv.FormatBool(l.PathStyle))
	if l.Unconditional {
		q.Set("conditional-writes", "false")
	}
	return (&url.URL{Scheme: "s3", Host: l.Bucket, Path: "/" + l.Prefix, RawQuery: q.Encode()}).String()
}

// open connects to nothing yet, except that a directory must be there.
func (l Location) open(ctx context.Context) (bucket, error) {
	if l.Dir != "" {
		return openDirectory(l.Dir)
	}
	return l.openS3(ctx)
}
