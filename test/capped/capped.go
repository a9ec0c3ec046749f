// Package capped runs a test under a cap on memory and time. A reader that lost its limit then
// fails one test, and does not take the machine with it.
package capped

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

// inside has the name of the test that this process was started for.
const inside = "CAPPED_TEST"

// patience tells what hangs from what is slow on a loaded machine.
var patience = 2 * time.Minute

// Run runs test in a process of its own, and fails if that grows by more than mib MiB or hangs.
// Processes that test starts are not counted. The other process repeats what comes before Run, so
// make it the only statement of a test or subtest.
func Run(t *testing.T, mib uint64, test func(t *testing.T)) {
	t.Helper()
	if os.Getenv(inside) != t.Name() {
		if out, err := again(t); err != nil {
			t.Fatalf("under a cap of %d MiB and %s: %v\n%s", mib, patience, err, out)
		} else if bytes.Contains(out, []byte("--- SKIP: "+t.Name()+" ")) {
			t.Skipf("%s", out)
		}
		return
	}
	before := peak()
	debug.SetMemoryLimit(int64(before + mib<<20/2)) // a collector that lags on a loaded machine fails no test
	check := func() {
		if now := peak(); now > before+mib<<20 {
			panic(fmt.Sprintf("memory grew by %d MiB", (now-before)>>20))
		}
	}
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			check()
		}
	}()
	test(t)
	check()
}

// again runs the test binary for t alone.
func again(t *testing.T) ([]byte, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), self, "-test.run="+only, "-test.v", "-test.timeout="+patience.String())
	// A process that is ended at the cap removes no files: they go with this test's.
	cmd.Env = append(os.Environ(), inside+"="+t.Name(), "GOGC=100", "GOTMPDIR="+shortDir(t))
	cmd.WaitDelay = patience
	out, err := cmd.CombinedOutput()
	if err == nil && !bytes.Contains(out, []byte("=== RUN   "+t.Name()+"\n")) {
		err = fmt.Errorf("no test matches %s", only)
	}
	return out, err
}

// shortDir is t.TempDir with room for the path of a Unix socket below it.
func shortDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "c")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// peak is the most memory that this process has had resident. getrusage would count its parent's.
func peak() uint64 {
	p, err := procfs.Self()
	if err != nil {
		panic(err)
	}
	status, err := p.NewStatus()
	if err != nil {
		panic(err)
	}
	return status.VmHWM
}

// Fuzz gives read the seeds, and with -fuzz what is made of them. It fails for an input on which
// read allocates more than mib MiB. Go's fuzzer itself ends an input that hangs.
func Fuzz(f *testing.F, mib uint64, read func(t *testing.T, data []byte), seeds ...string) {
	for _, s := range seeds {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		before := allocated()
		read(t, data)
		if took := (allocated() - before) >> 20; took > mib {
			t.Errorf("%d bytes took %d MiB, the cap is %d", len(data), took, mib)
		}
	})
}

func allocated() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}
