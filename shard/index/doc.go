// Package index decides which records a replica's secondary indexes have: how writes change them, and how an index is
// built from existing users or removed while writes continue. Indexes are local to a replica. Only the set of enabled
// indexes is cluster state.
//
// The package is pure. A replica's loop keeps a State, passes every write that it submits to the disk through Maintain,
// and stores the resulting changes in the same batch as the write. A reader outside the loop carries out NextTask, and
// the loop applies its result with Finish.
package index
