package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Settings are the spec's etcd settings. Zero means etcd's default, or ours if etcd's would be
// wrong.
type Settings struct {
	HeartbeatMillis int   `json:"heartbeatMillis,omitempty"`
	ElectionMillis  int   `json:"electionMillis,omitempty"`
	QuotaBytes      int64 `json:"quotaBytes,omitempty"`
	SnapshotCount   int   `json:"snapshotCount,omitempty"`
	// Extra are other etcd arguments as --name=value. Only ExtraFlags are allowed. Their order does
	// not matter.
	Extra []string `json:"extra,omitempty"`
}

// Timing returns heartbeat and election timeout in milliseconds, with etcd's defaults. ok reports
// whether etcd accepts them: the timeout is at least five heartbeats, and at most 50 s
// (server/embed/config.go, Validate).
func (s Settings) Timing() (heartbeat, election int, ok bool) {
	heartbeat, election = cmp.Or(s.HeartbeatMillis, 100), cmp.Or(s.ElectionMillis, 1000)
	return heartbeat, election, 5*heartbeat <= election && election <= 50000
}

// ExtraFlags are the etcd flags that Settings.Extra may set. They tune one member. They have no
// effect on what is applied (I11), lose no data, and cannot split a cluster. An etcd does not start
// with a flag that it does not know; agents notice that before a rolling restart (RollUnfit). The
// --experimental- names are those of 3.5.
var ExtraFlags = []string{
	"auto-compaction-mode",
	"auto-compaction-retention",
	"backend-batch-interval",
	"backend-batch-limit",
	"backend-bbolt-freelist-type",
	"compact-hash-check-time",
	"compaction-batch-limit",
	"compaction-sleep-interval",
	"corrupt-check-time",
	"experimental-compaction-batch-limit",
	"experimental-compaction-sleep-interval",
	"experimental-corrupt-check-time",
	"experimental-initial-corrupt-check",
	"experimental-warning-apply-duration",
	"experimental-watch-progress-notify-interval",
	"grpc-keepalive-interval",
	"grpc-keepalive-min-time",
	"grpc-keepalive-timeout",
	"log-format",
	"log-level",
	"max-concurrent-streams",
	"max-request-bytes",
	"max-snapshots",
	"max-txn-ops",
	"max-wals",
	"metrics",
	"warning-apply-duration",
	"warning-unary-request-duration",
	"watch-progress-notify-interval",
}

// etcd's names for the fields of Settings.
const (
	FlagHeartbeat     = "heartbeat-interval"
	FlagElection      = "election-timeout"
	FlagQuota         = "quota-backend-bytes"
	FlagSnapshotCount = "snapshot-count"
)

// ownFields are flags that have a field of their own in Settings.
var ownFields = []string{FlagHeartbeat, FlagElection, FlagQuota, FlagSnapshotCount}

// CheckExtra returns what is wrong with extra arguments: one is not --name=value, is not in
// ExtraFlags, or is there twice.
func CheckExtra(extra []string) error {
	seen := map[string]bool{}
	for _, arg := range extra {
		name, value, ok := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		switch {
		case !ok || value == "" || !strings.HasPrefix(arg, "--") || strings.ContainsAny(arg, " \t\n\x00"):
			return fmt.Errorf("extra argument %q: expected --name=value, without spaces", arg)
		case slices.Contains(ownFields, name):
			return fmt.Errorf("extra argument %q: --%s has a setting of its own; use that", arg, name)
		case !slices.Contains(ExtraFlags, name):
			return fmt.Errorf("extra argument %q: --%s cannot be set; these can: %s", arg, name,
				strings.Join(ExtraFlags, ", "))
		case seen[name]:
			return fmt.Errorf("extra argument %q: --%s is there twice", arg, name)
		}
		seen[name] = true
	}
	return nil
}

func cutArg(arg string) (name, value string) {
	name, value, _ = strings.Cut(strings.TrimPrefix(arg, "--"), "=")
	return name, value
}

// Flags returns what is set, by etcd's names.
func (s Settings) Flags() map[string]string {
	out := map[string]string{}
	for name, n := range map[string]int64{FlagHeartbeat: int64(s.HeartbeatMillis), FlagQuota: s.QuotaBytes,
		FlagElection: int64(s.ElectionMillis), FlagSnapshotCount: int64(s.SnapshotCount)} {
		if n != 0 {
			out[name] = strconv.FormatInt(n, 10)
		}
	}
	for _, arg := range s.Extra {
		name, value := cutArg(arg)
		out[name] = value
	}
	return out
}

// SettingsOf reads the settings out of the arguments that an agent gave an etcd.
func SettingsOf(args []string) (s Settings) {
	for _, arg := range args {
		name, value := cutArg(arg)
		switch n, _ := strconv.ParseInt(value, 10, 64); {
		case name == FlagHeartbeat:
			s.HeartbeatMillis = int(n)
		case name == FlagElection:
			s.ElectionMillis = int(n)
		case name == FlagQuota:
			s.QuotaBytes = n
		case name == FlagSnapshotCount:
			s.SnapshotCount = int(n)
		case slices.Contains(ExtraFlags, name):
			s.Extra = append(s.Extra, arg)
		}
	}
	return s
}

// Equal reports whether both ask for the same.
func (s Settings) Equal(o Settings) bool {
	return s.HeartbeatMillis == o.HeartbeatMillis && s.ElectionMillis == o.ElectionMillis &&
		s.QuotaBytes == o.QuotaBytes &&
		s.SnapshotCount == o.SnapshotCount && slices.Equal(sorted(s.Extra), sorted(o.Extra))
}

// over returns s, with the values of stored where s has none.
func (s Settings) over(stored Settings) Settings {
	extra := s.Extra
	if extra == nil {
		extra = stored.Extra
	}
	return Settings{HeartbeatMillis: cmp.Or(s.HeartbeatMillis, stored.HeartbeatMillis),
		ElectionMillis: cmp.Or(s.ElectionMillis, stored.ElectionMillis),
		QuotaBytes:     cmp.Or(s.QuotaBytes, stored.QuotaBytes), SnapshotCount: cmp.Or(s.SnapshotCount,
			stored.SnapshotCount), Extra: slices.Clone(extra)}
}

func sorted(in []string) []string {
	out := slices.Clone(in)
	slices.Sort(out)
	return out
}
