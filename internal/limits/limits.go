// Package limits has the one table of how much is accepted from elsewhere, and readers that keep to
// it. A reader asks before it takes memory, and its error names the limit.
package limits

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

//go:generate go test -count=1 -run ^TestPage$ . -args -rewrite

// Limit is one line of the table.
type Limit struct {
	Name string
	// Most is the highest value that is accepted: bytes, a number, or nanoseconds.
	Most int64
	show func(int64) string
	// of is what is limited, and note is for the reference page.
	of, note string
}

// table has every limit, in the order of their declarations.
var table []*Limit

func declare(l Limit) *Limit {
	table = append(table, &l)
	return &l
}

func size(name string, most int64, of, note string) *Limit {
	show := func(n int64) string { return strings.Replace(humanize.IBytes(uint64(n)), ".0 ", " ", 1) }
	return declare(Limit{name, most, show, of, note})
}

func count(name string, most int64, of, note string) *Limit {
	return declare(Limit{name, most, humanize.Comma, of, note})
}

func wait(name string, most time.Duration, of, note string) *Limit {
	show := func(n int64) string { return fmt.Sprintf("%g s", time.Duration(n).Seconds()) }
	return declare(Limit{name, int64(most), show, of, note})
}

// Time is the value of a limit on time.
func (l *Limit) Time() time.Duration { return time.Duration(l.Most) }

// Check returns the limit's error if n is above it.
func (l *Limit) Check(n int64) error {
	if n > l.Most {
		return l.Err()
	}
	return nil
}

// Err is the error of what exceeds the limit. errors.Is recognizes it.
func (l *Limit) Err() error { return Exceeded{l} }

// Exceeded says which limit was exceeded.
type Exceeded struct{ Limit *Limit }

func (e Exceeded) Error() string {
	return fmt.Sprintf("the limit for %s is %s (%s)", e.Limit.of, e.Limit.show(e.Limit.Most), e.Limit.Name)
}
