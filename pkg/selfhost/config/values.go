package config

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"
)

// list is a list flag as people type it: with blanks after the commas, or one item on each line.
// pflag's own keeps the blanks, and drops all lines but the first.
type list struct {
	pflag.Value
	pflag.SliceValue
}

func (l list) Set(s string) error {
	if s != "" && strings.Trim(s, ", \t\r\n") == "" { // as "$A,$B" gives where both are unset
		return errors.New("the list has no item")
	}
	for line := range strings.SplitSeq(s, "\n") {
		if err := l.Value.Set(strings.TrimSpace(line)); err != nil {
			return err
		}
	}
	return l.Replace(l.GetSlice())
}

func (l list) Replace(items []string) error {
	out := []string{}
	for _, item := range items {
		if item = strings.TrimSpace(item); item != "" {
			out = append(out, item)
		}
	}
	return l.SliceValue.Replace(out)
}

// asList makes a list of pflag's string slice.
func asList(f *pflag.Flag) {
	f.Value = list{f.Value, f.Value.(pflag.SliceValue)}
	f.DefValue = plain(f.DefValue) // or the help would name "[]" as a default
}

// PathsFlag defines a list that only line breaks part, because a file's name may have a comma.
func PathsFlag(fs *pflag.FlagSet, p *[]string, name, usage string) {
	fs.StringArrayVar(p, name, *p, usage)
	asList(fs.Lookup(name))
}

var errNoSize = errors.New("write a number of bytes, or a size with its unit, as in 8Gi")

// size is a number of bytes, which may have a unit as in an EtcdCluster.
type size struct{ pflag.Value }

func (v size) Set(s string) error {
	if v.Value.Set(s) == nil {
		return nil
	}
	n, err := humanize.ParseBytes(s)
	if err != nil || strings.Contains(s, ",") { // it would read 1,5G as 15G
		return errNoSize
	}
	return v.Value.Set(strconv.FormatUint(n, 10))
}

// checkPlaces judges every flag that its help calls a file or a directory, setting or not.
func (s *Settings) checkPlaces(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		kind, _ := pflag.UnquoteUsage(f)
		if err != nil || !slices.Contains([]string{"DIR", "FILE", "PATH"}, kind) ||
			!f.Changed && s.given[f.Name] == "" {
			return
		}
		paths := []string{f.Value.String()}
		if l, ok := f.Value.(pflag.SliceValue); ok {
			paths = l.GetSlice()
		}
		for _, path := range paths {
			if why := oddPlace(path, f.Changed); why != "" {
				err = errorf(s.where(f.Name), "%q %s", path, why)
			}
		}
	})
	return err
}

// oddPlace says why a path would make a folder where nobody meant one. A path that exists makes
// none, and a node may have its data there.
func oddPlace(path string, typed bool) string {
	_, err := os.Lstat(path)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return ""
	case strings.HasPrefix(path, "~"):
		return "begins with ~, which no shell has replaced with a home directory; write the whole path"
	case path != strings.TrimSpace(path):
		return "begins or ends with a blank or a line break; take that out"
	case strings.ContainsFunc(path, unicode.IsControl):
		return "has a line break or another control character in it; name one path, without that"
	case !typed && !filepath.IsAbs(path):
		return "does not begin with /, so it would be another place in each working directory; write the whole path"
	}
	return ""
}

// checkTypedSANs refuses a mistyped IP, which would go into certificates as a DNS name. A file or variable with
// one may be in use.
func checkTypedSANs(flags *pflag.FlagSet) error {
	sans, _ := flags.GetStringSlice("extra-sans") // not every command has the flag
	for _, san := range sans {
		if flags.Changed("extra-sans") && strings.Trim(san, "0123456789.") == "" && net.ParseIP(san) == nil {
			return errorf("--extra-sans", "%q is neither an IP address nor a DNS name", san)
		}
	}
	return nil
}
