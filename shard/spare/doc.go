// Package spare decides what a shard that has lost writes can get from the stores which are on a node's disk, but are
// not members: those that were replaced, drained, set aside or left out of a recovery (rule R100). The manual calls
// them former stores.
//
// Such a store returns like one that has lost its Raft state: in a new generation, with its data, and out of sync.
// It takes the place of its node's member for all shards, so the other shards must be able to do without that one.
package spare
