package purge

import (
	"time"

	"tandem/node/bus"
	"tandem/shard/index"
)

// reclaim takes the steps of RunReclaim that deal with one replica's garbage.
func reclaim(node *bus.Node, r *reclaimState, info bus.ReplicaInfo) (time.Duration, error) {
	found, err := inspectGarbage(node, r, info)
	if err != nil {
		return 0, err
	}

	plan, err := planCompaction(node, r, info, found, index.Derive(&info.Indexes.Built, node.Layout, found.sampled, nil))
	if !plan.due {
		return 0, err
	}

	return compact(node, r, info, found.garbage, plan)
}
