package pivot

import (
	"fmt"
	"strconv"
	"strings"
)

// The compact form of a State in stories, one fact a line:
//
//	want cp-1 cp-2 cp-3 [forget=ID] [leave=NODE] [lost=NODE[:WHY]] [version=V]      or: want seed cp-1, want nothing
//	grant held | free | unknown | by NAME
//	cp-1 answers [behind] [spec=no] [cluster=ID] member=CLASS/PROC[:ID][,FLAG…] seed=… [proxy=routed]
//	cp-2 silent [WHY…]
//	epoch N (not written: unknown)
//	unfit cp-1 WORDS…
//	rollunfit cp-1 WORDS…
//	cluster version 3.7 [downgrade=3.6]
//	preflight ID… | preflight problem WORDS…
//	disk cp-1 FREE MiB (not written: unknown)
//	db SIZE MiB (not written: unknown)
//	list unknown [leader=ID, as its peers say]
//	cluster founded (not written: founded where the list is known)
//	unstarted voter ID URL never started
//	member ID voter|learner on cp-1/seed | on URL [FLAG…] [leader]
//	tombstone ID intended|partial|final
//	proof ID… | proof differ WORDS…
//
// A slot that is not written is absent/down. Flags of a slot: peerdown, parked,
// late-restarted, args=VALUE, assigned=ID, why=WORD, kept, ended=WORD, gone, learner, failing,
// can-roll-back, on-trial, cramped, harms=WORD,
// version=V, storage=V, outdated=WORD, rollfailed=WORD. Flags of a member:
// serves, notserving (neither: unknown), atindex, behind=N, unstarted, late, settled, unsettled,
// clients, noclients, moved=WORD.

func parseState(text string) (State, error) {
	s := State{ListKnown: true}
	for _, line := range strings.Split(text, "\n") {
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		if err := parseFact(&s, f); err != nil {
			return s, fmt.Errorf("%q: %w", line, err)
		}
	}
	if !strings.Contains(text, "cluster founded") && !strings.Contains(text, "cluster new") {
		s.Founded = s.ListKnown
	}
	s.Normalize()
	return s, nil
}

func parseFact(s *State, f []string) error {
	if len(f) < 2 {
		return fmt.Errorf("a fact has two words or more")
	}
	switch f[0] {
	case "want":
		return parseWant(s, f[1:])
	case "grant":
		switch f[1] {
		case "held":
			s.Grant.Held = Yes
		case "free":
			s.Grant.Held = No
		case "by":
			s.Grant = Grant{Held: No, By: strings.Join(f[2:], " ")}
		}
	case "list":
		s.ListKnown = false
		if len(f) > 2 {
			id, err := parseID(strings.TrimPrefix(f[2], "leader="))
			s.Leader = id
			return err
		}
	case "cluster":
		if f[1] == "version" && len(f) > 2 {
			s.ClusterVersion = f[2]
			if len(f) > 3 {
				s.Downgrade = strings.TrimPrefix(f[3], "downgrade=")
			}
			return nil
		}
		s.Founded = f[1] == "founded"
	case "preflight":
		if f[1] == "problem" {
			s.Preflight.Problems = append(s.Preflight.Problems, strings.Join(f[2:], " "))
			return nil
		}
		for _, w := range f[1:] {
			id, err := parseID(w)
			if err != nil {
				return err
			}
			s.Preflight.Members = append(s.Preflight.Members, id)
		}
	case "unstarted":
		s.Unstarted = append(s.Unstarted, strings.Join(f[1:], " "))
	case "unfit", "rollunfit":
		n := s.Node(f[1])
		if n == nil {
			return fmt.Errorf("%s comes after its node", f[0])
		}
		if words := strings.Join(f[2:], " "); f[0] == "unfit" {
			n.Unfit = words
		} else {
			n.RollUnfit = words
		}
	case "cakey":
		s.Node(f[1]).CAKey = CAKey(f[2])
	case "epoch":
		n, err := strconv.ParseUint(f[1], 10, 64)
		s.Epoch = n
		return err
	case "db":
		n, err := parseMiB(f[1])
		s.DBSize = n
		return err
	case "disk":
		n, err := s.Node(f[1]), error(nil)
		if n == nil || len(f) < 3 {
			return fmt.Errorf("disk comes after its node, and says how much is free")
		}
		n.Disk.Known = true
		n.Disk.Free, err = parseMiB(f[2])
		return err
	case "member":
		return parseMember(s, f[1:])
	case "tombstone":
		id, err := parseID(f[1])
		s.Tombstones = append(s.Tombstones, Tombstone{ID: id, Final: len(f) > 2 && f[2] == "final",
			Partial: len(f) > 2 && f[2] == "partial"})
		return err
	case "proof":
		if f[1] == "differ" {
			s.Proof.Differ = strings.Join(f[2:], " ")
			return nil
		}
		for _, w := range f[1:] {
			id, err := parseID(w)
			if err != nil {
				return err
			}
			s.Proof.Members = append(s.Proof.Members, id)
		}
	default:
		return parseNode(s, f)
	}
	return nil
}

func parseMiB(w string) (int64, error) {
	n, err := strconv.ParseInt(w, 10, 64)
	return n << 20, err
}

func parseID(w string) (MemberID, error) {
	n, err := strconv.ParseUint(w, 16, 64)
	return MemberID(n), err
}

