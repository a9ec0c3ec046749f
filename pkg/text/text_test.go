package text

import (
	"testing"
	"time"
)

func TestTime(t *testing.T) {
	before := time.Local
	defer func() { time.Local = before }()
	at := time.Date(2026, 12, 21, 13, 3, 7, 5e8, time.UTC)
	for _, c := range []struct {
		hours int
		at    time.Time
		want  string
	}{
		{0, at, "2026-12-21T13:03:07Z"},
		{1, at, "2026-12-21T14:03:07+01:00 (13:03:07 UTC)"},
		{1, at.Add(10 * time.Hour), "2026-12-22T00:03:07+01:00 (2026-12-21 23:03:07 UTC)"},
	} {
		time.Local = time.FixedZone("here", c.hours*3600)
		if got := Time(c.at); got != c.want {
			t.Errorf("%s, expected %s", got, c.want)
		}
	}
}
