package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// ReachVerb runs ReachMain.
const ReachVerb = "archive-reach"

// ReachJob asks whether a node could ship to an archive. Data is etcd's data directory.
type ReachJob struct {
	V    int    `json:"v"`
	URL  string `json:"url"`
	Data string `json:"data"`
}

// ReachMain is the child that looks, with the node's credentials, whether it could ship: in is
// one ReachJob, out gets the ArchiveReach, with the problem where there is one.
func ReachMain(ctx context.Context, in io.Reader, out io.Writer) error {
	var j ReachJob
	if err := json.NewDecoder(in).Decode(&j); err != nil || j.V != wire.V {
		return fmt.Errorf("a job of version %d on standard input, expected %d: %w", j.V, wire.V, err)
	}
	r, err := j.reach(ctx)
	if err != nil {
		r.Problem = err.Error()
	}
	r.Time = time.Now().UTC()
	return json.NewEncoder(out).Encode(r)
}

func (j ReachJob) reach(ctx context.Context) (r wire.ArchiveReach, err error) {
	loc, err := archive.ParseStoredURL(j.URL)
	if err != nil {
		return r, err
	}
	if loc.Dir != "" {
		r.OwnDisk = OwnDisk(loc.Dir, j.Data)
	}
	s, err := archive.Open(ctx, j.URL)
	if err != nil {
		return r, err
	}
	defer s.Close()
	r.ID, err = s.Identity(ctx)
	return r, err
}

// OwnDisk says which filesystem of the node a directory is on (wire.ArchiveReach).
func OwnDisk(dir, data string) string {
	switch {
	case archive.SameDisk(dir, data):
		return wire.DiskOfData
	case archive.SameDisk(dir, "/"):
		return wire.DiskOfSystem
	}
	return ""
}
