// Package recovery implements "node recover", which turns data directories that were copied at different times into a
// consistent cluster.
//
// Nodes cannot simply be started on such directories. A later copy of node A may record a restart of node B that the
// earlier copy of B has no record of. B's store is then rejected as a stale copy (rule R23).
//
// Inspect reads all stores without changing them. MakePlan chooses a store for each node and a winning replica for each
// shard, and Report prints that plan. Apply appends any writes from witnesses to the winners, and gives every chosen
// store the same new Raft state. It copies no replica: once the cluster starts, the ordinary repair brings each shard's
// other replica to the winner's state.
//
// If the cluster's nodes have changed, the latest topology that any store knows is kept. A winner may then be on a node
// that should no longer hold its shard. After the start, such replicas are moved by the operation that was running, or
// else by a new one, named "rebalance", which cannot be cancelled.
//
// # Special cases
//
//   - A drained node with the latest replica of a shard returns as a leaving node, and is drained again. That fails if
//     another operation is running, its number or name is reused, or no directory knows its address; --allow-loss then
//     gives its writes up. Other drained nodes are ignored.
//   - If the nodes have changed and no directory has a readable Raft state, nothing lists the nodes, and recovery
//     fails.
//   - If all directories predate the first change of the nodes, the founders are recovered.
//   - If a witness's suffix has later writes, but is corrupt or does not continue the winner's log, recovery fails
//     without --allow-loss. It only reports those writes if shard.NeedsSuffix finds that they are not needed.
//   - Directories of formats 5 and 6 can be mixed.
package recovery
