package router

import (
	"errors"
	"maps"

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

// withMovingBackups returns a copy of excluded.rejected that also excludes the backup of each moving shard, that is, of
// each shard that has a learner. A backup is not excluded if the shard's leader has failed. The result is nil if no
// backup needs to be excluded.
func withMovingBackups(set *ViewSet, excluded Exclusions) (avoided map[[2]int]bool) {
	for s, learner := range set.Topology.Learners {
		v := set.Views[s]
		if learner == shard.NoNode || excluded.unresponsive[v.Leader] || excluded.rejected[[2]int{v.Leader, s}] {
			continue
		}

		if avoided == nil {
			avoided = maps.Clone(excluded.rejected)
		}
		avoided[[2]int{v.Backup, s}] = true
	}
	return avoided
}
