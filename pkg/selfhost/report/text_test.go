package report

import (
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// Whatever an agent answers moves no cursor, and makes no line that looks like one of ours.
func FuzzWordsOfAnAgent(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, data []byte) {
		said, v := string(data)+"\nFORGED", looked()
		o := v.Nodes[0].Obs
		o.Problems, o.Slots[0].Reason, o.Slots[1].Process.LastExit = []string{said}, said, said
		o.Fence.HolderName, o.Identity.PKIDir = said, said
		r := NewStatus(v, pivot.Decision{})
		r.Members[1].Node, r.Members[1].URL, r.Nodes[1].Name = "", said, said

		var out strings.Builder
		out.WriteString(r.Text())
		NewScreen(&out).Show(r.Time, string(data))
		for _, err := range []error{&wire.Refusal{Found: said}, &agentclient.StatusError{Message: said},
			&driver.RefusedError{Refusals: []pivot.Refusal{{Found: said}}}} {
			out.WriteString(err.Error())
		}
		if err, got := JSON(&out, r), out.String(); err != nil || text.Lines(got) != got ||
			strings.Contains(got, "\nFORGED") && !strings.Contains(string(data), "FORGED") {
			t.Errorf("%q, %v", got, err)
		}
	}, "\x1b[2J", "\u009b2J\r", "\xff\u202e")
}

func TestWrapKeepsACommandWhole(t *testing.T) {
	const told = "`bootstrap reset --state-dir '/my  state'`"
	if got := Wrap(OneLine(strings.Repeat("word ", 12)+told), 2); !strings.HasSuffix(got, "\n  "+told) {
		t.Error(got)
	}
}
