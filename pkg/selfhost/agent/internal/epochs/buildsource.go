package epochs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func sourceOf(in wire.BuildRequest) string {
	switch {
	case in.Slot != "":
		return "slot " + string(in.Slot)
	case in.Attic != "":
		return "attic entry " + in.Attic
	case in.Datadir != "":
		return "directory " + in.Datadir
	case in.Moment != "":
		return "the archive as of " + in.Moment
	}
	return "snapshot " + in.Snapshot
}

// source is the builder's word for what the request names.
func (ep *Epochs) source(in wire.BuildRequest) (string, error) {
	named := 0
	for _, s := range []string{string(in.Slot), in.Attic, in.Snapshot, in.Datadir, in.Moment} {
		if s != "" {
			named++
		}
	}
	switch {
	case named != 1:
		return "", wire.BadRequest{Err: errors.New("a build names one source: slot, attic entry, snapshot file, " +
			"directory or a moment of an archive")}
	case in.Moment != "":
		return "archive:" + withoutFragment(in.Archive) + "@" + in.Moment, nil
	case in.Slot == wire.SlotMember, in.Slot == wire.SlotSeed:
		return "datadir:" + ep.Identity.SlotDir(in.Slot), nil
	case in.Slot != "":
		return "", wire.BadRequest{Err: fmt.Errorf("slot %q: there are %s and %s", in.Slot, wire.SlotMember,
			wire.SlotSeed)}
	case in.Attic != "" && (in.Attic != filepath.Base(in.Attic) || strings.HasPrefix(in.Attic, ".")):
		return "", wire.BadRequest{Err: fmt.Errorf("%q is not the name of an attic entry", in.Attic)}
	case in.Attic != "":
		return "datadir:" + filepath.Join(ep.Identity.Attic(), in.Attic), nil
	case in.Snapshot != "":
		return "snapshot:" + in.Snapshot, ep.outside(in.OnNode, in.Snapshot, false)
	}
	return "datadir:" + in.Datadir, ep.outside(in.OnNode, in.Datadir, true)
}

// archiveArgs have the builder write the new epoch into the archive, which is the spec's
// where the driver names none, and complete a directory's log from there.
func (ep *Epochs) archiveArgs(in wire.BuildRequest) ([]string, error) {
	if _, spec, _ := ep.State.View(); in.Archive == "" && spec != nil && spec.Backup.On() {
		in.Archive = spec.Backup.URL
	}
	if in.Archive == "" {
		return nil, nil
	}
	args := []string{"--epoch", strconv.FormatUint(in.Number, 10)}
	if in.Moment == "" {
		args = append(args, "--archive", withoutFragment(in.Archive), "--complete="+strconv.FormatBool(in.Complete))
	}
	if in.ArchiveEpoch != 0 {
		args = append(args, "--archive-epoch", strconv.FormatUint(in.ArchiveEpoch, 10), "--branch",
			cmp.Or(in.ArchiveBranch, "main"))
	}
	if in.AgeKey == "" {
		return args, nil
	}
	return append(args, "--age-key", in.AgeKey), ep.outside(in.OnNode, in.AgeKey, false)
}

// withoutFragment is the same place in a form that the builder's command line takes (archive.ParseStoredURL).
func withoutFragment(url string) string {
	url, _, _ = strings.Cut(url, "#")
	return url
}

// outside admits a path of this node that a person named: said in one way only, no
// link at its end, of the kind that was said, and no slot's, which have names.
func (ep *Epochs) outside(node, path string, dir bool) error {
	if !filepath.IsAbs(path) || filepath.Clean(path) != path {
		return wire.BadRequest{Err: fmt.Errorf("%q is no absolute path in its shortest form", path)}
	}
	if node != ep.Identity.Node.Name {
		return ep.Identity.Refusal("OtherNode", fmt.Sprintf("a request to build from %s on node %q", path, node),
			"one to that node's agent: paths are a node's own", "I3")
	}
	for _, slot := range state.Slots {
		if own := ep.Identity.SlotDir(slot); path == own || strings.HasPrefix(path, own+"/") {
			return wire.BadRequest{Err: fmt.Errorf("%s is the slot %s: name it so", path, slot)}
		}
	}
	st, err := os.Lstat(path)
	if err != nil {
		return ep.Identity.Refusal("SourceUnreadable", err.Error(), "what its agent can read at that path", "I5")
	}
	if want := map[bool]string{true: "a directory", false: "a regular file"}[dir]; st.IsDir() != dir || !dir &&
		!st.Mode().IsRegular() {
		return ep.Identity.Refusal("SourceUnreadable", fmt.Sprintf("%s is %s", path, st.Mode()), want, "I5")
	}
	f, err := os.Open(path)
	if err != nil {
		return ep.Identity.Refusal("SourceUnreadable", err.Error(), "what its agent can read at that path", "I5")
	}
	return f.Close()
}
