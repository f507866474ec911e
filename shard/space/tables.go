package space

import "tandem/shard/internal/base"

// UsualFlushes is RocksDB's default for how many flushes of a shard start a compaction.
const UsualFlushes = 4

// FlushesPerCompaction returns how many flushes of a shard should start a compaction, which rewrites nearly all of it.
// The shard's files have total bytes, of which flushed are in the given number of files that await that compaction.
//
// Flushes that are small for their shard may pile up for twice as long, which halves the compactions. The old versions
// that they replace then take at most a third of the shard, less than the usual number of large flushes can.
func FlushesPerCompaction(files, flushed, total uint64) int {
	const doubled = 2 * UsualFlushes

	// This is doubled*(flushed/files) <= compacted/3, without the divisions.
	compacted := total - min(flushed, total)
	if 3*doubled*flushed <= files*compacted {
		return doubled
	}

	return UsualFlushes
}

const (
	// MaxFlushes is the highest result of FlushesUnderLoad. Each waiting file slows every read and scan a little.
	MaxFlushes = 4 * UsualFlushes

	// LoadPeriod is the time over which a Load is measured, in ns. Changing the number of flushes writes a file, so it
	// should be rare.
	LoadPeriod = 10 * base.Second

	busyShare  = 250     // a shard is busy if a period writes more than one in so many records
	smallShard = 2 << 20 // uncompressed bytes that take only milliseconds to compact
)

// Load is what a replica has applied in one LoadPeriod.
type Load struct {
	Writes, Added uint64 // all writes, and by how much they have raised Records
	Records       uint64 // users and reservations
}

// FlushesUnderLoad adapts FlushesPerCompaction to a shard's load.
//
// A busy shard waits until old versions would take a third of it, so an import, which leaves none, waits longest.
// Waiting longer would speed up updates, but slow down scans, which step over every version. A shard catches up once
// its flushed files exceed what its load explains, which keeps it within Limit. Both are optional, and need Room.
func FlushesUnderLoad(l Load, files, flushed, total uint64, room int64) int {
	usual := FlushesPerCompaction(files, flushed, total)
	isBehind := flushed >= max(toleratedBytes, total/UntidyShare)+untidyAllowance(l, total)
	isBusy := l.Writes*busyShare > l.Records && files > 0

	switch {
	case room < int64(total):
		return usual
	case isBehind:
		return 1
	case !isBusy:
		return usual
	}

	// Old versions that are half as large as the compacted files take a third of the shard.
	compacted := total - min(flushed, total)
	tolerated := max(compacted/2, toleratedBytes)
	replacing := l.Writes - min(l.Writes, l.Added)
	replacedPerFlush := flushed / files * replacing / l.Writes
	for n := MaxFlushes; n > usual; n -= UsualFlushes {
		if uint64(n)*replacedPerFlush <= tolerated {
			return n
		}
	}

	return usual
}

// CompactsAtRest reports whether the node itself must compact a shard, given the arguments of FlushesUnderLoad. There
// are two such cases. In a small, idle shard, each further file is a large part of its size. And if a shard has only
// one file, RocksDB would move it to the next level without compressing it.
func CompactsAtRest(l Load, files, flushed, total uint64, room int64) bool {
	small := l.Writes == 0 && total <= smallShard
	single := files == 1 && flushed == total && flushed > untidyAllowance(l, total)

	return files > 0 && room >= int64(total) && (small || single)
}

// CatchUpPause returns how many ns a node's other shards wait after one has begun to catch up by writing that many
// bytes. All come to rest together, and compacting them in a row would leave too little of the disk for reads.
func CatchUpPause(bytes uint64) int64 {
	const nsPerByte = 100 // 10 MB/s

	return min(int64(bytes)*nsPerByte, LoadPeriod/2)
}
