package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// explained is a name in the output of `explain -o json`.
type explained struct {
	refusals.Entry
	About string `json:"about"`
}

func (a *app) explainCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "explain [NAME]",
		Short: "Explain a refusal, a condition's reason, a step or a metric",
		Long: `explain says what a name in a message means, what to do, and which page says more.
Without a name it lists all. It needs neither a node nor a network.`,
		Example: "  bootstrap explain NodeSilent\n  bootstrap explain -o json | jq -r '.[].name'",
		Args:    cobra.MaximumNArgs(1),
		ValidArgsFunction: func(_ *cobra.Command, have []string, _ string) (names []string,
			_ cobra.ShellCompDirective) {
			for _, e := range declared() {
				if len(have) == 0 {
					names = append(names, e.Name+"\t"+e.Meaning)
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: a.bareVerb(func(_ context.Context, args []string) error {
			all := declared()
			if len(args) > 0 {
				var err error
				if all, err = lookUp(all, args[0]); err != nil {
					return err
				}
			}
			switch {
			case out == "json":
				return report.JSON(a.stdout, all)
			case len(args) == 0:
				a.listNames(all)
			default:
				a.explain(all)
			}
			return nil
		}),
	}
	outputFlag(cmd, &out)
	return cmd
}

func declared() (all []explained) {
	for _, g := range slices.Concat(refusals.Groups, refusals.Others) {
		for _, e := range g.Entries {
			all = append(all, explained{e, g.Title})
		}
	}
	return all
}

// lookUp finds the declarations of a name; a phase may be called as a refusal is.
func lookUp(all []explained, name string) (found []explained, _ error) {
	known := map[string]string{}
	var lower []string
	for _, e := range all {
		if strings.EqualFold(e.Name, name) {
			found = append(found, e)
		}
		known[strings.ToLower(e.Name)] = e.Name
		lower = append(lower, strings.ToLower(e.Name))
	}
	if likely := closest(name, lower); len(found) == 0 && likely != "" {
		return nil, config.Usagef("unknown name %q; did you mean %q?", name, known[likely])
	}
	if len(found) == 0 {
		return nil, config.Usagef("unknown name %q; `bootstrap explain` lists all", name)
	}
	return found, nil
}

func (a *app) explain(found []explained) {
	for i, e := range found {
		if i > 0 {
			a.printf("\n")
		}
		a.printf("%s (%s)\n\n%s\n", e.Name, e.About, report.Wrap(e.Meaning, 2))
		if e.Do != "" {
			a.printf("\n%s\n", report.Wrap(e.Do, 2))
		}
		if e.Page != "" {
			a.printf("\n  More: docs/%s\n", e.Page)
		}
	}
}

func (a *app) listNames(all []explained) {
	w := tabwriter.NewWriter(a.stdout, 0, 0, 2, ' ', 0)
	for i, e := range all {
		if i == 0 || e.About != all[i-1].About {
			fmt.Fprintf(w, "\n%s:\n", e.About) // a line without tabs ends a column
		}
		fmt.Fprintf(w, "  %s\t%s\n", e.Name, e.Meaning)
	}
	_ = w.Flush()
}

// whereToRead ends a refusal in a terminal with the command that explains it.
func (a *app) whereToRead(cmd *cobra.Command, err error) {
	name, out := refusalName(err), cmd.Flag("output")
	f, ok := a.stderr.To.(*os.File)
	if refusals.Find(name) == nil || out != nil && out.Value.String() != "" || !ok || !term.IsTerminal(int(f.Fd())) {
		return
	}
	_, _ = f.WriteString("run `bootstrap explain " + name + "` for what it means and what to do\n")
}

// refusalName is the first name with which err refuses.
func refusalName(err error) string {
	var r *wire.Refusal
	var d *driver.RefusedError
	switch {
	case errors.As(err, &r):
		return r.Name
	case errors.As(err, &d) && len(d.Refusals) > 0:
		return d.Refusals[0].Name
	}
	return ""
}
