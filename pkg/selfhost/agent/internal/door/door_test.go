package door

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

type hall struct {
	*testing.T
	door net.Listener
	log  bytes.Buffer
}

// newHall has 20 places in each room, and 12 for one address.
func newHall(t *testing.T) *hall {
	limits.Strangers.Most, limits.StrangersPerAddress.Most = 20, 12
	limits.Callers.Most, limits.CallersPerAddress.Most = 20, 12
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	h := &hall{T: t}
	h.door = New(l, slog.New(slog.NewTextHandler(&h.log, nil)))
	return h
}

// from connects from 127.0.0.N, and returns both ends.
func (h *hall) from(n byte) (server, client net.Conn) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, n)}}
	client, err := dialer.Dial("tcp", h.door.Addr().String())
	if err == nil {
		server, err = h.door.Accept()
	}
	if err != nil {
		h.Fatal(err)
	}
	h.Cleanup(func() { server.Close(); client.Close() })
	return server, client
}

func (h *hall) call(n byte) (net.Conn, error) {
	c, _ := h.from(n)
	ConnState(c, http.StateActive)
	return c, Admit(ConnContext(h.Context(), c))
}

func open(conns ...net.Conn) (n int) {
	for _, c := range conns {
		if _, err := c.Write([]byte{0}); err == nil {
			n++
		}
	}
	return n
}

func TestStrangersMakeRoom(t *testing.T) {
	capped.Run(t, 32, func(t *testing.T) {
		h := newHall(t)
		caller, _ := h.call(2)
		slow, _ := h.from(1)
		speaking, client := h.from(2)
		_, _ = client.Write([]byte{0})
		_, _ = speaking.Read([]byte{0})
		var flood []net.Conn
		for i, want := range []int{12 - 1, 20 - 2} { // from one address, then from a second
			for range 50 {
				c, _ := h.from(byte(2 + i))
				flood = append(flood, c)
			}
			if kept, left := open(caller, slow, speaking), open(flood...); kept != 3 || left != want {
				t.Errorf("%d of 3 were kept, beside %d silent ones; expected %d", kept, left, want)
			}
		}
		if said := h.log.String(); strings.Count(said, "\n") > 2 || !strings.Contains(said, "from=127.0.0.2") ||
			!strings.Contains(said, "(StrangersPerAddress)") {
			t.Errorf("the log: %s", said)
		}
		go client.Write(make([]byte, limits.StrangerBytes.Most)) //nolint:errcheck // the reader's error counts
		if _, err := io.Copy(io.Discard, speaking); !errors.Is(err, limits.StrangerBytes.Err()) {
			t.Errorf("a stranger that sends too much: %v", err)
		}
	})
}

func TestNoCallIsCutOff(t *testing.T) {
	capped.Run(t, 32, func(t *testing.T) {
		h := newHall(t)
		var calls []net.Conn
		for i, full := range []*limits.Limit{limits.CallersPerAddress, limits.Callers} {
			c, err := h.call(byte(1 + i))
			for ; err == nil; c, err = h.call(byte(1 + i)) {
				calls = append(calls, c)
			}
			if !errors.Is(err, full.Err()) || open(calls...) != int(full.Most) {
				t.Fatalf("after %d calls: %v", len(calls), err)
			}
		}
		ConnState(calls[15], http.StateIdle)
		if _, err := h.call(3); err != nil || open(calls[15]) != 0 || open(calls...) != 19 {
			t.Errorf("the idle connection did not make room: %v", err)
		}
		calls[0].Close()
		if _, err := h.call(1); err != nil {
			t.Errorf("a closed connection keeps its place: %v", err)
		}
	})
}
