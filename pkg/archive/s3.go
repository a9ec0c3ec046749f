package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// s3Bucket is a bucket of Amazon's S3 or a compatible store's.
type s3Bucket struct {
	api    *s3.Client
	name   string
	prefix string // of all keys; empty, or ends in "/"
	keys   *forgetting
	// sum is the checksum that is sent, as in Location; "": the SDK's own.
	sum string
	// unconditional: If-None-Match is not known there.
	unconditional bool
	// versioned: what is deleted stays as an old version, and is paid for.
	versioned atomic.Bool
}

func (b *s3Bucket) there(ctx context.Context) error {
	for _, err := range b.list(ctx, listing{}) {
		return err
	}
	return nil
}

// recognised: a bucket's name is its own, and no other can slip under it.
func (b *s3Bucket) recognised(markerFile) error { return nil }

func (b *s3Bucket) get(ctx context.Context, key string, from, n int64) (io.ReadCloser, int64, error) {
	in := &s3.GetObjectInput{Bucket: &b.name, Key: b.key(key)}
	switch {
	case n > 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-%d", from, from+n-1))
	case from > 0:
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", from))
	}
	out, err := b.api.GetObject(ctx, in)
	if err != nil {
		return nil, 0, b.judge(key, err)
	}
	size := aws.ToInt64(out.ContentLength)
	if in.Range != nil && aws.ToString(out.ContentRange) == "" { // not every store gives parts
		if _, err := io.CopyN(io.Discard, out.Body, from); err != nil {
			return nil, 0, errors.Join(b.judge(key, err), out.Body.Close())
		}
		if n > 0 {
			out.Body = part{io.LimitReader(out.Body, n), out.Body}
		}
	}
	if _, whole, ok := strings.Cut(aws.ToString(out.ContentRange), "/"); ok { // "bytes 10-14/27"
		if w, err := strconv.ParseInt(whole, 10, 64); err == nil {
			size = w
		}
	}
	return out.Body, size, nil
}

func (b *s3Bucket) list(ctx context.Context, in listing) iter.Seq2[item, error] {
	return func(yield func(item, error) bool) {
		ask := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: b.key(in.prefix)}
		if in.after != "" {
			ask.StartAfter = b.key(in.after)
		}
		if in.folders {
			ask.Delimiter = aws.String("/")
		}
		asked := map[[sha256.Size]byte]bool{}
		for pages := s3.NewListObjectsV2Paginator(b.api, ask); pages.HasMorePages(); {
			page, err := pages.NextPage(ctx)
			if err != nil {
				yield(item{}, b.judge(in.prefix, err))
				return
			}
			for _, o := range b.items(page) {
				// Some stores do not know StartAfter.
				if o.key > in.after && !yield(o, nil) {
					return
				}
			}
			// The SDK's StopOnDuplicateToken would pass a part of the listing off as all of it.
			next := sha256.Sum256([]byte(aws.ToString(page.NextContinuationToken)))
			if asked[next] && pages.HasMorePages() {
				yield(item{}, b.judge(in.prefix, errors.New("the store repeats a page of its listing")))
				return
			}
			asked[next] = true
		}
	}
}

// items are a page's objects and folders, in order.
func (b *s3Bucket) items(page *s3.ListObjectsV2Output) []item {
	var out []item
	folders := page.CommonPrefixes
	for _, o := range page.Contents {
		key := strings.TrimPrefix(aws.ToString(o.Key), b.prefix)
		for len(folders) > 0 && strings.TrimPrefix(aws.ToString(folders[0].Prefix), b.prefix) < key {
			out = append(out, item{key: strings.TrimPrefix(aws.ToString(folders[0].Prefix), b.prefix)})
			folders = folders[1:]
		}
		// What consoles and file managers write as a folder is no object of anybody's.
		if size := aws.ToInt64(o.Size); size > 0 || key != "" && !strings.HasSuffix(key, "/") {
			out = append(out, item{key, size, aws.ToTime(o.LastModified)})
		}
	}
	for _, f := range folders {
		out = append(out, item{key: strings.TrimPrefix(aws.ToString(f.Prefix), b.prefix)})
	}
	return out
}

// removeMost is how many objects S3 deletes at a request.
const removeMost = 1000

func (b *s3Bucket) remove(ctx context.Context, keys []string) error {
	for len(keys) > 0 {
		some := keys[:min(len(keys), removeMost)]
		keys = keys[len(some):]
		in := &s3.DeleteObjectsInput{Bucket: &b.name, Delete: &types.Delete{Quiet: aws.Bool(true)}}
		for _, key := range some {
			in.Delete.Objects = append(in.Delete.Objects, types.ObjectIdentifier{Key: b.key(key)})
		}
		out, err := b.api.DeleteObjects(ctx, in, b.withMD5)
		if status(err) == http.StatusNotImplemented || status(err) == http.StatusMethodNotAllowed {
			if err := b.removeEach(ctx, some); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return b.judge(some[0], err)
		}
		for _, e := range out.Errors {
			if code := aws.ToString(e.Code); code != "NoSuchKey" {
				key := strings.TrimPrefix(aws.ToString(e.Key), b.prefix)
				return &Error{Unreachable, key, &answer{what: "did not delete it", code: code,
					text: aws.ToString(e.Message)}}
			}
		}
	}
	return nil
}

func (b *s3Bucket) removeEach(ctx context.Context, keys []string) error {
	for _, key := range keys {
		_, err := b.api.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: b.key(key)})
		if err = b.judge(key, err); err != nil && !Is(err, Missing) {
			return err
		}
	}
	return nil
}

func (b *s3Bucket) key(key string) *string { return aws.String(b.prefix + key) }
