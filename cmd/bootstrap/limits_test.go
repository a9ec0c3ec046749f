package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// Each kind of file that a person names, as one of a GiB and as a pipe into which nobody writes.
func TestNamedFiles(t *testing.T) {
	capped.Run(t, 96, func(t *testing.T) {
		limits.PipeWriter.Most = int64(time.Millisecond)
		dir := t.TempDir()
		huge, pipe := t.TempDir()+"/archive.env", t.TempDir()+"/archive.env"
		if err := errors.Join(os.WriteFile(huge, nil, 0o600), os.Truncate(huge, 1<<30),
			syscall.Mkfifo(pipe, 0o600)); err != nil {
			t.Fatal(err)
		}
		store := httptest.NewTLSServer(http.NotFoundHandler())
		defer store.Close()
		t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
		for file, want := range map[string]string{huge: "is too large: the limit", pipe: "(PipeWriter)"} {
			for _, line := range []string{
				"status --config " + file,
				"agent --bundle " + file,
				"archive companion restore --url file://" + dir + " --age-key " + file,
				"archive companion save --age-recipients " + file,
				"archive list --url s3://bucket?endpoint=" + store.URL + "&ca=" + file,
			} {
				code, _, said := cli(t, append(strings.Fields(line), "--state-dir", dir)...)
				if code == exitDone || !strings.Contains(said, want) {
					t.Errorf("%s: exit code %d: %s", line, code, said)
				}
			}
			if _, err := archive.ReadEnv(file); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("credentials: %v", err)
			}
		}
	})
}
