package router

import (
	"errors"
	"maps"
	"slices"

	"tandem/shard"
)

// Exclusions records the failures of one count or list, so that its next attempt avoids them. Copies share their
// slices and maps.
type Exclusions struct {
	isLate bool // the machine is slow, so an unresponsive node may work

	// The slices are indexed by node.
	unresponsive []bool      // the node did not respond, or has no connection
	unreachable  []bool      // the node has been disconnected for so long that waiting for it is pointless
	split        []splitting // how finely the node's counts are divided into frames

	// The maps are keyed by {node, shard}.
	rejected map[[2]int]bool // the node has responded that it cannot serve the shard
	stuck    map[[2]int]bool // the node has been rejecting the shard for so long that waiting for it is pointless
}

// splitting is how a count divides the shards of a node that has rejected some of them.
type splitting int

const (
	unsplit splitting = iota // one frame for all its shards
	byRoles                  // one frame for each (leader, backup) pair
	byShard                  // one for each shard, so that shards which pause in turn cannot starve a late count
)

// NewExclusions returns an empty set of exclusions.
func NewExclusions() Exclusions {
	return Exclusions{
		unresponsive: make([]bool, shard.MaxNodes),
		unreachable:  make([]bool, shard.MaxNodes),
		split:        make([]splitting, shard.MaxNodes),
		rejected:     map[[2]int]bool{},
		stuck:        map[[2]int]bool{},
	}
}

// Exclude records that a frame failed with err. A node that did not respond is excluded for all shards. A node that
// rejected the frame is excluded only for the frame's shards.
//
// The first time that a node rejects a frame of several shards, the node is not excluded. Instead, later counts query
// it for smaller groups of shards, some of which it may still serve: for example, the shards that it leads but not
// those that it backs up.
func Exclude(excluded Exclusions, f NodeFrame, err error) {
	persistent := errors.Is(err, errPersistent)
	shards := shardsOf(f.message)

	switch {
	case errors.Is(err, errLink):
		excluded.unresponsive[f.node] = true
		excluded.unreachable[f.node] = persistent
	case f.isSurvey, errors.Is(err, errOutdated): // the node's replicas may serve
	case len(shards) > 1 && excluded.split[f.node] == unsplit:
		excluded.split[f.node] = byRoles
	case len(shards) > 1 && excluded.isLate:
		excluded.split[f.node] = byShard
	default:
		for _, s := range shards {
			replica := [2]int{f.node, int(s)}
			excluded.rejected[replica] = true
			excluded.stuck[replica] = persistent
		}
	}
}

// withAvoided returns a copy of excluded.rejected that also excludes each shard's straggler, or else its backup if the
// shard is moving, that is, has a learner. A replica is not excluded if the other one has failed or is out of sync.
// The result is nil if no replica needs to be excluded.
func withAvoided(set *ViewSet, excluded Exclusions, stragglers uint64) (avoided map[[2]int]bool) {
	for s, v := range set.Views {
		isMoving := s < len(set.Topology.Learners) && set.Topology.Learners[s] != shard.NoNode
		node, other := v.Backup, v.Leader
		switch {
		case stragglers>>v.Backup&1 == 1:
		case stragglers>>v.Leader&1 == 1 && v.InSync:
			node, other = other, node
		case !isMoving:
			continue
		}
		if excluded.unresponsive[other] || excluded.rejected[[2]int{other, s}] {
			continue
		}

		if avoided == nil {
			avoided = maps.Clone(excluded.rejected)
		}
		avoided[[2]int{node, s}] = true
	}
	return avoided
}

// withTakeovers returns the views in which to look for a cover, and whether they differ from the real ones. The backup
// of an unreachable leader counts as in sync. It refuses a count, but only it knows whether it can still take over
// through its witness, which on a sick node takes seconds (rule R113).
func withTakeovers(views []shard.View, excluded Exclusions) (assumed []shard.View, differ bool) {
	lacksServer := func(v shard.View) bool { return !v.InSync && excluded.unreachable[v.Leader] }
	if !slices.ContainsFunc(views, lacksServer) {
		return views, false
	}

	assumed = slices.Clone(views)
	for s, v := range views {
		assumed[s].InSync = v.InSync || lacksServer(v)
	}

	return assumed, true
}
