package archive

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// What S3-compatible stores do otherwise than Amazon's.

// sums are the checksums that go with some bytes; nil is not sent.
type sums struct{ md5, crc32 *string }

// sums: a bucket with Object Lock takes nothing without a checksum, many a store none of
// the newer ones, and none of both kinds has ever refused a Content-MD5.
func (b *s3Bucket) sums(data []byte) (s sums) {
	switch b.sum {
	case ChecksumMD5:
		sum := md5.Sum(data)
		s.md5 = aws.String(base64.StdEncoding.EncodeToString(sum[:]))
	case ChecksumCRC32:
		s.crc32 = aws.String(base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil,
			crc32.ChecksumIEEE(data))))
	}
	return s
}

// withMD5 is for deleting many at once, where S3 demands a checksum. The SDK sends a newer
// one, unless its makers' advice for such stores is followed, as it is here.
func (b *s3Bucket) withMD5(o *s3.Options) {
	if b.sum != ChecksumMD5 && b.sum != ChecksumNone {
		return
	}
	o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
		_, _ = stack.Initialize.Remove("AWSChecksum:SetupInputContext")
		_, _ = stack.Build.Remove("AWSChecksum:RequestMetricsTracking")
		_, _ = stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum")
		_, _ = stack.Finalize.Remove("addInputChecksumTrailer")
		return smithyhttp.AddContentChecksumMiddleware(stack)
	})
}

// wrote is told what the store said of an object that it took. Every S3 gives it a tag; what
// answers without one is a proxy's page, or a store that is none.
func (b *s3Bucket) wrote(tag, version *string) error {
	if aws.ToString(tag) == "" {
		return errors.New("it was answered with success, and without the tag that S3 gives to what it stored: is " +
			"that address an S3 server's?")
	}
	b.versioned.Store(aws.ToString(version) != "" && *version != "null")
	return nil
}

// absent refuses a key that is taken, where the store itself does not.
func (b *s3Bucket) absent(ctx context.Context, key string) error {
	r, _, err := b.get(ctx, key, 0, 0)
	if err == nil {
		return errors.Join(&Error{Exists, key, nil}, r.Close())
	}
	if Is(err, Missing) {
		return nil
	}
	return err
}

// secondLook is when a claim is looked at again: later than another one that had seen
// nothing there, and wrote all the same.
var secondLook = 3 * time.Second

// stillMine finds out whether somebody else wrote the same document at once, where the store
// lets the last one win. Both ask, so one of them is told. Other objects' names say what is
// in them: whoever writes one writes the same.
func (b *s3Bucket) stillMine(ctx context.Context, key string, data []byte) error {
	if name := path.Base(key); name != manifestName && name != markerKey {
		return nil
	}
	for _, wait := range []time.Duration{0, secondLook} {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		r, _, err := b.get(ctx, key, 0, 0)
		if err != nil {
			return err
		}
		got, err := io.ReadAll(io.LimitReader(r, limits.ArchiveDocument.Most))
		if err = errors.Join(err, r.Close()); err != nil {
			return err
		}
		if !bytes.Equal(got, data) {
			return &Error{Exists, key, fmt.Errorf("somebody else wrote it at the same time")}
		}
	}
	return nil
}