func parseWant(s *State, f []string) error {
	s.Want.Target = TargetMembers
	switch f[0] {
	case "nothing":
		s.Want.Target = TargetUnknown
		return nil
	case "seed":
		s.Want.Target, f = TargetSeed, f[1:]
	}
	for _, w := range f {
		if rest, ok := strings.CutPrefix(w, "forget="); ok {
			id, err := parseID(rest)
			if err != nil {
				return err
			}
			s.Want.Forget = append(s.Want.Forget, id)
			continue
		}
		if key, val, ok := strings.Cut(w, "="); ok {
			switch key {
			case "leave":
				s.Want.Leave = append(s.Want.Leave, val)
			case "lost":
				name, why, _ := strings.Cut(val, ":")
				s.Want.Lost = append(s.Want.Lost, LostNode{name, why})
			case "version":
				s.Want.Version = val
			default:
				return fmt.Errorf("unknown word %q", w)
			}
			continue
		}
		s.Want.Nodes = append(s.Want.Nodes, w)
	}
	return nil
}

func parseNode(s *State, f []string) error {
	n := Node{Name: f[0]}
	switch f[1] {
	case "silent":
		n.Agent, n.Why = Silent, strings.Join(f[2:], " ")
		s.Nodes = append(s.Nodes, n)
		return nil
	case "answers":
	default:
		return fmt.Errorf("a node answers or is silent")
	}
	n.Agent, n.SpecCurrent, n.Proxy = Answers, Yes, Proxy{Routed: No}
	if len(f) > 2 && f[2] == "behind" {
		n.Behind, n.SpecCurrent = true, No
		f = append(f[:2:2], f[3:]...)
	}
	n.Member, n.Seed = Slot{Class: Absent, Proc: Down, PeerUp: No}, Slot{Class: Absent, Proc: Down, PeerUp: No}
	for _, w := range f[2:] {
		key, val, _ := strings.Cut(w, "=")
		var err error
		switch key {
		case "spec":
			n.SpecCurrent = tri(val != "no")
		case "cluster":
			n.Cluster = val
		case "member":
			err = parseSlot(&n.Member, val)
		case "seed":
			err = parseSlot(&n.Seed, val)
		case "proxy":
			n.Proxy = Proxy{Routed: tri(val == "routed")}
		default:
			err = fmt.Errorf("unknown word %q", w)
		}
		if err != nil {
			return err
		}
	}
	s.Nodes = append(s.Nodes, n)
	return nil
}

// enum finds a value by the word its String gives.
func enum[T interface {
	~uint8
	fmt.Stringer
}](word string, last T) (T, error) {
	for v := T(0); v <= last; v++ {
		if v.String() == word {
			return v, nil
		}
	}
	return 0, fmt.Errorf("unknown word %q", word)
}

func parseSlot(sl *Slot, text string) (err error) {
	words := strings.Split(text, ",")
	head, id, _ := strings.Cut(words[0], ":")
	class, proc, _ := strings.Cut(head, "/")
	if sl.Class, err = enum(class, Running); err != nil {
		return err
	}
	if proc == "" {
		proc = "down"
	}
	if sl.Proc, err = enum(proc, Serving); err != nil {
		return err
	}
	if id != "" {
		if sl.ID, err = parseID(id); err != nil {
			return err
		}
	}
	if sl.Class == Running {
		sl.PeerUp, sl.Args, sl.Assigned = Yes, JoinerArgs, sl.ID
	}
	for _, w := range words[1:] {
		key, val, _ := strings.Cut(w, "=")
		switch key {
		case "peerdown":
			sl.PeerUp = No
		case "parked":
			sl.Parked = true
		case "late-restarted":
			sl.LateRestarted = true
		case "args":
			sl.Args = strings.ReplaceAll(val, "~", "=")
		case "assigned":
			sl.Assigned, err = parseID(val)
		case "why":
			sl.Reason = val
		case "kept":
			sl.Kept = true
		case "ended":
			sl.Ended = val
		case "gone":
			sl.Gone = true
		case "learner":
			sl.Learner = true
		case "failing":
			sl.Failing = true
		case "can-roll-back":
			sl.CanRollBack = true
		case "version":
			sl.Version = val
		case "storage":
			sl.Storage = val
		case "outdated":
			sl.Outdated = strings.ReplaceAll(val, "~", " ")
		case "on-trial":
			sl.OnTrial = true
		case "cramped":
			sl.Cramped = true
		case "harms":
			sl.Harms = strings.ReplaceAll(val, "~", " ")
		case "rollfailed":
			sl.RollFailed = strings.ReplaceAll(val, "~", " ")
		default:
			err = fmt.Errorf("unknown word %q", w)
		}
	}
	return err
}

func parseMember(s *State, f []string) (err error) {
	m := Member{Started: Yes}
	if m.ID, err = parseID(f[0]); err != nil {
		return err
	}
	if m.Role, err = enum(f[1], Voter); err != nil {
		return err
	}
	for i := 2; i < len(f); i++ {
		key, val, _ := strings.Cut(f[i], "=")
		switch key {
		case "on":
			i++
			if strings.HasPrefix(f[i], "https://") {
				m.URL = f[i]
				break
			}
			node, slot, _ := strings.Cut(f[i], "/")
			m.Node, m.Slot = node, SlotName(slot)
		case "serves":
			m.Serves = Yes
		case "notserving":
			m.Serves = No
		case "atindex":
			m.AtIndex = Yes
		case "behind":
			m.AtIndex = No
			m.Lag, err = strconv.ParseUint(val, 10, 64)
		case "unstarted":
			m.Started = No
		case "late":
			m.Late = Yes
		case "settled", "unsettled":
			m.Settled = tri(key == "settled")
		case "clients", "noclients":
			m.Clients = tri(key == "clients")
		case "moved":
			m.Moved = strings.ReplaceAll(val, "~", " ")
		case "leader":
			s.Leader = m.ID
		default:
			err = fmt.Errorf("unknown word %q", f[i])
		}
	}
	s.Members = append(s.Members, m)
	return err
}
