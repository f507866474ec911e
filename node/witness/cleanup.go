package witness

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// dropInterval is the time between two deletions of unused suffixes. Each deletion stalls RocksDB for tens of
// milliseconds.
const dropInterval = 250 * time.Millisecond

// RunCleanup deletes the stored suffixes of the shards of which this node is no longer the witness, one at a time.
func RunCleanup(node *bus.Node, loops *bus.Replicas) {
	var known []shard.View
	// watchUntil is the time until which the replicas are inspected for unused suffixes. Only a new view can make a
	// suffix unused, so the inspections stop some time after the last view change.
	var watchUntil int64

	for range time.Tick(dropInterval) {
		now := proc.Clock()
		if views := node.State.Load().Views; !slices.Equal(views, known) {
			known = views
			watchUntil = now + shard.UnusedSuffixFor
		}
		if now > watchUntil {
			continue
		}

		for _, info := range bus.InspectReplicas(loops) {
			if !replica.HasUnusedSuffix(&info.State) {
				continue
			}

			watchUntil = now + shard.UnusedSuffixFor
			if now-info.State.Keeping.EndedAt >= shard.UnusedSuffixFor {
				bus.SendEvents(loops, []*replica.Event{{Kind: replica.SuffixDropDue, Shard: info.State.Shard}})
				break
			}
		}
	}
}
