package text

import "strings"

var wildcards = strings.NewReplacer(`\`, `\\`, `[`, `\[`, `*`, `\*`, `?`, `\?`)

// Literal is a path as part of a pattern of filepath.Glob. Without it nothing is found in a folder "etcd[1]".
func Literal(path string) string { return wildcards.Replace(path) }
