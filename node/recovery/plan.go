package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
)

// Plan describes a recovery that has not been applied yet.
type Plan struct {
	Layout   shard.Layout   // Nodes counts node numbers, including unused ones
	Topology shard.Topology // the last known nodes and placement of shards; zero if the nodes have never changed
	Stores   []Found        // by node: the chosen store; Dir is empty if the node has none
	Unused   []Found        // the stores that were not chosen; they stay on disk
	Pairs    [][2]int       // by shard: its two nodes before the recovery, the preferred leader first
	Winners  []shard.Winner // by shard
	Known    []views.State  // the last cluster state of each store that has one
	Epoch    uint64

	Completions map[int]Completion // by shard: the witness's writes to append to the winning replica
}

// MakePlan decides how to recover a cluster from the stores of its directories, at time now in Unix ms. It returns
// shard.ErrRestore if the directories do not belong together.
func MakePlan(all []Found, now int64) (Plan, error) {
	reference, err := referenceStore(all)
	if err != nil {
		return Plan{}, err
	}

	all = excludeLeftOut(all, reference.State.Incarnation)

	p := Plan{Layout: reference.Layout}
	for _, f := range all {
		if len(f.State.Members) > 0 && f.State.Incarnation == reference.State.Incarnation && f.Unusable == "" {
			p.Known = append(p.Known, f.State)
		}
	}

	own, unusable, err := partitionStores(all, reference, p.Known)
	if err != nil {
		return Plan{}, err
	}
	p, err = placeShards(p, own)
	if err != nil {
		return Plan{}, err
	}
	p.Topology = reinstate(p, own)

	p.Unused = unusable
	var usable []Found
	var candidates []shard.ColdStore
	for _, f := range own {
		f.Unusable = whyUnassignable(p, f)
		if f.Unusable != "" {
			f.Outside = true
			p.Unused = append(p.Unused, f)
			continue
		}
		usable = append(usable, f)
		candidates = append(candidates, f.ColdStore)
	}

	chosen, err := shard.ChooseStores(p.Layout, candidates)
	if err != nil {
		return Plan{}, err
	}

	p.Stores = make([]Found, p.Layout.Nodes)
	byNode := make([]shard.ColdStore, p.Layout.Nodes)
	for i, f := range usable {
		if chosen[f.Node] != i {
			p.Unused = append(p.Unused, f)
			continue
		}
		p.Stores[f.Node] = f
		byNode[f.Node] = f.ColdStore
	}

	for s, pair := range p.Pairs {
		if p.Topology.Revision == 0 {
			p.Winners = append(p.Winners, shard.PickWinner(p.Layout, s, byNode))
		} else {
			p.Winners = append(p.Winners, shard.PickMovedWinner(pair, s, byNode))
		}
	}

	p.Completions = planCompletions(p)
	p.Epoch, err = shard.RecoveryEpoch(highestNumber(own), now)

	return p, err
}

// referenceStore returns the store that determines which cluster is recovered. In order of preference, it picks a
// directory's current store that has a Raft state, a set-aside store that has a Raft state, or a store that has lost
// its Raft state.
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

// hasHistory reports whether a store was ever a member of a cluster, or has any writes.
func hasHistory(f Found) bool {
	for _, r := range f.Replicas {
		if r.At.LSN > 0 {
			return true
		}
	}

	return f.Joined
}

// partitionStores separates the stores that belong to the same cluster as reference from the others. It is an error if
// a directory's current store belongs to another cluster. A set-aside store of another cluster is only skipped, because
// it may come from any cluster that once ran in that directory.
func partitionStores(all []Found, reference Found, known []views.State) (usable, unusable []Found, err error) {
	for _, f := range all {
		if f.Unusable != "" {
			unusable = append(unusable, f)
			continue
		}

		// A store that has lost its Raft state counts as part of the cluster only if another store's cluster state
		// lists it as a member.
		foreign := len(f.State.Members) == 0 && len(known) > 0 && hasHistory(f) && !isKnown(f.Member, known)

		reason := mismatch(f, reference, slices.ContainsFunc(all, isResized))
		if reason == "" && foreign {
			reason = fmt.Sprintf("it has no Raft state, and the cluster of %s does not list it as a member",
				reference.Name)
		}
		for _, other := range usable {
			sameNode := other.Identity.Node == f.Identity.Node
			if other.Dir == f.Dir && !sameNode {
				reason = cmp.Or(reason, fmt.Sprintf("it belongs to node %s, but its directory belongs to node %s",
					f.Identity.Node, other.Identity.Node))
			}
			if other.Dir != f.Dir && sameNode && reason == "" {
				return nil, nil, fmt.Errorf("%w: %s and %s both belong to node %s; pass one directory for each node",
					shard.ErrRestore, other.Name, f.Name, f.Identity.Node)
			}
		}

		switch {
		case reason == "":
			usable = append(usable, f)
		case f.Name == f.Dir:
			return nil, nil, fmt.Errorf("%w: %s: %s", shard.ErrRestore, f.Name, reason)
		default:
			f.Unusable = reason
			unusable = append(unusable, f)
		}
	}

	return usable, unusable, nil
}

