package support

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// planted has each form of secret. The secret is always sesame.
var planted = []string{
	"-----BEGIN EC PRIVATE KEY-----\nsesame\n-----END EC PRIVATE KEY-----",
	"open AGE-SECRET-KEY-1SESAME: no such file",
	"proxyconnect http://me:sesame@127.0.0.1:3128",
	"AWS_SECRET_ACCESS_KEY=sesame", `{"secretAccessKey":"sesame"}`, `password="open sesame"`, "PASSWORD='sesame'",
	"rw,user=me,password=sesame", "GET /?a=b&token=sesame", "Authorization: Basic sesamesesame",
	"bootstrap join 127.0.0.1 abcdef.sesame0123456789", "sh -c 'run --password sesame'",
	`{"detail":"{range_begin:/sesame; range_end:/sesame0; response_count:1; }"}`,
	`detail="{range_begin:; range_end:sesame; }"`,
	`steps="['put' {req_type:put; key:a \"b\"; sesame; req_size:7; } (duration: 1s)]"`,
	`detail="{key:/cut/off/sesame`,
	`request="put:{key:\"sesame\" value_size:7}"`,
	`msg=granted key=sesame range-end="open sesame" "request key"=sesame`, `{"request key":"sesame"}`,
	"cannot decode /registry/secrets/default/sesame",
}

func leaks(text string) bool { return strings.Contains(strings.ToLower(text), "sesame") }

func TestSecretsWithinQuotedTexts(t *testing.T) {
	for _, text := range planted {
		for depth := range maxQuoted {
			if got := Redact([]byte(text)); leaks(string(got)) || depth > 0 && !json.Valid(got) {
				t.Errorf("%s\nbecomes %s", text, got)
			}
			b, _ := json.Marshal(map[string]string{"why": "its log ends:\n" + text, "z": "more"})
			text = string(b)
		}
	}
}

func TestSecretsInEveryPlace(t *testing.T) { capped.Run(t, 200, secretsInEveryPlace) }

func secretsInEveryPlace(t *testing.T) {
	root, all := t.TempDir(), strings.Join(planted, "\n")+"\nharmless\n"
	write := func(name, text string) {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"state/spec.json", "state/spec.json.unreadable", "state/journal.jsonl",
		"state/logs/member.log", "state/logs/member.log.1", "state/logs/build.json", "data/data.gate.json",
		"data/attic/old.json", "pki/etcd/server.crt", "pki/apiserver.crt", "said"} {
		write(name, all)
	}
	for _, name := range []string{"state/archive.env", "state/driver.key", "state/join.bundle.json",
		"state/join.bundle.json.unreadable", "state/.join.bundle.json123", "pki/etcd/ca.key", "manifests/other.yaml",
		"data/data/member/snap/db"} {
		write(name, "sesame")
	}
	write("state/logs/cut.log", strings.Replace(all, "sesame\n", strings.Repeat("sesame\n", maxFile/7), 1))
	write("manifests/kube-apiserver.yaml", "note: "+strconv.Quote(all)+"\nx: &x sesame\nenv: [{value: *x, 1: 2}]")
	write("manifests/etcd.yaml", "sesame: *sesame")
	write("bin/systemctl", "#!/bin/sh\ncat said")
	write("bin/journalctl", "#!/bin/sh\ncat long said")
	write("long", "token="+strings.Repeat("sesame", maxFile/6)+"\n")
	t.Chdir(root)
	t.Setenv("PATH", root+"/bin:"+os.Getenv("PATH"))
	systemdRuns = root // this test has a process of its own

	got := Collect(t.Context(), Options{Manifests: root + "/manifests",
		Node: wire.Identity{StateDir: root + "/state", DataDir: root + "/data", PKIDir: root + "/pki/etcd"}})
	files := contents(got)
	files["problems"] = fmt.Sprint(got.Problems)
	// A place that is added to a bundle fails here until it has its secrets too.
	derived := []string{"about.json", "disks.json", "certificates.json", "listing.txt", "problems"}
	for name, text := range files {
		if leaks(text) || !strings.Contains(text, "harmless") && !slices.Contains(derived, name) {
			t.Errorf("%s: %.2000s", name, text)
		}
	}
	if len(files) != 12+len(derived) {
		t.Errorf("only %q", slices.Sorted(maps.Keys(files)))
	}
}

func FuzzRedact(f *testing.F) {
	capped.Fuzz(f, 256, func(t *testing.T, before []byte) {
		got := Redact(fmt.Appendf(nil, "%s\n%s", before, strings.Join(planted, "\n")))
		if !leaks(string(before)) && leaks(string(got)) {
			t.Errorf("%s", got)
		}
	}, "", `"\"`, "token:", "{key:", "-----BEGIN PRIVATE KEY-----")
}

func FuzzManifest(f *testing.F) {
	capped.Fuzz(f, 256, func(_ *testing.T, pod []byte) { _, _ = RedactManifest(bytes.NewReader(pod)) },
		"env: [{name: A, value: b}]", "a: &a [*a]", "[--token]",
		"a: &a "+strings.Repeat("x", 200_000)+"\nb: ["+strings.Repeat("*a,", 1000)+"]")
}
