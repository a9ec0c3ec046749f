package main

import (
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// forOtherHosts are commands that messages tell for another host, where this one's folders mean nothing.
var forOtherHosts = []string{"bootstrap join", "bootstrap token create", "bootstrap pki bundle",
	"bootstrap pki requests"}

// askedWith are the flags that a told command needs to ask the same agents. What a variable or the config
// file says holds for it anyway.
func (a *app) askedWith() (words []string) {
	s := a.set
	for _, f := range [][2]string{{"config", s.Config}, {"state-dir", s.StateDir}, {"pki-dir", s.PKIDir},
		{"agents", strings.Join(s.Agents, ",")}, {"agent-port", strconv.Itoa(s.Ports.Agent)},
		{"identity", s.Identity}} {
		if s.Given(f[0]) == "--"+f[0] {
			words = append(words, "--"+f[0], text.Word(f[1]))
		}
	}
	return words
}

// told makes the commands in a message be about the same node as this command line. The planner and the agents,
// who write most messages, do not know how it was called.
func (a *app) told(message string) string { return text.Complete(message, a.lacks) }

// toldLine is a whole command for this host. The arguments are quoted already.
func (a *app) toldLine(args ...string) string {
	return "bootstrap " + strings.Join(slices.Concat(args, a.lacks(args)), " ")
}

// lacks are those of askedWith that a told command takes and does not have.
func (a *app) lacks(args []string) (words []string) {
	if a.called == nil || slices.Contains(args, "--state-dir") || slices.Contains(args, "--help") {
		return nil
	}
	cmd, _, err := a.called.Root().Find(args)
	if err != nil || !cmd.HasParent() || slices.Contains(forOtherHosts, cmd.CommandPath()) {
		return nil
	}
	for flag := range slices.Chunk(a.askedWith(), 2) {
		if cmd.Flag(flag[0][2:]) != nil && !slices.Contains(args, flag[0]) {
			words = append(words, flag...)
		}
	}
	// A command that reads an archive is about the one that was named.
	if url := a.called.Flag("url"); url != nil && url.Changed && cmd.Flag("url") != nil &&
		!slices.Contains(args, "--url") {
		words = append(words, "--url", text.Word(url.Value.String()))
	}
	return words
}
