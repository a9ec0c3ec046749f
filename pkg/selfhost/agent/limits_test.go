package agent

import (
	"errors"
	"io"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// patientAgent gives nobody up for time, so that a test passes by the other limits alone.
func patientAgent(t *testing.T) *rig {
	limits.HandshakeTime.Most, limits.RequestTime.Most = int64(time.Hour), int64(time.Hour)
	return bare(t)
}

func TestWideRequests(t *testing.T) {
	capped.Run(t, 128, func(t *testing.T) {
		r := patientAgent(t)
		client := r.as(pki.Driver)
		client.Timeout = 0
		body := `{"v":1,"spec":{"v":1,"nodes":[` + strings.Repeat("{},", 340_000) + `{}]}}`
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				resp, err := client.Post(r.url(wire.PathSpec), "", strings.NewReader(body))
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				said, _ := io.ReadAll(resp.Body)
				if resp.StatusCode != 413 || !strings.Contains(string(said), "(RequestItems)") {
					t.Errorf("HTTP %d %s", resp.StatusCode, said)
				}
			})
		}
		calls.Wait()
	})
}

func TestSilentConnections(t *testing.T) {
	capped.Run(t, 128, func(t *testing.T) {
		r := patientAgent(t)
		var silent []net.Conn
		for range 300 {
			c, err := net.Dial("tcp", r.ids[0].Node.HostPort(testPorts.Agent))
			r.must(err)
			defer c.Close()
			silent = append(silent, c)
		}
		client := r.as(pki.Driver)
		client.Timeout = 0
		resp, err := client.Get(r.url(wire.PathFence))
		r.must(err)
		defer resp.Body.Close()
		if _, err := silent[0].Read(make([]byte, 1)); resp.StatusCode != 200 || err != io.EOF {
			t.Errorf("a driver got HTTP %d, and the oldest silent connection %v", resp.StatusCode, err)
		}
	})
}

func FuzzRequest(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, body []byte) {
		for _, rpc := range wire.RPCs() {
			err := decode(body, reflect.New(rpc.Request).Interface())
			if err != nil && !errors.As(err, new(wire.BadRequest)) && !errors.As(err, new(*wire.Refusal)) {
				t.Errorf("%s takes it for the agent's fault: %v", rpc.Path, err)
			}
		}
	}, `{"v":1,"driver":"d","number":1,"memberID":"c1","spec":{"v":1,"nodes":[{"name":"a","address":"10.0.0.1"}]}}`,
		`{"v":1,"report":{"began":"2026-01-02T03:04:05Z","steps":[{}]}}`, `{"v":99}`)
}
