package capped

import (
	"bytes"
	"os"
	"testing"
	"time"
)

// Each way to fail inside is seen outside.
func TestCaps(t *testing.T) {
	for want, test := range map[string]func(*testing.T){
		"memory grew":    func(*testing.T) { _ = bytes.Repeat([]byte{1}, 64<<20) },
		"test timed out": func(*testing.T) { select {} },
		"a wrong value":  func(t *testing.T) { t.Error("a wrong value") },
	} {
		t.Run(want, func(t *testing.T) {
			if os.Getenv(inside) != "" {
				Run(t, 32, test)
				return
			}
			if want == "test timed out" {
				defer func(was time.Duration) { patience = was }(patience)
				patience = time.Second
			}
			if out, err := again(t); err == nil || !bytes.Contains(out, []byte(want)) {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
	t.Run("within (both)", func(t *testing.T) { Run(t, 32, func(*testing.T) {}) })
}
