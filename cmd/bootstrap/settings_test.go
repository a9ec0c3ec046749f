package main

import (
	"strings"
	"testing"
)

func TestSettingsUsage(t *testing.T) {
	for args, want := range map[string]string{
		"":                                  "no setting is named",
		"--quota-bytes 0":                   "above 0",
		"--snapshot-count -5":               "above 0",
		"--set max-wals":                    "--name=value",
		"--set data-dir=/tmp":               "cannot be set",
		"--unset max-requests":              "max-request-bytes",
		"--set max-wals=1 --unset max-wals": "give one of them",
	} {
		code, _, said := cli(t, append(strings.Fields("settings "+args), "--state-dir", t.TempDir())...)
		if code != 2 || !strings.Contains(strings.Join(strings.Fields(said), " "), want) {
			t.Errorf("%s: exit code %d, %s", args, code, said)
		}
	}
}
