package main

import (
	"tandem/internal/proc"
	"tandem/node/config"
	"tandem/shard/replica"
)

const (
	// gcPercent is the node's GOGC. The live heap is already large, because it holds all writes of the last 10 s. With
	// a higher GOGC, the page faults on new memory would cost more than the garbage collections that it saves.
	gcPercent = 100

	// heapBase is the part of the heap limit, in bytes, for everything except response buffers and per-shard state.
	heapBase = 256 << 20

	// rocksOverhead is RocksDB's memory besides its block cache: 64 MiB of memtables, 32 MiB for compactions and table
	// readers, and as much for memtables that await their flush and for fragmentation.
	rocksOverhead = 128 << 20
)

// tuneMemory configures the allocators of C and Go for a node.
func tuneMemory(c *config.Config) {
	proc.TuneMalloc()
	replicas := c.Shards // after a healing of three nodes, each survivor has every shard
	proc.TuneRuntime(gcPercent, heapLimit(c, replicas), offHeap(c))
}

// heapLimit returns the soft heap limit in bytes for a node with the given number of replicas. The limit exceeds the
// largest possible live heap; otherwise the collector could run continuously. GOMEMLIMIT overrides it.
func heapLimit(c *config.Config, shards int) int64 {
	perShard := int64(replica.MaxWindow + config.RowCacheSize(c, shards)*replica.RowBytes)
	return heapBase + int64(c.BufferedMB)<<20 + int64(shards)*perShard
}

// offHeap returns the bytes that a node uses outside Go's heap. They count against a container's memory limit, too.
func offHeap(c *config.Config) int64 {
	return int64(config.BlockCacheMB(c.CacheMB, proc.AvailableMemory()))<<20 + rocksOverhead
}
