package recovery

// This file decides which stores belong to the cluster that is recovered.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/shard/views"
)

// referenceStore returns the store that determines which cluster is recovered. In order of preference, it picks a
// directory's current store that has a Raft state, a set-aside store that has a Raft state, or a store that has lost
// its Raft state.
func referenceStore(all []Found) (Found, error) {
	for _, wanted := range []func(Found) bool{
		func(f Found) bool { return hasState(f) && isCurrent(f) },
		hasState,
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
		lostState := !hasState(f) && hasHistory(f)
		foreign := lostState && len(known) > 0 && !isKnown(f.Member, known)

		reason := mismatch(f, reference, slices.ContainsFunc(all, isResized))
		if reason == "" && foreign {
			reason = fmt.Sprintf("it has no Raft state, and the cluster of %s does not list it as a member",
				reference.Name)
		}

		// A directory belongs to one node, and a node has one directory.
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
		case isCurrent(f):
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
	otherCluster := f.Identity.Cluster != reference.Identity.Cluster || f.Layout.Shards != reference.Layout.Shards
	otherNodes := !resized && f.Node != shard.NoNode && f.Layout.Nodes != reference.Layout.Nodes
	bothKnow := hasState(f) && hasState(reference)

	switch {
	case resized && otherCluster:
		return fmt.Sprintf("it belongs to a different cluster than %s: %q with %d shards, not %q with %d shards",
			reference.Name, f.Identity.Cluster, f.Layout.Shards, reference.Identity.Cluster, reference.Layout.Shards)
	case otherCluster || otherNodes:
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
