package wire

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SettingProblem says why members must not get a setting. Its words name no field and no flag of
// ours, because an EtcdCluster and the command line call a setting differently.
type SettingProblem struct {
	// Flag is etcd's name for the setting.
	Flag string
	// Value is the setting as people write it, and Why a clause that can follow "but".
	Value, Why string
	Want       string
}

// Found says what is wrong with a setting that the reader knows by name.
func (p *SettingProblem) Found(name string) string { return name + " is " + p.Value + ", but " + p.Why }

// largestRequest is etcd's default, for which Kubernetes has chosen the limits of its objects.
const largestRequest = 3 << 19

// Quota is the quota in bytes, with etcd's default.
func (s Settings) Quota() int64 { return cmp.Or(s.QuotaBytes, DefaultQuota) }

// Fits reports whether a database takes another write under a quota. etcd counts its free pages
// too (3.7.3, server/storage/quota.go, Available).
func Fits(dbSize, quota int64) bool { return dbSize+largestRequest < quota }

// Impossible finds a setting with which etcd would not start, or would shut out the apiserver.
// A value that is in force passes: to refuse it would mend nothing, and hold up every other change.
// dbSize is that of the largest database, 0 if unknown.
func (s Settings) Impossible(inForce Settings, dbSize int64) *SettingProblem {
	if p := cmp.Or(s.badTiming(inForce), s.badQuota(inForce, dbSize)); p != nil {
		return p
	}
	for _, p := range s.Harmful() {
		if p.Value != inForce.Flags()[p.Flag] {
			return &p
		}
	}
	return nil
}

func (s Settings) badTiming(inForce Settings) *SettingProblem {
	heart, elect, ok := s.Timing()
	if h, e, _ := inForce.Timing(); ok || h == heart && e == elect {
		return nil
	}
	return &SettingProblem{FlagElection, strconv.Itoa(elect), fmt.Sprintf("a heartbeat comes every %d ms", heart),
		"an election timeout of at least five heartbeats, and at most 50000 ms"}
}

// badQuota asks a lower quota to leave room for what is written until the next compaction. A higher
// one only has to help.
func (s Settings) badQuota(inForce Settings, dbSize int64) *SettingProblem {
	const mi = 1 << 20
	quota, least := s.Quota(), dbSize+max(dbSize/10, 16*mi)
	if quota == inForce.Quota() || quota >= least || quota > inForce.Quota() && Fits(dbSize, quota) {
		return nil
	}
	return &SettingProblem{FlagQuota, Quantity(quota),
		fmt.Sprintf("the database has %d MiB, and at its quota etcd refuses every write", (dbSize+mi-1)/mi),
		fmt.Sprintf("at least %dMi, or a database that was compacted and defragmented first", (least+mi-1)/mi)}
}

// Quantity writes a number of bytes exactly, as both an EtcdCluster and a flag take it.
func Quantity(bytes int64) string {
	switch {
	case bytes%(1<<30) == 0:
		return fmt.Sprint(bytes>>30, "Gi")
	case bytes%(1<<20) == 0:
		return fmt.Sprint(bytes>>20, "Mi")
	}
	return fmt.Sprint(bytes)
}

// bounds are what the apiserver needs of extra arguments. The places are in etcd 3.7.3, under server.
var bounds = map[string]struct {
	ok        func(value string) bool
	why, want string
}{
	// etcdserver/v3_server.go, processInternalRaftRequestOnce
	"max-request-bytes": {number(func(n int64) bool { return n >= largestRequest && n <= math.MaxInt32 }),
		"the apiserver writes objects of up to 1.5 MiB", "a number from 1572864 to 2147483647"},
	// etcdserver/api/v3rpc/key.go, checkTxnRequest: 0 does not mean "no limit"
	"max-txn-ops": {number(func(n int64) bool { return n > 0 }),
		"every write of the apiserver is a transaction", "a number above 0, such as etcd's own 128"},
	// embed/serve.go. It is a limit of HTTP/2, and 0 leaves it to the library.
	"max-concurrent-streams": {number(func(n int64) bool { return n == 0 || n >= 100 && n <= math.MaxUint32 }),
		"the apiserver's watches keep their streams, and its writes would wait behind them",
		"a number from 100 to 4294967295"},
	// embed/etcd.go, and keepaliveTime in k8s.io/apiserver 0.37.2, pkg/storage/storagebackend/factory
	"grpc-keepalive-min-time": {duration(func(d time.Duration) bool { return d <= 30*time.Second }),
		"the apiserver pings every 30 s, and etcd would hang up on it", "a duration of at most 30s"},
	"grpc-keepalive-timeout": {duration(func(d time.Duration) bool { return d <= 0 || d >= time.Second }),
		"etcd would hang up on an apiserver that is busy for a moment", "a duration of at least 1s"},
	// storage/mvcc/kvstore_compaction.go: no batch is ever the last one
	"compaction-batch-limit": {number(func(n int64) bool { return n >= 0 }),
		"no member could finish the apiserver's next compaction", "a number above 0, such as etcd's own 1000"},
}

func number(ok func(int64) bool) func(string) bool {
	return func(value string) bool {
		n, err := strconv.ParseInt(value, 0, 64)
		return err == nil && ok(n)
	}
}

func duration(ok func(time.Duration) bool) func(string) bool {
	return func(value string) bool {
		d, err := time.ParseDuration(value)
		return err == nil && ok(d)
	}
}

// Harmful lists the extra arguments that shut out the apiserver, whatever the database holds.
func (s Settings) Harmful() (out []SettingProblem) {
	for _, arg := range s.Extra {
		name, value := cutArg(arg)
		if b, bound := bounds[strings.TrimPrefix(name, experimental)]; bound && !b.ok(value) {
			out = append(out, SettingProblem{name, value, b.why, b.want})
		}
	}
	return out
}

const experimental = "experimental-"

// since36 are the ExtraFlags that etcd 3.5 lacks (3.5.35, server/etcdmain/config.go).
var since36 = []string{"compact-hash-check-time", "compaction-batch-limit", "compaction-sleep-interval",
	"corrupt-check-time", "log-format", "warning-apply-duration", "warning-unary-request-duration",
	"watch-progress-notify-interval"}

// NotTakenBy finds an extra argument with which an etcd of a minor version ("3.7") does not start.
// Only 3.6 knows both names of the flags that it renamed (3.6.16, server/embed/config.go, Validate).
func (s Settings) NotTakenBy(minor string) *SettingProblem {
	for _, arg := range s.Extra {
		name, value := cutArg(arg)
		other, old := strings.CutPrefix(name, experimental)
		if !old {
			other = experimental + name
		}
		renamed, unknown := slices.Contains(ExtraFlags, other), "etcd "+minor+" does not know this flag"
		switch lacks := minor == "3.5" && slices.Contains(since36, name); {
		case renamed && (lacks || minor == "3.7" && old):
			return &SettingProblem{name, value, unknown, "--" + other + " in its place"}
		case lacks:
			return &SettingProblem{name, value, unknown, "settings without it"}
		case s.Flags()[other] != "":
			return &SettingProblem{name, value, "--" + other + " is another name for it", "only one of the two"}
		}
	}
	return nil
}
