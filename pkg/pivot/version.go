package pivot

import (
	"fmt"
	"strconv"
	"strings"
)

// etcdVersion is "3.7.3" in numbers.
type etcdVersion struct{ major, minor, patch int }

func (v etcdVersion) short() string { return fmt.Sprintf("%d.%d", v.major, v.minor) }

// parseVersion reads "3.7.3", "v3.7.3" and "3.7"; ok is false for anything else.
func parseVersion(text string) (v etcdVersion, ok bool) {
	f := strings.SplitN(strings.TrimPrefix(text, "v"), ".", 3)
	if len(f) < 2 {
		return v, false
	}
	for i, to := range []*int{&v.major, &v.minor, &v.patch} {
		if i >= len(f) {
			break
		}
		word, _, _ := strings.Cut(f[i], "-") // 3.7.0-rc.1
		n, err := strconv.Atoi(word)
		if err != nil {
			return v, false
		}
		*to = n
	}
	return v, true
}

// leastOf35 is the first 3.5 whose members can go to 3.6: earlier ones can bring
// removed members back, or count voters as learners (etcd#19557, #20967). etcd's guide
// names 3.5.32, whose etcdutl also looks for v2 requests in the log. The agent does that itself.
const leastOf35 = 26

// leastOf36 is the first 3.6 whose members can go to 3.7 one by one (etcd's documentation of
// v3.7, upgrades/upgrade_3_7, "Upgrade requirements").
const leastOf36 = 11

// VersionProblem says why members that run the given versions, in a cluster of
// the given minor, cannot be brought to want; nil where they can, or where it is
// not known what they run. etcd's members of two neighbouring minors can form one
// cluster, others cannot (etcd server/etcdserver/api/membership/downgrade.go).
func VersionProblem(want, cluster string, running []string) *Refusal {
	if want == "" {
		return nil
	}
	w, ok := parseVersion(want)
	if !ok {
		return &Refusal{Name: "VersionUnknown", Step: RollMember, Found: fmt.Sprintf("version %q", want),
			Want: "a version as 3.7.3"}
	}
	if w.major == 3 && w.minor == 5 && w.patch < leastOf35 {
		return &Refusal{Name: "VersionUnsafe", Step: RollMember,
			Found: "etcd " + want + " can bring removed members back when it is upgraded",
			Want:  fmt.Sprintf("3.5.%d or later", leastOf35)}
	}
	versions := running
	if cluster != "" {
		versions = append([]string{cluster}, running...)
	}
	for _, text := range versions {
		v, ok := parseVersion(text)
		if !ok {
			continue
		}
		if w.major != v.major || w.minor > v.minor+1 || w.minor < v.minor-1 {
			return &Refusal{Name: "VersionSkip", Step: RollMember,
				Found: fmt.Sprintf("the cluster is at %s, and %s is more than one minor away", text, want),
				Want:  neighbours(v)}
		}
	}
	for _, text := range running {
		if r := tooEarly(text, w); r != nil {
			return r
		}
	}
	return nil
}

// tooEarly refuses a member whose patch release cannot be upgraded to the minor of want.
func tooEarly(running string, want etcdVersion) *Refusal {
	v, ok := parseVersion(running)
	var least int
	var why string
	switch v.short() {
	case "3.5":
		least, why = leastOf35, "whose records of members may be wrong"
	case "3.6":
		least, why = leastOf36, "which may not work beside members of 3.7"
	}
	if !ok || want.minor <= v.minor || v.patch >= least {
		return nil
	}
	return &Refusal{Name: "VersionUnsafe", Step: RollMember, Found: "a member runs etcd " + running + ", " + why,
		Want: fmt.Sprintf("%s.%d or later on every member", v.short(), least)}
}

func neighbours(v etcdVersion) string {
	return fmt.Sprintf("a version of %d.%d, %d.%d or %d.%d", v.major, v.minor-1, v.major, v.minor, v.major, v.minor+1)
}

// versionProblem is VersionProblem of the state.
func (s *State) versionProblem() *Refusal {
	var running []string
	for _, m := range s.Members {
		if sl := s.slotOf(&m); sl != nil && sl.Version != "" {
			running = append(running, sl.Version)
		}
	}
	return VersionProblem(s.Want.Version, s.ClusterVersion, running)
}

func (s *State) slotOf(m *Member) *Slot {
	if n := s.Node(m.Node); n != nil && n.Agent == Answers {
		return n.Slot(m.Slot)
	}
	return nil
}

// wantsMinor is the minor the spec asks for; empty where it asks for none.
func (s *State) wantsMinor() string {
	if w, ok := parseVersion(s.Want.Version); ok {
		return w.short()
	}
	return ""
}

// down: the spec asks for a minor below the cluster's.
func (s *State) down() bool {
	w, ok := parseVersion(s.Want.Version)
	c, known := parseVersion(s.ClusterVersion)
	return ok && known && w.minor < c.minor
}

// rises: the cluster's version is minor, no member holds it there, and etcd's leader is
// about to raise it (server/etcdserver/version/monitor.go). An etcd of that minor which
// is started meanwhile finds a version in its log that it does not know, and ends.
func (s *State) rises(minor string) bool {
	c, known := parseVersion(s.ClusterVersion)
	if !known || c.short() != minor || s.Downgrade != "" {
		return false
	}
	for _, m := range s.Members {
		sl := s.slotOf(&m)
		if sl == nil {
			return false // silent, and refused for that
		}
		if v, ok := parseVersion(sl.Version); !ok || v.minor <= c.minor {
			return false
		}
	}
	return true
}

// steers is what etcd itself must be told, or must have done, before members of
// another minor may start (etcd's downgrade: validate, enable, wait for the
// storage version, roll).
func (s *State) steers() Decision {
	minor := s.wantsMinor()
	switch {
	case minor == "":
		return Decision{}
	case s.down() && s.Downgrade != minor:
		return do(EnableDowngrade, fmt.Sprintf("the cluster is at %s, and the spec wants %s", s.ClusterVersion,
			s.Want.Version))
	case !s.down() && s.Downgrade != "" && s.Downgrade != minor:
		return do(CancelDowngrade, fmt.Sprintf("a downgrade to %s is enabled, and the spec wants %s", s.Downgrade,
			s.Want.Version))
	case s.rises(minor):
		return refuse(Refusal{Name: "ClusterVersionRises", Step: RollMember, Wait: true,
			Found: fmt.Sprintf("every member runs a later minor version than %s, and the cluster's version is still %s",
				minor, s.ClusterVersion),
			Want: "the new version, which the leader sets within seconds"})
	case !s.down():
		return Decision{}
	}
	var rs []Refusal
	for _, m := range s.Voters() {
		sl := s.slotOf(&m)
		if sl == nil {
			continue // silent, and refused for that
		}
		if v, ok := parseVersion(sl.Version); ok && v.short() == minor {
			continue
		}
		if v, ok := parseVersion(sl.Storage); !ok || v.short() != minor {
			rs = append(rs, Refusal{Name: "StorageVersion", Step: RollMember, Node: m.Node, Wait: true,
				Found: "its database is stored as " + orWord(sl.Storage, "an unknown version"),
				Want:  minor + ", into which etcd rewrites it by itself"})
		}
	}
	return Decision{Refusals: rs}
}
