// Package replicas runs the loops that own a node's replicas. A loop passes events to replica.Step and carries out the
// effects.
//
// # Reads
//
// Once the node has started, only the loop that owns a replica serves from its column family, so that loop alone can
// replace the column family. The loop looks users up in memory only. If a user is in no cache, [RunFetches] reads it
// from disk and returns the request to the loop (rule R26).
//
// Lists, snapshots and the commands GET, LIST and DIGEST read from a scan instead. The loop opens the scan, which takes
// microseconds, so a scan shows one point in the loop's order of events. Except for a snapshot, the opening is deferred
// until RocksDB has every write that was stored before the request (replica.LacksForScan). The requester reads and
// closes the scan.
//
// A scan comes with the loop's bucket counts. The counts may include writes that the scan does not show, because writes
// are counted when they are sent to the disk. For buckets with such writes (replica.BucketsAhead), the count is
// therefore read from the scan. That takes microseconds per bucket. Reading all 256 counts would take 1 to 3 ms, many
// times as long as reading 100 users.
//
// Package purge gets the column family in a bus.ReplicaInfo. It serves nothing from it, and writes only to erase
// expired request ids and events.
//
// # Witnesses
//
// A witness stores a suffix of a shard's log: the writes that an absent backup lacks. Work that is too slow for a
// replica loop runs beside it. [SendSuffix] reads a suffix that no longer changes, from a scan of its own, for a backup
// that takes over. [ShareSuffix] reads a growing one, for a leader that repairs its backup. [RunSuffixLimits] limits
// the size and age of the node's suffixes, and [RunSuffixCleanup] deletes unused ones.
package replicas
