package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// confirmKept judges the cluster's answer to a node that brings a member's data. Only an explicit
// yes counts.
func (n *Node) confirmKept(reply wire.JoinReply, err error) error {
	found := n.kept.Dir + ": " + n.kept.Identity() + "; "
	if err == nil && !reply.Listed {
		return &wire.Refusal{Name: "DataFound", Node: n.ID.Node.Name, Cites: "I3",
			Found: found + "the agent that was asked is of an older release, and cannot say whose data this is",
			Want:  "this release on that node; then the same command takes the data over, if it is this node's"}
	}
	r := agentclient.AsRefusal(err)
	if r != nil && r.Name == "NodeTaken" {
		r.Want = "that node's --node-name and --address, if this host is that node with its data disk; else " + r.Want
		return r
	}
	if r == nil || r.Name != "DataFound" {
		return err
	}
	aside, err := asideCommand(n.ID, time.Now())
	if err != nil {
		return err
	}
	r.Found = found + r.Found
	r.Want = "an empty data directory; to join without this data, keep it in the attic with `" + aside +
		"`, and join again with the same token"
	return r
}

// asideCommand moves all that a former node has left in the data directory into the attic. The
// records of the start check go too: the new node would take them for its own.
func asideCommand(id wire.Identity, now time.Time) (string, error) {
	entries, err := os.ReadDir(id.DataDir)
	if err != nil {
		return "", err
	}
	var names []string
	for _, e := range entries {
		name := e.Name()
		if stays := name == "attic" || name == "lost+found" || ours[name] && filepath.Ext(name) == ".lock"; !stays {
			names = append(names, text.Word(name))
		}
	}
	return fmt.Sprintf("(cd %s && mkdir -p %s && mv -- %s %[2]s)", text.Word(id.DataDir),
		"attic/before-join-"+now.UTC().Format("20060102T150405Z"), strings.Join(names, " ")), nil
}

// leftByRecovery says whether a name in the data directory is from the build of a seed.
func leftByRecovery(id wire.Identity, name string) bool {
	path := filepath.Join(id.DataDir, name)
	return path == id.SeedBuilt() || strings.HasPrefix(path, strings.TrimSuffix(id.SeedBuild(0), "0"))
}
