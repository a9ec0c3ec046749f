package slots

import (
	"context"
	"errors"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// outdated says how the slot's process differs from what the spec asks for: in the version or the
// binary of etcd, and in the settings. It returns "" if there is no difference, or if that is not
// known.
func (sl *Slots) outdated(spec *wire.Spec, slot wire.Slot, r state.Slot, s wire.SlotStatus) string {
	if spec == nil || len(s.Process.Args) == 0 {
		return ""
	}
	var out []string
	switch {
	case otherVersion(spec, s.Etcd):
		out = append(out, "runs etcd "+s.Etcd.Version+", the spec wants "+strings.TrimPrefix(spec.EtcdVersion, "v"))
	case sl.Etcds.Pods[slot] && len(r.Args) > 0 && r.Image.Name != spec.Image:
		out = append(out, "runs "+imageName(r.Image.Name)+", the spec wants "+imageName(spec.Image))
	case spec.EtcdVersion == "" && len(r.Args) > 0 && r.Binary != spec.EtcdBinary:
		out = append(out, "runs "+binaryName(r.Binary)+", the spec wants "+binaryName(spec.EtcdBinary))
	}
	differ, err := member.Outdated(s.Process.Args, spec.Settings)
	if err != nil {
		return strings.Join(append(out, err.Error()), "; ")
	}
	return strings.Join(append(out, differ...), "; ")
}

// otherVersion says whether etcd reports another version than the spec names.
func otherVersion(spec *wire.Spec, st *wire.EtcdStatus) bool {
	want := strings.TrimPrefix(spec.EtcdVersion, "v")
	return want != "" && st != nil && st.Version != "" && st.Version != want
}

func imageName(image string) string {
	if image == "" {
		return "no image of etcd"
	}
	return "image " + image
}

func binaryName(path string) string {
	if path == "" {
		return "the embedded etcd"
	}
	return path
}

// UnfitToRun adds to the observation why the spec's etcd cannot run on this node. run and err are
// the answer to what the spec wants. An error that leaves this open goes to the problems.
func (sl *Slots) UnfitToRun(o *wire.Observation, run state.Run, err error) {
	var m *local.Missing
	switch {
	case err == nil:
		if s := o.SlotOf(wire.SlotMember); !sl.Etcds.Pods[wire.SlotMember] || s == nil ||
			s.Process.State != wire.ProcDown || s.Wanted {
			return
		}
		if err := sl.can(wire.SlotMember, run); errors.As(err, &m) {
			o.Unfit = append(o.Unfit, m.Why)
		} else if err != nil {
			o.Problems = append(o.Problems, err.Error())
		}
		return
	case !errors.As(err, &m):
		o.Problems = append(o.Problems, err.Error())
		return
	}
	for slot, list := range map[wire.Slot]*[]string{wire.SlotMember: &o.Unfit, wire.SlotSeed: &o.SeedUnfit} {
		if s := o.SlotOf(slot); s != nil && s.Process.State == wire.ProcDown {
			*list = append(*list, m.Why)
		}
	}
}

// can asks whether the slot's runtime could start run. A refusal is returned as *local.Missing.
func (sl *Slots) can(slot wire.Slot, run state.Run) error {
	err := sl.Runtime.Can(process.Name(slot), process.Command(sl.Identity, sl.Exe, process.Name(slot), run))
	var r *wire.Refusal
	if errors.As(err, &r) {
		return &local.Missing{Why: r.Found + "; needed: " + r.Want}
	}
	return err
}

// UnfitToRoll adds to the observation why a running member cannot be restarted as the spec asks.
func (sl *Slots) UnfitToRoll(ctx context.Context, o *wire.Observation) {
	for i := range o.Slots {
		s := &o.Slots[i]
		r := sl.State.Slot(s.Slot)
		if o.Spec == nil || !r.Wanted || len(r.Args) == 0 || s.Process.State == wire.ProcUnknown {
			continue
		}
		e, args, err := sl.Etcds.Wants(ctx, *o.Spec, s.Slot)
		if s.Outdated == "" && (s.Process.State != wire.ProcDown || err == nil && r.Run.Same(e.Run(args))) {
			continue
		}
		if err == nil {
			err = sl.can(s.Slot, e.Run(args))
		}
		why := ""
		var m *local.Missing
		switch {
		case errors.As(err, &m):
			why = m.Why
		case err == nil:
			if from, err := sl.runningVersion(ctx, r, s.Etcd); err == nil {
				why = local.TooFar(from, e.Version)
			}
			if why == "" && s.Slot == wire.SlotMember && s.Outdated != "" {
				why = impossible(o.Spec, r, s.Etcd)
			}
		}
		if why == "" {
			continue // to be rolled, or still being asked, which is among the problems
		}
		if s.Slot == wire.SlotSeed {
			why = "seed: " + why
		}
		o.RollUnfit = append(o.RollUnfit, why)
	}
}
