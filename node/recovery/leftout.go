package recovery

import (
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// excludeLeftOut marks as unusable the stores of a cluster that were left out of a recovery which another store comes
// from (rule R99). A recovery counts only once its cluster has run, so until then it can be repeated with more
// directories. An earlier copy of a store that it did use remains a backup of that store.
func excludeLeftOut(all []Found, incarnation [16]byte) []Found {
	all = slices.Clone(all)

	for _, recovered := range all {
		state := &recovered.State
		if state.Incarnation != incarnation {
			continue
		}

		// Leave out a recovery at the state's own index: its cluster has not run since.
		epoch := views.RecoveredIn(state, state.Index-1)
		for i, f := range all {
			predates := f.State.Incarnation == incarnation && views.RecoveredIn(&f.State, f.State.Index) < epoch
			wasTold := f.LeftOutIn > 0 && f.LeftOutIn <= epoch // it may have lost its Raft state since
			isBackup := views.MemberSince(state, epoch, f.Member) && !outranks(f, recovered)
			if wasTold || (predates && !isBackup) {
				all[i].Unusable = "an earlier recovery has left it out; `tandem-node export` reads its users"
			}
		}
	}

	return all
}

// outranks reports whether a store from before a recovery has a roster or writes that the recovery gave up.
func outranks(f, recovered Found) bool {
	for s, r := range recovered.Replicas {
		later := shard.ComparePositions(f.Replicas[s].At, r.At) > 0 || shard.ComparePositions(f.Suffixes[s].At, r.At) > 0
		if later && r.InSync && r.Defect == "" {
			return true
		}
	}

	return f.State.Topology.Revision > recovered.State.Topology.Revision
}

// Superseded returns the chosen stores that have met a recovered cluster, of which the plan has no store.
func Superseded(p Plan) (names []string) {
	for _, f := range p.Stores {
		if f.LeftOutIn > 0 {
			names = append(names, f.Name)
		}
	}

	return names
}
