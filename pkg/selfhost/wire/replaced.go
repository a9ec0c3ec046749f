package wire

import (
	"cmp"
	"slices"
)

// ByHand returns the wish that gives the members of the stored spec a other settings, and that
// keeps an operator from bringing the present ones back.
func (a Spec) ByHand(s Settings) Spec {
	wish := Spec{Target: a.Target, Settings: s.over(a.Settings), Replaced: slices.Clone(a.Replaced)}
	was, now := a.Settings.Flags(), wish.Settings.Flags()
	for _, name := range slices.Concat(ownFields, ExtraFlags) {
		if arg := name + "=" + was[name]; a.Source != nil && was[name] != now[name] &&
			!slices.Contains(wish.Replaced, arg) {
			wish.Replaced = append(wish.Replaced, arg)
		}
	}
	return wish
}

// UndoneBy finds a setting of s that a person has replaced in the stored spec a.
func (a Spec) UndoneBy(s Settings) *SettingProblem {
	asked, stored := s.Flags(), a.Settings.Flags()
	for _, arg := range a.Replaced {
		if name, value := cutArg(arg); asked[name] == value && stored[name] != value {
			return &SettingProblem{name, s.shown(name), "a person has changed it on the members",
				"what the members have (" + a.Settings.shown(name) + "), or a new value"}
		}
	}
	return nil
}

func (s Settings) shown(flag string) string {
	if flag == FlagQuota {
		return Quantity(s.Quota())
	}
	return cmp.Or(s.Flags()[flag], "not set")
}
