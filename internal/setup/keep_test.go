package setup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func TestBackupText(t *testing.T) {
	for want, b := range map[string]wire.Backup{
		"a full snapshot every 24h; keeps everything; not encrypted": {},
		"full snapshots only where one is needed; keeps every moment of 1h30m, 14 daily; encrypted to 1 key": {
			FullEveryMillis: -1,
			Retention:       wire.Retention{WindowMillis: (90 * time.Minute).Milliseconds(), Daily: 14},
			Encryption:      wire.Encryption{Recipients: []string{"age1x"}}},
	} {
		if got := backupText(&b); got != want {
			t.Errorf("%q, expected %q", got, want)
		}
	}
}

// Whoever may write to the archive takes the recipients out of its settings, or adds one.
func TestForgedRecipients(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	f, own := &From{Keys: []age.Identity{key}}, key.Recipient().String()
	f.Seen.Encrypted = true
	var b wire.Backup
	if _, err := f.readers(&b); err != nil || !slices.Equal(b.Encryption.Recipients, []string{own}) {
		t.Errorf("encrypted to %q: %v", b.Encryption.Recipients, err)
	}
	b.Encryption.Recipients = []string{own, "age1other"}
	if said, _ := f.readers(&b); !strings.Contains(said, "age1other") || strings.Contains(said, own) {
		t.Errorf("it says %q", said)
	}
}
