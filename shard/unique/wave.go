package unique

import "tandem/shard"

const (
	jobsPerShard = 48  // well below the writes that a shard can have pending
	maxWave      = 384 // below the requests that a node relays to one other
)

// WaveSize returns how many jobs of a walk or a sweep a node may run at once. Values are spread evenly, so if each node
// does so in proportion to the shards that it leads, every shard gets the same few, however many nodes there are.
func WaveSize(views []shard.View, node int) int {
	led := 0
	for i := range views {
		if views[i].Leader == node {
			led++
		}
	}

	return min(max(led, 1)*jobsPerShard, maxWave)
}
