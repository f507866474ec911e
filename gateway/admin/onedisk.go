package admin

import (
	"errors"
	"fmt"
	"slices"

	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// AllowOneDisk has every leader that waits for a second disk continue without one (rule R50). Each node decides that
// for itself, because the same view would strand a shard whose leader is dead. It fails if a node refuses, and no other
// has such a shard.
func AllowOneDisk(cluster Cluster) (result api.OneDisk, refusal error) {
	type response struct {
		textapi.OneDisk
		err error
	}
	ask := func(slot shard.Slot) (r response) {
		_, r.err = exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), changeTimeout, []string{"ALONE"}, &r.OneDisk)
		return r
	}

	result = api.OneDisk{Shards: []int{}, Silent: []api.NodeFailure{}}
	slots := usedSlots(router.CurrentViews(cluster.Router.Views).Topology.Slots)
	for i, r := range askEach(slots, ask) {
		result.Shards = append(result.Shards, r.Shards...)
		if errors.Is(r.err, errRejected) {
			refusal = fmt.Errorf("%s: %w", slots[i].Name, r.err)
		}
		if r.err != nil {
			result.Silent = append(result.Silent, api.NodeFailure{Node: slots[i].Name, Reason: r.err.Error()})
		}
	}
	if len(result.Shards) == 0 {
		return result, refusal
	}
	slices.Sort(result.Shards)

	return result, nil
}
