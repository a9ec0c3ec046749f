package refusals

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the reference pages anew")

const intro = `# Refusals and other names

<!-- Made from pkg/refusals by make generate. -->

A refusal says why something was not done. Nothing was changed. Its message begins with its name:

    NodeSilent on cp-3: The agent of a node that takes part does not answer. Found: … Needed: …

If the message begins with ` + "`waiting:`" + `, it passes by itself. ` +
	"`bootstrap explain NodeSilent`" + ` prints what this page
says. [The operator](operator.md) has the conditions and phases of an EtcdCluster.
`

// table is a group as a page shows it; links begin in docs/reference.
func table(g Group) string {
	var b strings.Builder
	b.WriteString("\n" + g.About + "\n\n| name | what it means | what to do |\n|---|---|---|\n")
	for _, e := range g.Entries {
		b.WriteString("| `" + e.Name + "` | " + e.Meaning + " | " + e.Do)
		if file, ok := strings.CutPrefix(e.Page, "reference/"); ok && file != "operator.md" {
			b.WriteString(" [More](" + file + ")")
		} else if !ok && e.Page != "" {
			b.WriteString(" [More](../" + e.Page + ")")
		}
		b.WriteString(" |\n")
	}
	if text := b.String(); strings.Count(text, " |  |\n") == len(g.Entries) { // nobody has to do anything
		return strings.NewReplacer(" |  |\n", " |\n", " | what to do |", " |", "|---|---|---|",
			"|---|---|").Replace(text)
	}
	return b.String()
}

// TestPages holds docs/reference/refusals.md, the tables in operator.md and the lists in the CRD
// against the declarations.
func TestPages(t *testing.T) {
	page := intro
	for _, g := range append(append([]Group{}, Groups...), steps, situations, statusConditions, metrics) {
		page += "\n## " + g.Title + "\n" + table(g)
	}
	write(t, "../../docs/reference/refusals.md", func(string) string { return page })
	write(t, "../../docs/reference/operator.md", func(old string) string {
		for name, g := range map[string]Group{"conditions": conditions, "states": states} {
			block := regexp.MustCompile(`(?s)(<!-- made from pkg/refusals: ` + name + ` -->\n).*?(\n<!-- end -->)`)
			if !block.MatchString(old) {
				t.Errorf("operator.md has no place for %s", name)
			}
			old = block.ReplaceAllLiteralString(old, "<!-- made from pkg/refusals: "+name+" -->\n"+table(g)+
				"\n<!-- end -->")
		}
		return old
	})
	write(t, "../api/v1alpha1/status.go", func(old string) string {
		phases := slices.IndexFunc(states.Entries, func(e Entry) bool { return e.Name == "Refused" }) + 1
		for head, entries := range map[string][]Entry{"The phases are:": states.Entries[:phases],
			"The types are:": conditions.Entries, "The other reasons are:": states.Entries[phases:]} {
			list := regexp.MustCompile(head + `\n(\t//   .*\n)*`)
			if !list.MatchString(old) {
				t.Errorf("status.go has no place for %q", head)
			}
			old = list.ReplaceAllLiteralString(old, head+"\n"+comment(entries))
		}
		return old
	})
}

// comment is a list in the text of a field, which `kubectl explain` shows.
func comment(entries []Entry) (out string) {
	for _, e := range entries {
		line := "\t//   - " + e.Name + ":"
		for _, word := range strings.Fields(e.Meaning) {
			if len(line)+len(word) > 76 {
				out, line = out+line+"\n", "\t//    "
			}
			line += " " + word
		}
		out += line + "\n"
	}
	return out
}

func write(t *testing.T, path string, change func(old string) string) {
	old, err := os.ReadFile(path)
	if err != nil && !*rewrite {
		t.Fatal(err)
	}
	want := change(string(old))
	switch {
	case want == string(old):
	case *rewrite:
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is out of date: run make generate", path)
	}
}
