package archive

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Recipients reads age public keys ("age1…"), one a line, "#" comments.
func Recipients(text string) ([]age.Recipient, error) {
	lines := textLines([]byte(text))
	if strings.Join(lines, "") == "" {
		return nil, nil
	}
	for i, line := range lines {
		if IsSecretKey(line) {
			return nil, fmt.Errorf("age recipients: line %d is a secret key; who only writes needs its public one: "+
				"age-keygen -y KEYFILE", i+1)
		}
	}
	rs, err := age.ParseRecipients(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil {
		return nil, fmt.Errorf("age recipients: %w", err)
	}
	return rs, nil
}

// ReadRecipients reads a file of age public keys, of which there is at least one, and gives
// them as text too.
func ReadRecipients(path string) (keys []string, to []age.Recipient, err error) {
	b, err := limits.KeyFile.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	to, err = Recipients(string(b))
	if err == nil && len(to) == 0 {
		err = errors.New("it names no recipient")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, line := range textLines(b) {
		if line != "" && !strings.HasPrefix(line, "#") {
			keys = append(keys, line)
		}
	}
	return keys, to, nil
}

// Identities reads age secret keys ("AGE-SECRET-KEY-1…"), as age-keygen writes them.
func Identities(r io.Reader) ([]age.Identity, error) {
	b, err := limits.KeyFile.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("age identities: %w", err)
	}
	ids, err := age.ParseIdentities(strings.NewReader(strings.Join(textLines(b), "\n")))
	if err != nil {
		return nil, fmt.Errorf("age identities: %w", err)
	}
	return ids, nil
}

// IsSecretKey says whether a word is an age secret key itself, which is never to be shown.
func IsSecretKey(word string) bool {
	word = strings.ToUpper(strings.TrimSpace(word))
	return len(word) > 40 && (strings.HasPrefix(word, "AGE-SECRET-KEY-1") ||
		strings.HasPrefix(word, "AGE-SECRET-KEY-PQ-1"))
}

// textLines are a text file's lines as they were meant: without a byte-order mark, line ends
// of Windows and blanks around them. PowerShell's ">" writes UTF-16.
func textLines(b []byte) []string {
	lines := strings.Split(string(text.Decode(b)), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return lines
}
