package archive

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go/middleware"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// boundedAnswers limits what the SDK reads whole into memory, which is everything but an object,
// and ends an answer in which the store falls silent.
type boundedAnswers struct{ aws.HTTPClient }

func (b boundedAnswers) Do(r *http.Request) (*http.Response, error) {
	ctx, end := context.WithCancelCause(r.Context())
	resp, err := b.HTTPClient.Do(r.WithContext(ctx))
	if err != nil {
		end(nil)
		return resp, err
	}
	resp.Body = watchedBody{resp.Body, end}
	switch {
	case resp.StatusCode >= 300: // the status counts, however long the text is
		resp.Body = part{io.LimitReader(resp.Body, limits.StoreError.Most), resp.Body}
	case middleware.GetOperationName(ctx) != "GetObject":
		resp.Body = part{limits.StoreAnswer.Reader(resp.Body), resp.Body}
	}
	return resp, nil
}

// watchedBody counts only the time within a Read: the reader may take its own.
type watchedBody struct {
	body io.ReadCloser
	end  context.CancelCauseFunc
}

func (w watchedBody) Read(p []byte) (int, error) {
	silence := time.AfterFunc(limits.StoreSilence.Time(), func() { w.end(limits.StoreSilence.Err()) })
	n, err := w.body.Read(p)
	if !silence.Stop() {
		err = limits.StoreSilence.Err()
	}
	return n, err
}

func (w watchedBody) Close() error {
	defer w.end(nil)
	return w.body.Close()
}
