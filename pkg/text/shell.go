package text

import (
	"fmt"
	"regexp"
	"strings"
)

// A word that begins with = is the path of a command to zsh.
var bare = regexp.MustCompile(`^[\w./:@%+,-][\w./:@%+,=-]*$`)

// Word is s as one word of a shell, so that a command which is printed can be pasted. It has nothing that Plain
// would change: such a name is written as $'…'.
func Word(s string) string {
	switch {
	case bare.MatchString(s):
		return s
	case Plain(s) == s:
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	out := []byte("$'")
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '\\' || c == '\'' { // \' would end the word in a shell that lacks $'…'
			out = fmt.Appendf(out, `\%03o`, c)
		} else {
			out = append(out, c)
		}
	}
	return string(out) + "'"
}

// word matches what Word returns, and placeholders.
const word = `(?:[\w./:@%+,=…-]|\$?'[^'\n]*'|\\')+`

var (
	words   = regexp.MustCompile(word)
	command = regexp.MustCompile("(`|: |\\(|runs )?\\b(bootstrap(?: " + word + ")+)(`|\\)|\n|$)?")
	field   = regexp.MustCompile("(?:`" + word + "(?: " + word + `)*` + "`" + `|\B(?:'[^'\n]*'|\\')+|\S)+`)
)

// Fields splits a sentence where its line may be broken: not in a `command`, and not in a quoted word.
func Fields(s string) []string { return field.FindAllString(s, -1) }

// Complete adds words to each command of bootstrap that a sentence tells: in backticks, in brackets, or at the end
// of a line after a colon or "runs". more gets the words after "bootstrap" as they are written.
func Complete(s string, more func(args []string) []string) string {
	var b strings.Builder
	done := 0
	for _, m := range command.FindAllStringSubmatchIndex(s, -1) {
		if opened, closed := m[2] >= 0, m[6] >= 0; opened && closed {
			b.WriteString(s[done:m[5]])
			done = m[5]
			for _, w := range more(words.FindAllString(s[m[4]:m[5]], -1)[1:]) {
				b.WriteString(" " + w)
			}
		}
	}
	return b.String() + s[done:]
}
