package operator

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// longestMessage is within what the API takes for the note of an Event, 1024 bytes.
const longestMessage = 1000

// clip makes a text fit for a status or an Event.
func clip(s string) string {
	if s = text.Plain(inObjectWords(s)); len(s) > longestMessage {
		s = strings.ToValidUTF8(s[:longestMessage], "") + " …"
	}
	return s
}

// onANode is needed where the object has no field for what helps.
const onANode = "a command on a node. `bootstrap status` there says which"

// needs are the ways out of refusals whose own words are those of the command line.
var needs = map[string]string{
	"MemberNotNamed":     "a Node of this name that matches, or " + onANode,
	"LostDirectory":      "its disk. If the data is gone for good, " + onANode,
	ReasonForeignArchive: "a spec.backup.url that no other cluster has used",
}

var (
	refusalHead = regexp.MustCompile(`(?:^|; |: )([A-Z][a-z]+[A-Z][A-Za-z]+)(?: on \S+)?: `)
	flagName    = regexp.MustCompile("(?:^|[ (`])--([a-z][a-z-]*)(=?)")
)

// inObjectWords rewrites what each refusal in a text needs, if that names a flag of bootstrap. It works on text,
// because the refusals of agents arrive inside of errors.
func inObjectWords(s string) string {
	heads, end := refusalHead.FindAllStringSubmatchIndex(s, -1), len(s)
	for _, at := range slices.Backward(heads) {
		if found, want, ok := strings.Cut(s[at[0]:end], " Needed: "); ok && namesFlag(want) {
			s = s[:at[0]] + found + " Needed: " + cmp.Or(needs[s[at[2]:at[3]]], onANode) + s[end:]
		}
		end = at[0]
	}
	return s
}

// namesFlag leaves out the flags of etcd, which spec.settings.extraArgs has, and of kubectl, which have a value.
func namesFlag(s string) bool {
	return slices.ContainsFunc(flagName.FindAllStringSubmatch(s, -1), func(m []string) bool {
		return m[2] == "" && m[1] != "max-learners" && !slices.Contains(wire.ExtraFlags, m[1])
	})
}