// mismatch explains why a store does not belong to the same cluster as reference. It returns "" if it finds no
// difference. If resized is set, nodes have been added or drained, so the numbers of nodes are not compared.
func mismatch(f, reference Found, resized bool) string {
	otherNodes := !resized && f.Node != shard.NoNode && f.Layout.Nodes != reference.Layout.Nodes
	bothKnow := len(f.State.Members) > 0 && len(reference.State.Members) > 0

	switch {
	case resized && (f.Identity.Cluster != reference.Identity.Cluster || f.Layout.Shards != reference.Layout.Shards):
		return fmt.Sprintf("it belongs to a different cluster than %s: %q with %d shards, not %q with %d shards",
			reference.Name, f.Identity.Cluster, f.Layout.Shards, reference.Identity.Cluster, reference.Layout.Shards)
	case f.Identity.Cluster != reference.Identity.Cluster || f.Layout.Shards != reference.Layout.Shards || otherNodes:
		return fmt.Sprintf("it belongs to a different cluster than %s: %q with %d nodes and %d shards, "+
			"not %q with %d nodes and %d shards", reference.Name, f.Identity.Cluster, f.Layout.Nodes, f.Layout.Shards,
			reference.Identity.Cluster, reference.Layout.Nodes, reference.Layout.Shards)
	case bothKnow && f.State.Incarnation != reference.State.Incarnation:
		return fmt.Sprintf("it belongs to a different cluster than %s: incarnation %s, not %s", reference.Name,
			uuid.UUID(f.State.Incarnation), uuid.UUID(reference.State.Incarnation))
	}

	return ""
}

// isKnown reports whether any of the known cluster states lists the store with the given member id, as a current or a
// replaced member.
func isKnown(member uint64, known []views.State) bool {
	isStore := func(other uint64) bool { return other != 0 && shard.StoreOf(other) == shard.StoreOf(member) }

	return slices.ContainsFunc(known, func(state views.State) bool {
		return slices.ContainsFunc(slices.Concat(state.Members, state.Replaced), isStore)
	})
}

