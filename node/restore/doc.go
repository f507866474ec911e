// Package restore implements "node recover", which turns data directories that were copied at different times into a
// consistent cluster.
//
// Nodes cannot simply be started on such directories. One node's later copy may record process starts of a second node
// that the second node's earlier copy lacks. The second store is then rejected as a stale copy (rule R23).
//
// Inspect reads all stores without changing them. MakePlan chooses a store for each node and a winning replica for each
// shard, and Report prints that plan. Apply gives every chosen store the same new Raft state. No user is copied or
// changed here: once the cluster starts, the ordinary repair brings each shard's other replica to the winner's state.
//
// If the cluster's nodes have changed, the last topology that any store knows is kept. A winner may then be outside its
// shard's target pair, and the running operation, or else a new one, moves the replicas back.
package restore
