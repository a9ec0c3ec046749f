package archive

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

func (l Location) openS3(ctx context.Context) (bucket, error) {
	file := os.Getenv(EnvFile)
	proxy, err := webProxy(file)
	if err != nil {
		return nil, err
	}
	client := awshttp.NewBuildableClient().WithTimeout(0).WithTransportOptions(patience, func(t *http.Transport) {
		t.Proxy = proxy
	})
	pool, err := l.authorities()
	if err != nil {
		return nil, err
	}
	conf, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithRegion(l.Region), awsconfig.WithHTTPClient(client))
	if err != nil {
		return nil, fmt.Errorf("settings for S3: %w", err)
	}
	if pool != nil { // after AWS_CA_BUNDLE, which it replaces
		conf.HTTPClient = client.WithTransportOptions(func(t *http.Transport) {
			t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}
		})
	}
	keys := &forgetting{CredentialsCache: aws.NewCredentialsCache(credentials{file, l.Region, client})}
	sum := l.Checksum
	if sum == "" && l.Endpoint != "" {
		sum = ChecksumMD5
	}
	api := s3.NewFromConfig(conf, func(o *s3.Options) {
		o.UsePathStyle, o.Credentials = l.PathStyle, keys
		o.HTTPClient = boundedAnswers{conf.HTTPClient}
		// Its own limit ends all retries after a while of errors, and speaks of tokens then.
		o.Retryer = retry.NewStandard(func(r *retry.StandardOptions) {
			r.RateLimiter, r.MaxBackoff = ratelimit.None, 5*time.Second
		})
		if l.Endpoint != "" {
			o.BaseEndpoint = aws.String(l.Endpoint)
		}
		if sum != "" { // ours, in a header; many stores refuse the SDK's, behind the body
			o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
			o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		}
	})
	// The first release wrote "../" in a prefix so.
	return &s3Bucket{api: api, name: l.Bucket, prefix: strings.ReplaceAll(l.Prefix, "../", "..__0x2f__"), keys: keys,
		sum: sum, unconditional: l.Unconditional}, nil
}

// patience gives up on a server that does not answer. boundedAnswers watches the body.
func patience(t *http.Transport) {
	t.DialContext = (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second, Control: unheard}).DialContext
	t.TLSHandshakeTimeout = 10 * time.Second
	t.ResponseHeaderTimeout = limits.StoreHeader.Time()
}

// unheard ends a connection whose other end has not confirmed anything for a while: a part of
// an object may be half way, where no other limit is in force, and the system waits for 15 minutes.
func unheard(_, _ string, c syscall.RawConn) error {
	var set error
	err := c.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
			30_000)
	})
	return errors.Join(err, set)
}

// authorities are the URL's own, nil where it names none.
func (l Location) authorities() (*x509.CertPool, error) {
	if l.CAFile == "" {
		return nil, nil
	}
	pem, err := limits.KeyFile.ReadFile(l.CAFile)
	if err != nil {
		return nil, fmt.Errorf("the archive's CA: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("the archive's CA: %s holds no PEM certificate", l.CAFile)
	}
	return pool, nil
}
