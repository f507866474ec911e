// Package replicas runs the loops that own a node's replicas. A loop passes events to replica.Step and carries out the
// effects.
//
// # Reads
//
// Once the node has started, only the loop that owns a replica serves from its column family, so that loop alone can
// replace the column family. It looks users up in memory only. [RunFetches] reads those that are in no cache, a few at
// a time, and returns the request to the loop (rule R26).
//
// Lists, snapshots and the commands GET, LIST and DIGEST get a scan instead. The loop opens it, which takes
// microseconds, once RocksDB has all that was stored when it was requested (replica.LacksForScan). The requester reads
// and closes it. A scan therefore shows one point in the loop's order of events.
//
// A scan comes with the loop's bucket counts. These run ahead of the scan, because writes are counted when they are
// sent to the disk. Buckets with writes that RocksDB may not have (replica.BucketsAhead) are therefore counted from the
// scan. That takes microseconds per bucket, whereas all 256 would take 1 to 3 ms, many times as long as reading 100
// users.
//
// Package purge gets the column family in a bus.ReplicaInfo. It serves nothing from it, and writes only to erase an
// expired request-id window.
package replicas
