// Package text writes what people read: moments, and words that somebody else chose.
package text

import "time"

// Time is a moment in this machine's local time, and in UTC where that is another:
// 2026-12-21T14:03:07+01:00 (13:03:07 UTC).
func Time(t time.Time) string {
	t = t.Local()
	out, utc := t.Format(time.RFC3339), t.UTC()
	if _, off := t.Zone(); off == 0 {
		return utc.Format(time.RFC3339)
	}
	if t.YearDay() != utc.YearDay() {
		return out + utc.Format(" (2006-01-02 15:04:05 UTC)")
	}
	return out + utc.Format(" (15:04:05 UTC)")
}