// highestNumber returns the highest epoch, revision, Raft index or Raft term that any store knows.
func highestNumber(stores []Found) uint64 {
	var highest uint64
	for _, f := range stores {
		highest = max(highest, f.State.Index, f.Term, f.State.Topology.Revision, f.LeftOutIn)
		for _, view := range f.State.Views {
			highest = max(highest, view.Epoch)
		}
		for _, r := range f.Replicas {
			highest = max(highest, r.At.Epoch)
		}
		for _, suffix := range f.Suffixes {
			highest = max(highest, suffix.Marker, suffix.At.Epoch)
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

// Regressed returns the shards that lose writes although their winning replica is complete. Another copy has later
// writes but cannot be used: it is corrupt, its node is not part of the recovered cluster, or it is a witness's suffix
// that is needed and cannot be appended.
func Regressed(p Plan) []int {
	var shards []int
	for s, winner := range p.Winners {
		_, inCopy := laterCopy(p, s)
		suffixes, _ := laterSuffixes(p, ownStores(p), s, recoveredEnd(p, s))
		if (inCopy || len(suffixes) > 0) && winner.Source == shard.FromComplete {
			shards = append(shards, s)
		}
	}

	return shards
}

// laterCopy returns the store with the latest copy of shard s, if that copy is later than the winner's. It considers
// the chosen stores, and the stores of nodes that are not part of the recovered cluster.
func laterCopy(p Plan, s int) (later Found, ok bool) {
	latest := recoveredEnd(p, s)
	for _, f := range slices.Concat(p.Stores, p.Unused) {
		counts := f.Outside || f.Dir != "" && f.Unusable == "" && f.Name == p.Stores[f.Node].Name
		if counts && shard.ComparePositions(f.Replicas[s].At, latest) > 0 {
			latest = f.Replicas[s].At
			later, ok = f, true
		}
	}

	return later, ok
}

// isResized reports whether a store knows that its cluster's nodes have changed.
func isResized(f Found) bool {
	return f.Identity.Slot != nil || f.State.Topology.Revision > 0
}

func byRevision(a, b views.State) int {
	return cmp.Or(cmp.Compare(a.Topology.Revision, b.Topology.Revision), cmp.Compare(a.Index, b.Index))
}

// placeShards sets a plan's topology, its number of nodes and each shard's pair of nodes, from the last known cluster
// state. stores must all belong to the plan's cluster.
func placeShards(p Plan, stores []Found) (Plan, error) {
	var last views.State
	if len(p.Known) > 0 {
		last = slices.MaxFunc(p.Known, byRevision)
		p.Layout.Nodes = len(last.Members)
	} else if i := slices.IndexFunc(stores, isResized); i >= 0 {
		return p, fmt.Errorf("%w: the nodes have changed (the store in %s records an added or drained node), and no "+
			"store has a readable Raft state that lists them; add a directory that has one",
			shard.ErrRestore, stores[i].Name)
	}

	p.Topology = last.Topology
	for s := range p.Layout.Shards {
		if p.Topology.Revision == 0 {
			p.Pairs = append(p.Pairs, shard.TargetOf(p.Layout, &p.Topology, s))
		} else {
			p.Pairs = append(p.Pairs, shard.LastPair(&p.Topology, last.Views[s], s))
		}
	}

	return p, nil
}

// whyUnassignable explains why a store, although it belongs to the cluster, cannot be used for any of its nodes.
// It returns "" if the store can be used.
func whyUnassignable(p Plan, f Found) string {
	slot := shard.SlotAt(p.Topology.Slots, f.Node)
	_, assigned := store.SlotOf(f.Identity)

	switch resized := p.Topology.Revision > 0; {
	case f.Node == shard.NoNode, resized && !assigned && !hasHistory(f):
		// A store that has neither been assigned a number nor been used has only guessed its number from --nodes.
		return "it has not joined the cluster"
	case resized && (slot.Status == shard.SlotEmpty || slot.Name != f.Identity.Node), f.Node >= p.Layout.Nodes:
		return fmt.Sprintf("the last known cluster state does not list %s as node %d", f.Identity.Node, f.Node)
	}

	return ""
}

// reinstate returns the plan's topology, possibly with one drained node put back as leaving. A node is put back if its
// directory was copied before the drain and has the latest complete copy of a shard. The recovered cluster then drains
// it again, which moves that copy to the remaining nodes. The node's number and name must be unused, its address must
// be known, and no other operation may be running.
func reinstate(p Plan, stores []Found) shard.Topology {
	t := p.Topology
	if t.Operation.Kind != shard.NoOperation {
		return t
	}

	for _, f := range stores {
		if f.Node < 0 || f.Node >= len(t.Slots) || t.Slots[f.Node].Status != shard.SlotEmpty ||
			shard.SlotOf(t.Slots, f.Identity.Node) != shard.NoNode || !hasLatestCopy(f, stores) {
			continue
		}

		for _, known := range slices.Backward(slices.SortedFunc(slices.Values(p.Known), byRevision)) {
			if slot := shard.SlotAt(known.Topology.Slots, f.Node); slot.Name == f.Identity.Node {
				slot.Status = shard.SlotLeaving
				t.Slots = slices.Clone(t.Slots)
				t.Slots[f.Node] = slot

				return t
			}
		}
	}

	return t
}

// hasLatestCopy reports whether a store has a complete copy of some shard that is later than those of all other nodes.
func hasLatestCopy(f Found, stores []Found) bool {
	for s, r := range f.Replicas {
		matches := func(other Found) bool {
			o := other.Replicas[s]
			return other.Dir != f.Dir && o.Defect == "" && !o.Learner && shard.ComparePositions(o.At, r.At) >= 0
		}
		if r.At.LSN > 0 && r.Defect == "" && !r.Learner && !slices.ContainsFunc(stores, matches) {
			return true
		}
	}

	return false
}
