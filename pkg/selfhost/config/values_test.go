package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// eachSource gives one value as a flag, as a variable and in the file.
func eachSource(t *testing.T, flag, value string, check func(s *Settings, typed bool, err error)) {
	t.Helper()
	s, _, err := load(t, "", nil, []string{"--" + flag + "=" + value})
	check(s, true, err)
	s, _, err = load(t, "", []string{EnvName(flag) + "=" + value}, nil)
	check(s, false, err)
	s, _, err = load(t, fmt.Sprintf("\ufeff%s%s: %q\r\n", head, KeyName(flag), value), nil, nil)
	check(s, false, err)
}

func TestListsAsTyped(t *testing.T) {
	for _, value := range []string{"a, b", "a,b,", "a\nb", "a,\r\n\r\n b\r\n"} {
		eachSource(t, "extra-sans", value, func(s *Settings, _ bool, err error) {
			if err != nil || !slices.Equal(s.ExtraSANs, []string{"a", "b"}) {
				t.Errorf("%q: %q, %v", value, s.ExtraSANs, err)
			}
		})
	}
}

func TestSizes(t *testing.T) {
	for value, want := range map[string]int64{"8Gi": 8 << 30, "8 GiB": 8 << 30, "1.5G": 15e8, "25165824": 24 << 20,
		"8": 0, "8192": 0} {
		eachSource(t, "quota-bytes", value, func(s *Settings, _ bool, err error) {
			if (err != nil) != (want == 0) || err == nil && s.Etcd.QuotaBytes != want {
				t.Errorf("%q: %d, %v", value, s.Etcd.QuotaBytes, err)
			}
		})
	}
	if _, _, err := load(t, head+"quotaBytes: 1,5G\n", nil, nil); !strings.Contains(fmt.Sprint(err), "as in 8Gi") {
		t.Errorf("a decimal comma: %v", err)
	}
}

func TestOddPlaces(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path          string
		typed, stored bool // whether it is accepted as a flag, and from elsewhere
	}{{"~/new", false, false}, {"/etcd\r", false, false}, {"/etcd\u00a0", false, false}, {"etcd", true, false},
		{"“/etcd”", true, false}, {"/my etcd", true, true}, {"~/old", true, true}, {"/a\nb", false, false}} {
		eachSource(t, "data-dir", c.path, func(_ *Settings, typed bool, err error) {
			if (err == nil) != (typed && c.typed || !typed && c.stored) {
				t.Errorf("%q, as a flag %t: %v", c.path, typed, err)
			}
		})
	}
}

func TestMistypedIPIsNoName(t *testing.T) {
	eachSource(t, "extra-sans", "10.0.0.3,10.0.0.300", func(_ *Settings, typed bool, err error) {
		if strings.Contains(fmt.Sprint(err), `"10.0.0.300"`) != typed {
			t.Errorf("as a flag %t: %v", typed, err)
		}
	})
}
