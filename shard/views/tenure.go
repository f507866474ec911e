package views

import (
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
)

// TenureOf returns the tenure of shard s.
func TenureOf(state *State, s int) shard.Tenure {
	if state.Tenures == nil {
		return shard.Tenure{}
	}

	return state.Tenures[s]
}

// nextTenures returns the tenures after a Raft entry, given the views before it.
func nextTenures(state *State, before []shard.View) []shard.Tenure {
	if state.Version < capability.Tenures {
		return nil
	}

	tenures := make([]shard.Tenure, len(state.Views))
	copy(tenures, state.Tenures)
	for s, v := range state.Views {
		t, old := &tenures[s], before[s]
		changed := v.Leader != old.Leader
		displaced := changed && !old.InSync && !shard.Witnessed(v)

		switch {
		case t.Since == 0 || displaced:
			*t = shard.Tenure{Since: v.Epoch, FormerSince: v.Epoch, Unbroken: v.Epoch}
		case changed:
			*t = shard.Tenure{Since: v.Epoch, Former: old.Leader, FormerSince: t.Since, Unbroken: t.Unbroken}
		}
	}

	return tenures
}

// withLoss returns the tenures after an operator has accepted that shard s may lack writes from before an epoch.
func withLoss(tenures []shard.Tenure, s int, epoch uint64) []shard.Tenure {
	if tenures != nil {
		tenures = slices.Clone(tenures)
		tenures[s].Unbroken = epoch
	}

	return tenures
}
