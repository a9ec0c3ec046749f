package wire

import (
	"strings"
	"testing"
)

func settings(args string) Settings { return SettingsOf(strings.Fields(args)) }

func wants(p *SettingProblem) string {
	if p == nil {
		return ""
	}
	return p.Want
}

func TestQuotaAgainstSize(t *testing.T) {
	for _, c := range []struct {
		from, to, size int64 // MiB
		want           string
	}{
		{0, 64, 78, "at least 94Mi"}, {0, 93, 78, "at least 94Mi"}, {0, 94, 78, ""},
		{0, 1099, 1000, "at least 1100Mi"}, {0, 1100, 1000, ""},
		{8192, 0, 3000, "at least 3300Mi"},    // etcd's default is a quota too
		{64, 64, 78, ""}, {0, 2048, 2048, ""}, // in force
		{64, 70, 78, "at least 94Mi"}, {64, 80, 78, ""},
	} {
		p := Settings{QuotaBytes: c.to << 20}.Impossible(Settings{QuotaBytes: c.from << 20}, c.size<<20)
		if got, _, _ := strings.Cut(wants(p), ","); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestBoundsOfSettings(t *testing.T) {
	for flag, values := range map[string]struct{ good, bad string }{
		"max-request-bytes":                   {"1572864 0x200000", "0 1000 1572863 2Mi 18446744073709551615"},
		"max-txn-ops":                         {"1 128", "0 -1"},
		"max-concurrent-streams":              {"0 100 4294967295", "1 99 4294967296"},
		"grpc-keepalive-min-time":             {"0 30s", "31s 5"},
		"grpc-keepalive-timeout":              {"0 1s", "20ms"},
		"experimental-compaction-batch-limit": {"0 1", "-1"},
		FlagElection:                          {"500 50000", "499 50001"},
	} {
		for value := range strings.FieldsSeq(values.good) {
			if p := settings("--"+flag+"="+value).Impossible(Settings{}, 0); p != nil {
				t.Errorf("refused: %+v", p)
			}
		}
		for value := range strings.FieldsSeq(values.bad) {
			s := settings("--" + flag + "=" + value)
			if p := s.Impossible(Settings{}, 0); p == nil || p.Flag != flag || p.Value != value {
				t.Errorf("%s=%s: %+v", flag, value, p)
			}
			if p := s.Impossible(s, 0); p != nil {
				t.Errorf("in force, and refused: %+v", p)
			}
		}
	}
}

func TestFlagsOfMinors(t *testing.T) {
	const old, renamed = "--experimental-corrupt-check-time", "--corrupt-check-time"
	for _, c := range [][3]string{
		{"3.7", old + "=1h", renamed + " in its place"},
		{"3.5", renamed + "=1h", old + " in its place"},
		{"3.5", "--log-format=json", "settings without it"},
		{"3.6", old + "=1h", ""},
		{"3.6", old + "=1h " + renamed + "=1h", "only one of the two"},
		{"3.7", "--experimental-initial-corrupt-check=false", ""}, // the agent spells it as a feature gate
	} {
		if got := wants(settings(c[1]).NotTakenBy(c[0])); got != c[2] {
			t.Errorf("%q: %q", c, got)
		}
	}
}

func TestReplacedUntilTheObjectFollows(t *testing.T) {
	object := Spec{Source: &Source{UID: "a"}, Settings: settings("--snapshot-count=5 --max-wals=1")}
	stored := object.ByHand(settings("--snapshot-count=6")).Over(object)
	stored = stored.ByHand(Settings{Extra: []string{}}).Over(stored)
	stored = Spec{Target: TargetMembers}.Over(stored) // a pivot in between
	for args, undoes := range map[string]bool{"--snapshot-count=5": true, "--snapshot-count=6 --max-wals=1": true,
		"--snapshot-count=6": false, "--snapshot-count=7 --max-wals=2": false} {
		if p := stored.UndoneBy(settings(args)); (p != nil) != undoes {
			t.Errorf("%s: %+v", args, p)
		}
	}
	if left := (Spec{Source: object.Source}).Over(stored).Replaced; left != nil {
		t.Errorf("after an object was stored: %q", left)
	}
}
