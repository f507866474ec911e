// Package spare decides whether a former store can give a shard its lost writes back (rule R100). A former store is
// still on a node's disk, but is not a member of the cluster: it was replaced, drained, set aside or left out of a
// recovery. Start at Choose, which turns a Survey of all copies into a Choice for each shard.
//
// A former store returns like one that has lost its Raft state: in a new generation, with its data, and out of sync.
// A node has only one member, so the former store replaces the node's current store in all shards at once. It therefore
// cannot return while any shard needs the copy in the current store.
package spare
