package restore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/shard/views"
)

// Plan is what a recovery does.
type Plan struct {
	Layout  shard.Layout
	Stores  []Found        // by node: the store that it continues with; without a Dir if it has none
	Unused  []Found        // the other stores, which are kept
	Winners []shard.Winner // by shard
	Known   []views.State  // of all stores of the cluster that have one
	Epoch   uint64
}

// MakePlan decides how to recover a cluster from the stores of its directories, at now in ms since 1970. Error:
// shard.ErrRestore, which names the directories that do not belong together.
func MakePlan(all []Found, now int64) (Plan, error) {
	reference, err := referenceStore(all)
	if err != nil {
		return Plan{}, err
	}

	p := Plan{Layout: reference.Layout, Stores: make([]Found, reference.Layout.Nodes)}
	for _, f := range all {
		if len(f.State.Members) > 0 && f.State.Incarnation == reference.State.Incarnation {
			p.Known = append(p.Known, f.State)
		}
	}

	usable, unusable, err := sortOut(all, reference, p.Known)
	if err != nil {
		return Plan{}, err
	}

	candidates := make([]shard.ColdStore, len(usable))
	for i, f := range usable {
		candidates[i] = f.ColdStore
	}
	chosen, err := shard.ChooseStores(p.Layout, candidates)
	if err != nil {
		return Plan{}, err
	}

	p.Unused = unusable
	byNode := make([]shard.ColdStore, p.Layout.Nodes)
	for i, f := range usable {
		if chosen[f.Node] != i {
			p.Unused = append(p.Unused, f)
			continue
		}
		p.Stores[f.Node] = f
		byNode[f.Node] = f.ColdStore
	}

	for s := range p.Layout.Shards {
		p.Winners = append(p.Winners, shard.PickWinner(p.Layout, s, byNode))
	}

	p.Epoch, err = shard.RecoveryEpoch(highestNumber(usable), now)
	return p, err
}

// referenceStore returns the store that says which cluster is recovered: a current one that knows its cluster, else a
// set-aside one that does, else one that has lost its Raft state.
func referenceStore(all []Found) (Found, error) {
	for _, wanted := range []func(Found) bool{
		func(f Found) bool { return len(f.State.Members) > 0 && f.Name == f.Dir },
		func(f Found) bool { return len(f.State.Members) > 0 },
		hasHistory,
	} {
		if i := slices.IndexFunc(all, wanted); i >= 0 {
			return all[i], nil
		}
	}

	if i := slices.IndexFunc(all, func(f Found) bool { return f.Unusable != "" }); i >= 0 {
		return Found{}, fmt.Errorf("%w: no directory has a readable store of a cluster; %s: %s", shard.ErrRestore,
			all[i].Name, all[i].Unusable)
	}

	return Found{}, fmt.Errorf("%w: none of these stores has ever been part of a cluster", shard.ErrRestore)
}

// hasHistory reports whether a store was a member, or has writes.
func hasHistory(f Found) bool {
	for _, r := range f.Replicas {
		if r.At.LSN > 0 {
			return true
		}
	}

	return f.Joined
}

// sortOut separates the stores that can be used for the reference's cluster from the others. A set-aside store may be
// of anything that once ran in its directory; a current store that does not fit is the operator's mistake.
func sortOut(all []Found, reference Found, known []views.State) (usable, unusable []Found, err error) {
	for _, f := range all {
		if f.Unusable != "" {
			unusable = append(unusable, f)
			continue
		}

		// A store that has lost its Raft state can only be recognized by the others.
		foreign := len(f.State.Members) == 0 && len(known) > 0 && hasHistory(f) && !isKnown(f.Member, known)

		misfit := mismatch(f, reference)
		if misfit == "" && foreign {
			misfit = fmt.Sprintf("it has no Raft state, and the cluster of %s does not know it", reference.Name)
		}
		for _, other := range usable {
			if other.Dir == f.Dir && other.Node != f.Node {
				misfit = cmp.Or(misfit, fmt.Sprintf("it is of node %s, and its directory of node %s", f.Identity.Node,
					other.Identity.Node))
			}
			if other.Dir != f.Dir && other.Node == f.Node && misfit == "" {
				return nil, nil, fmt.Errorf("%w: %s and %s are both of node %s; give one directory for each node",
					shard.ErrRestore, other.Name, f.Name, f.Identity.Node)
			}
		}

		switch {
		case misfit == "":
			usable = append(usable, f)
		case f.Name == f.Dir:
			return nil, nil, fmt.Errorf("%w: %s: %s", shard.ErrRestore, f.Name, misfit)
		default:
			f.Unusable = misfit
			unusable = append(unusable, f)
		}
	}

	return usable, unusable, nil
}

// mismatch says why a store is not of the reference's cluster; "" if nothing shows that.
func mismatch(f, reference Found) string {
	mine, theirs := f.Identity, reference.Identity
	bothKnow := len(f.State.Members) > 0 && len(reference.State.Members) > 0

	switch {
	case mine.Cluster != theirs.Cluster || f.Layout != reference.Layout:
		return fmt.Sprintf("it is of another cluster than %s: %q with %d nodes and %d shards, not %q with %d and %d",
			reference.Name, mine.Cluster, f.Layout.Nodes, mine.Shards, theirs.Cluster, reference.Layout.Nodes,
			theirs.Shards)
	case bothKnow && f.State.Incarnation != reference.State.Incarnation:
		return fmt.Sprintf("it is of another cluster than %s: incarnation %s, not %s", reference.Name,
			uuid.UUID(f.State.Incarnation), uuid.UUID(reference.State.Incarnation))
	}

	return ""
}

// isKnown reports whether any state has, or had, a member's store.
func isKnown(member uint64, known []views.State) bool {
	for _, state := range known {
		for _, other := range slices.Concat(state.Members, state.Replaced) {
			if shard.StoreOf(other) == shard.StoreOf(member) {
				return true
			}
		}
	}

	return false
}

// highestNumber returns the highest epoch, Raft index or Raft term that any store knows.
func highestNumber(stores []Found) uint64 {
	var highest uint64
	for _, f := range stores {
		highest = max(highest, f.State.Index, f.Term)
		for _, view := range f.State.Views {
			highest = max(highest, view.Epoch)
		}
		for _, r := range f.Replicas {
			highest = max(highest, r.At.Epoch)
		}
	}

	return highest
}

// Incomplete returns the shards of which no complete copy was found.
func Incomplete(p Plan) []int {
	var shards []int
	for s, winner := range p.Winners {
		if winner.Source != shard.FromComplete {
			shards = append(shards, s)
		}
	}

	return shards
}

// Regressed returns the shards whose complete winner lacks writes that the other, corrupt copy is known to have. The
// recovered cluster drops that copy.
func Regressed(p Plan) []int {
	var shards []int
	for s, winner := range p.Winners {
		if winner.Source != shard.FromComplete {
			continue
		}

		first, second := shard.Pair(p.Layout, s)
		other := first + second - winner.Node
		if shard.ComparePositions(p.Stores[other].Replicas[s].At, p.Stores[winner.Node].Replicas[s].At) > 0 {
			shards = append(shards, s)
		}
	}

	return shards
}
