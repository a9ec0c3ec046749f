package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

func eachFlag(cmd *cobra.Command, do func(*cobra.Command, *pflag.Flag)) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { do(cmd, f) })
	for _, sub := range cmd.Commands() {
		eachFlag(sub, do)
	}
}

func TestLinesPartEveryList(t *testing.T) {
	lists := 0
	eachFlag(newApp(io.Discard, io.Discard, nil).root(), func(cmd *cobra.Command, f *pflag.Flag) {
		if l, ok := f.Value.(pflag.SliceValue); ok && f.Name != "allow" {
			lists++
			if err := f.Value.Set("a\r\n\n b\n"); err != nil || !slices.Equal(l.GetSlice(), []string{"a", "b"}) {
				t.Errorf("%s --%s: %q, %v", cmd.CommandPath(), f.Name, l.GetSlice(), err)
			}
		}
	})
	// A refusal tells --allow with a path out of the archive, which must not become two.
	if _, _, stderr := cli(t, "archive", "companion", "restore", "--allow=/a\n/b",
		"--state-dir="+t.TempDir()); !strings.Contains(stderr, "line break") {
		t.Error(stderr)
	}
	if lists == 0 {
		t.Error("no flag is a list")
	}
}

func TestSecretsAreNotRepeated(t *testing.T) {
	capped.Run(t, 100, func(t *testing.T) {
		t.Chdir(t.TempDir())
		key, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		secret := key.String()[20:]
		pem, url := "-----BEGIN PRIVATE KEY-----"+secret, "https://root:"+secret+"@127.0.0.1:1"
		for _, c := range []struct{ line, value, variable string }{
			{"archive restore --age-key", key.String(), ""},
			{"recover --age-key", "# created: today\n" + key.String() + "\n", ""},
			{"agent --bundle", `{"key":"` + pem + `"}`, ""},
			{"status --agents", "127.0.0.1:1", "ETCD_SELFHOST_IDENTITY=" + pem},
			{"snapshot save x.db --endpoint", url, ""},
			{"archive list --url", url, ""},
			{"archive list --url", "file:///a?endpoint=" + url, ""},
			{"status --agents", url, ""},
			{"join", url, ""},
		} {
			code, out, errs := cliEnv(t, []string{c.variable},
				append(strings.Fields(c.line), c.value, "--state-dir=.")...)
			if code != exitUsage || strings.Contains(out+errs, secret) {
				t.Errorf("%s: exit code %d, %s%s", c.line, code, out, errs)
			}
		}
	})
}

func TestFragmentIsRefusedWhereItIsTyped(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, line := range []string{"archive create --url=", "archive list --url=", "archive ship --url=",
		"archive check ", "archive set ", "archive find x --url="} {
		code, _, stderr := cli(t, strings.Fields(line+"file://"+dir+"#b --state-dir=.")...)
		if made, _ := os.ReadDir(dir); code == exitDone || !strings.Contains(stderr, "%23") || len(made) > 0 {
			t.Errorf("%s: exit code %d, %s, made %v", line, code, stderr, made)
		}
	}
}

func TestToldCommandsNameTheStateDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my  state")
	a := newApp(io.Discard, io.Discard, nil)
	a.configFile = ""
	a.run(t.Context(), []string{"archive", "list", "--state-dir", dir, "--url", "no where"})
	state := " --state-dir " + text.Word(dir)
	for command, more := range map[string]string{"status": state, "pivot --lost cp-2": state,
		"archive status": state + " --url 'no where'", "explain": "", "join": "", "reset --state-dir x": ""} {
		if got := a.told("`bootstrap " + command + "`"); got != "`bootstrap "+command+more+"`" {
			t.Error(got)
		}
	}
	if _, _, stderr := cli(t, "agent", "--state-dir", dir); !strings.Contains(stderr, "`bootstrap init"+state+"`") {
		t.Error(stderr)
	}
}

func TestLogShowsControlCharacters(t *testing.T) {
	_, _, stderr := cliEnv(t, []string{"ETCD_SELFHOST_\u009b2J=1"}, "status", "--log-format=json",
		"--state-dir="+t.TempDir())
	if !strings.Contains(stderr, `ETCD_SELFHOST_\u009b2J`) {
		t.Errorf("%q", stderr)
	}
}

func TestInitBesideAHalfWrittenFile(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(data, ".seed.gate.json4711"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := cli(t, nodeArgs(dir, "--data-dir="+data)...); code != exitDone {
		t.Error(stderr)
	}
}

func TestAMomentIsNoPassword(t *testing.T) {
	for _, endpoint := range []string{"127.0.0.1:7070", "[::1]:7070&region=r"} {
		said := "--from 'archive:s3://b?endpoint=https://" + endpoint + "@index:7'"
		if got := withoutPasswords(said, nil); got != said {
			t.Error(got)
		}
	}
}
