package support

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
)

// rule replaces one form of secret. A line without any of the words of has is not
// searched: a bundle is megabytes, and most of it is harmless.
type rule struct {
	has  []string
	form *regexp.Regexp
	by   string
}

// secretNames are the ends of names whose values open something.
const secretNames = `token|password|passwd|secret|(?:secret|access|api)[_-]?key`

// Parts of rules.
const (
	// inQuotes is one character of a quoted text.
	inQuotes = `(?:[^\\"\n]|\\.)`
	// bare is one character of a value without quotes.
	bare = `(?:[^\s"',}\\]|\\[^"n])`
	// keyFields are the fields in which etcd logs keys (3.7.3: auth/store.go, storage/mvcc).
	keyFields = `key|request key|range[-_]begin|range[-_]end|start-key|end-key|value`
	// requestFields are those of a request in protobuf's text form (3.7.3: etcdserver/txn/util.go).
	requestFields = `key|range_end|value|prev_value|lease_key|prefix`
)

var secretWords = []string{"oken", "OKEN", "assw", "ASSW", "ecret", "ECRET", "KEY", "Key", "_key", "-key", "apikey"}

func newRule(form, by string, has ...string) rule { return rule{has, regexp.MustCompile(form), by} }

// keyRules span lines. A text may end in the middle of a key, or begin there.
var keyRules = []rule{
	newRule(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)`, "<private key>",
		"PRIVATE KEY"),
	newRule(`(?s)^.*-----END [A-Z ]*PRIVATE KEY-----`, "<private key>", "PRIVATE KEY"),
}

// What else never goes into a bundle, and what stands there instead.
var rules = []rule{
	// A private key in base64 of its PEM, as kubeconfigs carry it.
	newRule(`(client-key-data|"key")("?\s*[:=]\s*"?)[A-Za-z0-9+/=_-]{32,}`, "$1$2<private key>",
		"client-key-data", `"key"`),
	newRule(`(?i)AGE-SECRET-KEY-[A-Z0-9-]+`, "<private key>", "AGE-SECRET", "age-secret"),
	newRule(`\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*`, "<token>", "eyJ"),
	newRule(`(?i)\b(bearer\s+|authorization: basic\s+)[A-Za-z0-9._~+/=-]{8,}`, "$1<token>",
		"earer ", "EARER ", "asic "),
	newRule(`(Signature=)[0-9a-f]+`, "$1<secret>", "Signature="),
	newRule(`://[^\s/"]+@`, "://<user and password>@", "@"),
	newRule(`(?i)((?:`+secretNames+`)(?:"\s*:\s*|=))"`+inQuotes+`+"`, `$1"<secret>"`, secretWords...),
	newRule(`(?i)((?:`+secretNames+`)"?\s*[:=]\s*["']?)`+bare+`{4,}`, "$1<secret>", secretWords...),
	newRule(`(?i)(--[\w-]*(?:`+secretNames+`)[= ]'?)`+bare+`+`, "$1<secret>", secretWords...),
	newRule(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`, "<bootstrap token>", "oken", "OKEN", "join"),
	// Within a quoted text that was cut off, the quotes of a request are still escaped.
	newRule(`\b((?:`+requestFields+`)\s*:\s*)\\"(?:[^\\"]|\\\\(?:\\.|[^\\]))*\\"`, `$1\"<etcd key>\"`, `\"`),
	newRule(`\b((?:`+requestFields+`)\s*:\s*)"`+inQuotes+`*"`, `$1"<etcd key>"`, "key", "range_end", "value", "prefix"),
	newRule(`("(?:`+keyFields+`)"\s*[:=]\s*|\s(?:`+keyFields+`)=)"`+inQuotes+`*"`, `$1"<etcd key>"`,
		"key", "range", "value"),
	newRule(`(\s"?(?:`+keyFields+`)"?=)[^\s"\\]+`, `$1<etcd-key>`, "key", "range", "value"),
	// A trace does not quote: {range_begin:KEY; range_end:KEY; response_count:1; } (3.7.3: pkg/traceutil/trace.go).
	newRule(`((?:\{|; )(?:key|range_begin|range_end):)(?:[^\\"\n<]|<[^e]|\\[^"\\])`+
		`(?:.*?(; (?:req_size:|response_|\}))|`+inQuotes+`*)`, "$1<etcd key>$2", "key:", "range_"),
	// Whatever else names an object of Kubernetes by its key.
	newRule(`\B/registry/[^\s"\\]+`, "<etcd key>", "/registry/"),
}

// Redact returns text with everything that looks like a secret, or like a key or a
// value of etcd's data, replaced by what it was. What is no text is not for bundles.
func Redact(text []byte) []byte {
	if bytes.IndexByte(text, 0) >= 0 {
		return []byte("<not a text>\n")
	}
	return holders(redactLines(apply(keyRules, text), maxQuoted))
}

func apply(rules []rule, text []byte) []byte {
	for _, r := range rules {
		if slices.ContainsFunc(r.has, func(w string) bool { return bytes.Contains(text, []byte(w)) }) {
			text = r.form.ReplaceAll(text, []byte(r.by))
		}
	}
	return text
}

// maxQuoted is how deep quoted texts are opened. The journal quotes an error that quotes a log that quotes a request.
const maxQuoted = 4

var quoted = regexp.MustCompile(`"` + inQuotes + `*"`)

func redactLines(text []byte, depth int) []byte {
	out := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		if depth > 0 && bytes.IndexByte(line, '\\') >= 0 {
			line = quoted.ReplaceAllFunc(line, func(q []byte) []byte { return redactQuoted(q, depth-1) })
		}
		out = append(out, apply(rules, line)...)
	}
	return out
}

// redactQuoted looks at what a string of JSON or Go means, because its escapes hide it from the rules.
func redactQuoted(q []byte, depth int) []byte {
	inner, err := strconv.Unquote(string(q))
	if err != nil || bytes.IndexByte(q, '\\') < 0 {
		return q
	}
	clean := string(redactLines([]byte(inner), depth))
	if clean == inner {
		return q
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(clean) // any string can be encoded
	return bytes.TrimSpace(b.Bytes())
}

// holders cuts words of exactly 32 hexadecimal digits, which holders' keys are; the
// beginning tells two of them apart.
func holders(text []byte) []byte {
	const digits, kept = 32, 6
	var out []byte
	done, run := 0, 0
	for i := 0; i <= len(text); i++ {
		if i < len(text) && (text[i] >= '0' && text[i] <= '9' || text[i] >= 'a' && text[i] <= 'f') {
			run++
			continue
		}
		begin := i - run
		if run == digits && (begin == 0 || !word(text[begin-1])) && (i == len(text) || !word(text[i])) {
			out = append(append(out, text[done:begin+kept]...), "…"...)
			done = i
		}
		run = 0
	}
	if done == 0 {
		return text
	}
	return append(out, text[done:]...)
}

func word(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_'
}
