// Package restore implements "node recover", which turns data directories that were copied at different times into a
// consistent cluster.
//
// Such directories cannot simply be started: a later copy remembers starts of another node that are missing from that
// node's earlier copy, so they reject each other as rolled back (rule R23).
//
// Inspect reads all stores without changing them. MakePlan chooses a store for each node and a winning replica for each
// shard, and Report prints that plan. Apply gives every chosen store the same new Raft state. No user is copied or
// changed here: once the cluster starts, the ordinary repair brings each shard's other replica to the winner's state.
package restore
