package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// EnvFile names the variable that tells this package where a node's file of credentials is:
// Environ sets it. The file is read anew while a process runs, so that a new key in it is used.
const EnvFile = "SELFHOST_ARCHIVE_ENV"

const (
	keyID     = "AWS_ACCESS_KEY_ID"
	secretKey = "AWS_SECRET_ACCESS_KEY"
	token     = "AWS_SESSION_TOKEN"
)

// ReadEnv reads a file of credentials: NAME=VALUE a line, "#" comments, as people and
// shells write it (quotes, export, blanks around the "=", AWS's names in small letters); of
// a name that is there twice the last one counts. One that others may read is refused, and
// so is a line that would silently do nothing. Without a file there are none, and no error:
// the caller's own environment counts, an instance's role or a shared credentials file.
func ReadEnv(path string) ([]string, error) {
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if st.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s may be read by others (mode %04o), and holds the archive's credentials: chmod 600 it",
			path, st.Mode().Perm())
	}
	b, err := limits.KeyFile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var env []string
	for i, line := range textLines(b) {
		name, value, err := envLine(line)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, i+1, err) // never the line itself
		}
		if name == "" {
			continue
		}
		env = slices.DeleteFunc(env, func(e string) bool { return strings.HasPrefix(e, name+"=") })
		env = append(env, name+"="+value)
	}
	return env, nil
}

// envLine reads a line; name is "" where it says nothing.
func envLine(line string) (name, value string, err error) {
	if line == "" || strings.HasPrefix(line, "#") {
		return "", "", nil
	}
	if !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
		return "", "", errors.New("it is no UTF-8 text: save the file as such")
	}
	if rest, ok := strings.CutPrefix(line, "export"); ok && rest != strings.TrimLeftFunc(rest, unicode.IsSpace) {
		line = strings.TrimSpace(rest)
	}
	name, value, ok := strings.Cut(line, "=")
	name = strings.TrimSpace(name)
	if !ok || name == "" || strings.ContainsAny(name, " \t\"':") {
		return "", "", errors.New("expected NAME=VALUE")
	}
	if upper := strings.ToUpper(name); strings.HasPrefix(upper, "AWS_") {
		name = upper
	} else if !proxyName(name) && looksSecret(upper) {
		return "", "", fmt.Errorf("nobody reads this name: the credentials are %s and %s", keyID, secretKey)
	}
	if value, err = envValue(strings.TrimSpace(value)); err != nil {
		return "", "", err
	}
	if value == "" && (name == keyID || name == secretKey) {
		return "", "", fmt.Errorf("%s has no value", name)
	}
	if value == "" && name == token {
		return "", "", nil // none
	}
	return name, value, nil
}

func looksSecret(name string) bool {
	return slices.ContainsFunc([]string{"ACCESS_KEY", "ACCESSKEY", "SECRET", "KEY_ID", "PASSWORD"},
		func(w string) bool { return strings.Contains(name, w) })
}

func proxyName(name string) bool {
	return slices.Contains([]string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"}, strings.ToUpper(name))
}

// envValue takes off quotes, and a comment behind the value.
func envValue(s string) (string, error) {
	if s == "" || s[0] != '"' && s[0] != '\'' {
		if i := strings.IndexAny(s, "#"); i == 0 || i > 0 && unicode.IsSpace(rune(s[i-1])) {
			s = strings.TrimSpace(s[:i])
		}
		return s, nil
	}
	var out strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == s[0]:
			if rest := strings.TrimSpace(s[i+1:]); rest != "" && rest[0] != '#' {
				return "", errors.New("something follows the closing quote")
			}
			return out.String(), nil
		case s[i] == '\\' && s[0] == '"' && i+1 < len(s) && strings.IndexByte("\\\"$`", s[i+1]) >= 0:
			i++
		}
		out.WriteByte(s[i])
	}
	return "", errors.New("the closing quote is missing")
}

// Environ is the environment of a process that has to do with the archive: env, and what
// the file at path says, which goes before. Credentials and a web proxy stay in the file:
// the store's client alone reads them there, so that no other connection of the process goes
// through that proxy. overruled names what env has and the file says otherwise.
func Environ(path string, env []string) (out, overruled []string, err error) {
	file, err := ReadEnv(path)
	if err != nil {
		return nil, nil, err
	}
	out = append(slices.Clone(env), EnvFile+"="+path)
	for _, e := range file {
		name, value, _ := strings.Cut(e, "=")
		before, there := lookup(env, name)
		if there && before != value {
			overruled = append(overruled, name)
		}
		if proxyName(name) || name == keyID || name == secretKey || name == token {
			continue
		}
		out = append(slices.DeleteFunc(out, func(o string) bool { return strings.HasPrefix(o, name+"=") }), e)
	}
	return out, overruled, nil
}

// lookup finds a variable; of one that is there twice the last counts, as for a process.
func lookup(env []string, name string) (string, bool) {
	for _, e := range slices.Backward(env) {
		if value, ok := strings.CutPrefix(e, name+"="); ok {
			return value, true
		}
	}
	return "", false
}
