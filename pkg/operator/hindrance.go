package operator

import (
	"crypto/tls"
	"errors"
	"regexp"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Reasons for which the operator cannot do all of its work, beside ReasonNoCertificate.
const (
	ReasonWritesRefused = "WritesRefused"
	ReasonReadsRefused  = "ReadsRefused"
	ReasonOtherRelease  = "OtherRelease"
)

// hindersAfter is how long something must fail before it counts: every election in etcd fails a write.
const hindersAfter = renewDeadline

// task is a part of the operator's work that can be hindered. The one that matters most comes first.
type task int

const (
	readingObjects task = iota
	readingLease
	havingCertificate
	writingLease
	writingSecret
	writingStatus
	leading
	tasks
)

// hindrances has the present failure of each task. It is safe for concurrent use.
type hindrances struct {
	mu sync.Mutex
	of [tasks]hindrance
}

type hindrance struct {
	wire.Hindrance
	first, last time.Time
}

// note takes the outcome of one try.
func (hs *hindrances) note(t task, reason string, err error, now time.Time) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	h := &hs.of[t]
	if err == nil {
		*h = hindrance{}
		return
	}
	if h.last = now; h.first.IsZero() {
		h.first = now
	}
	if webhookIn(h.Text) == "" || !timedOut(err) { // a timeout does not say who was waited for
		h.Hindrance = wire.Hindrance{Reason: reason, Text: clip(err.Error())}
	}
}

func (hs *hindrances) clear(ts ...task) {
	for _, t := range ts {
		hs.note(t, "", nil, time.Time{})
	}
}

// standing is the hindrance of a task that has failed for long enough, or nil.
func (hs *hindrances) standing(t task) *wire.Hindrance {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if h := hs.of[t]; h.last.Sub(h.first) >= hindersAfter {
		return &h.Hindrance
	}
	return nil
}

// worst is the standing hindrance that matters most, or nil.
func (hs *hindrances) worst() *wire.Hindrance {
	for t := range tasks {
		if h := hs.standing(t); h != nil {
			return h
		}
	}
	return nil
}

// The words are those of k8s.io/apiserver 0.37: pkg/util/webhook/error.go for a webhook that cannot be called,
// pkg/admission/plugin/webhook/errors for one that denies.
var webhookName = regexp.MustCompile(`(?:calling|admission) webhook "([^"]+)"`)

func webhookIn(text string) string {
	if m := webhookName.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout() || apierrors.IsTimeout(err)
}

// shutOut is err if the API is there and will not be read, and nil if it is merely away.
func shutOut(err error) error {
	var certificate *tls.CertificateVerificationError
	if errors.As(err, &certificate) || apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) {
		return err
	}
	return nil
}
