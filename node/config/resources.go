package config

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"runtime"

	"tandem/internal/proc"
	"tandem/node/internal/cgroup"
	"tandem/node/store"
	"tandem/shard/replica"
)

// Automatic returns the values that the node would choose, for --print-config. Like a start, it may lower GOMAXPROCS.
func (c Config) Automatic() map[string]int {
	members, _ := proc.ParseNodes(cmp.Or(c.Join, c.Nodes)) // incomplete settings can be printed too
	FitThreads(c, members, os.DirFS("/"))

	return map[string]int{
		"cache-mb":  int(StoreOptions(c).CacheMB),
		"loops":     LoopCount(new(c)),
		"colocated": proc.Colocated(c.CPUSettings, members),
	}
}

// FitThreads lowers GOMAXPROCS for colocated processes, and to the CPU quota that it finds below root. Go itself keeps
// at least two threads, which use up a small quota twice as fast, and so are stopped for longer.
func FitThreads(c Config, members []proc.Member, root fs.FS) {
	proc.ShareCPUs(c.CPUSettings, members)

	threads := int(math.Ceil(cgroup.Read(root).Quota))
	if os.Getenv("GOMAXPROCS") == "" && threads > 0 && threads < runtime.GOMAXPROCS(0) {
		runtime.GOMAXPROCS(threads)
	}
}

// LoopCount returns how many loops share the node's replicas. The default is half of GOMAXPROCS, which respects a
// container's CPU quota.
func LoopCount(c *Config) int {
	return cmp.Or(c.Loops, max(1, runtime.GOMAXPROCS(0)/2))
}

// StoreOptions returns the settings that package store needs.
func StoreOptions(c Config) store.Options {
	cacheMB := BlockCacheMB(c.CacheMB, proc.AvailableMemory())

	return store.Options{Data: c.Data, Shards: c.Shards, CacheMB: cacheMB, TableKB: c.TableKB}
}

// Bounds on the block cache's default size. With the maximum, a cluster of three nodes can cache ten million users.
const (
	minDefaultCacheMB = 128
	maxDefaultCacheMB = 512
)

// BlockCacheMB returns the size of the block cache for a value of --cache-mb, given the bytes of available memory.
func BlockCacheMB(setting uint64, memory int64) uint64 {
	mb := uint64(memory >> 20)
	usual := min(max(mb/16, minDefaultCacheMB), maxDefaultCacheMB)

	// A small container needs all but an eighth for its heap, and for the kernel's cache, which holds the blocks
	// compressed.
	return cmp.Or(setting, min(usual, mb/8))
}

// RowCacheSize returns how many users each of the node's replicas may keep in its row cache. Together the row caches
// use at most a quarter of --cache-mb. If that flag is 0, they get a fixed size. Unlike the block cache, they do not
// grow with the machine's memory, because the garbage collector must visit every cached user.
func RowCacheSize(c *Config, shards int) int {
	const maxRows = 1 << 20
	totalBytes := int(cmp.Or(c.CacheMB, minDefaultCacheMB) << 20 / 4)

	return min(totalBytes/shards/replica.RowBytes, maxRows)
}
