package agentclient

import (
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

func TestAnswerLimits(t *testing.T) {
	capped.Run(t, 128, func(t *testing.T) {
		for want, times := range map[string]int{"(AnswerItems)": 2 << 10, "(AnswerSize)": 1 << 20} {
			c, addr := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				more := strings.Repeat("{},", 1<<10)
				_, err := io.WriteString(w, `{"v":1,"entries":[`)
				for i := 0; i < times && err == nil; i++ {
					_, err = io.WriteString(w, more)
				}
				_, _ = io.WriteString(w, "{}]}")
			})
			patient := wire.RPCJournal
			patient.Deadline = wire.LongestHash
			if _, err := Call(t.Context(), c, addr, patient, nil); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, expected %s", err, want)
			}
		}
	})
}

func FuzzAnswer(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, body []byte) {
		for _, rpc := range wire.RPCs() {
			out := reflect.New(rpc.Response).Interface()
			_ = decode("agent", rpc.Path, http.StatusOK, body, out)
			if err := decode("agent", rpc.Path, http.StatusConflict, body, out); err == nil || err.Error() == "" {
				t.Errorf("%s: a conflict is taken for success", rpc.Path)
			}
		}
	}, `{"v":1,"refusal":{"name":"GrantHeld","found":"x"},"fence":{"number":7}}`,
		`{"v":1,"epoch":{"clusterID":"c1"},"entries":[{"time":"2026-01-02T03:04:05Z"}],"data":"AA=="}`)
}
