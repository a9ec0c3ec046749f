package support

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

func (c *collection) manifests() {
	if _, err := os.Stat(c.o.Manifests); err != nil {
		return // no kubelet's node
	}
	for _, p := range c.newest(c.o.Manifests, ".yaml", ".yml") {
		if n := filepath.Base(p); strings.Contains(n, "etcd") || strings.Contains(n, "apiserver") {
			if pod, err := readManifest(p); err != nil {
				c.problem("%s: left out: %v", p, err)
			} else {
				c.add("manifests/"+n, pod)
			}
		}
	}
}

func readManifest(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return RedactManifest(f)
}

// RedactManifest returns a pod without its secrets and comments. It goes by the structure, because a
// variable's name and its value are on two lines, and no name says that a value is harmless.
func RedactManifest(r io.Reader) ([]byte, error) {
	var pod yaml.Node                                                    // a node, so that aliases are not unfolded
	if yaml.NewDecoder(io.LimitReader(r, maxFile)).Decode(&pod) != nil { // its error may quote a secret
		return nil, errors.New("it is not valid YAML, so its secrets cannot be told from the rest")
	}
	hideValues(&pod)
	return yaml.Marshal(&pod)
}

var secretFlag = regexp.MustCompile(`(?i)^--[\w-]{0,100}(?:` + secretNames + `)$`)

// hideValues replaces the values of variables, of probes' headers and of flags that name a secret.
func hideValues(part *yaml.Node) {
	part.HeadComment, part.LineComment, part.FootComment = "", "", ""
	for i, v := range part.Content {
		word, last := meant(v).Value, i+1 == len(part.Content)
		switch flag, _, joined := strings.Cut(word, "="); {
		case secretFlag.MatchString(flag) && joined:
			hide(v, flag+"=")
		case !last && (secretFlag.MatchString(flag) || part.Kind == yaml.MappingNode && i%2 == 0 && word == "value"):
			hide(part.Content[i+1], "")
		}
		hideValues(v)
	}
}

func meant(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

func hide(n *yaml.Node, kept string) {
	n = meant(n)
	*n = yaml.Node{Kind: yaml.ScalarNode, Anchor: n.Anchor, Value: kept + "<secret>"}
}
