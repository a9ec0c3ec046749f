package report

import (
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// AskedWith adds flags to the commands that the status tells, so that they ask the same agents.
func (r *Status) AskedWith(flags []string) {
	for i, a := range r.Advice {
		r.Advice[i] = a.With(flags)
	}
}

// NextText is the end of the status: what a person does now.
func (r *Status) NextText() string {
	head, all := "next: somebody has to act", r.Advice
	switch first := all[0]; {
	case first.Need == advice.Wait:
		head = "next: wait"
	case r.Health == Well:
		head, all = "next: nothing; "+first.Text, all[1:]
	case first.Need == advice.Nothing:
		head, all = "next: nothing; "+first.Text+". But this needs a look:", all[1:]
	}
	var parts []string
	for i, a := range all {
		part := Wrap(a.Situation+": "+OneLine(a.Text), 2) + "\n" + waysText(a.Ways, 2)
		if page := a.Page(); page != "" && a.Need == advice.Act && (i == len(all)-1 || all[i+1].Page() != page) {
			part += "  More is in docs/" + page + ".\n"
		}
		parts = append(parts, part)
	}
	return Wrap(head, 0) + "\n" + strings.Join(parts, "\n")
}

// Waiting is what `status --wait` says on the way. about changes only when the situation does.
func (r *Status) Waiting() (about, words string) {
	for _, a := range r.Advice {
		about += a.Situation + " " + a.Node + ";"
	}
	if a := r.Advice[0]; a.Need == advice.Wait {
		return about, Wrap("waiting: "+OneLine(a.Text), 0) + "\n"
	}
	return about, "waiting, but this may not end by itself:\n" + r.NextText()
}

// waysText gives each command a line of its own, however long, so that it can be pasted.
func waysText(ways []advice.Way, indent int) (s string) {
	for _, w := range ways {
		s += Wrap(OneLine(w.Text), indent) + "\n"
		for _, c := range w.Commands {
			s += strings.Repeat(" ", indent+2) + text.Plain(c) + "\n"
		}
	}
	return s
}
