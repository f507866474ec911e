package sim

import (
	"maps"
	"math/rand/v2"

	"tandem/shard/space"
	"tandem/shard/walcheck"
)

// checkReplay checks that a restart recovers every logged write after RocksDB has lost its memtables. Each shard is
// flushed up to a different batch, the log is pruned as early as allowed, and the rest is replayed. It uses its own
// random generator so that it does not alter the seed's run.
func (w *simWorld) checkReplay(n *simNode) {
	l := &n.disk.writeAhead
	if len(l.log) == 0 {
		return
	}
	rng := rand.New(rand.NewPCG(^w.seed, uint64(n.process)<<8|uint64(n.number)))
	flushed, segments := l.number-rng.Uint64N(uint64(len(l.log))+1), []space.LogSegment{}
	for _, b := range l.log {
		if rng.IntN(4) == 0 {
			segments = append(segments, space.LogSegment{Last: b.head.Number, Bytes: 1})
		}
	}
	pruned := uint64(0)
	if k := space.PruneLog(segments, flushed, space.KeepLogFor, rng.IntN(2) == 0, rng.Int64N(4)); k > 0 {
		pruned = segments[k-1].Last
	}
	given, found := copyShards(l.shards), copyShards(l.shards)
	for _, s := range w.heldBy(n) {
		take := func(to *simShard, wanted func(sequence uint64) bool) {
			for _, b := range l.log {
				for i := range b.parts {
					if b.parts[i].shard == s && wanted(b.head.Number) {
						to.take(&b.parts[i])
					}
				}
			}
		}
		applied := flushed + rng.Uint64N(l.number-flushed+1) // RocksDB may have flushed this shard further on its own
		take(given[s], func(uint64) bool { return true })
		take(found[s], func(sequence uint64) bool { return sequence <= applied })
		take(found[s], func(sequence uint64) bool { return sequence > pruned && walcheck.Replays(applied, sequence) })
		if found[s].last != given[s].last || !maps.Equal(found[s].records, given[s].records) {
			w.fail("node %d: shard %d is missing writes after WAL replay: RocksDB had batches up to %d, the WAL was pruned up to %d",
				n.number, s, applied, pruned)
		}
		if !found[s].indexes.equal(given[s].indexes) {
			w.fail("node %d shard %d: WAL replay after batch %d changes the indexes: got %v, want %v", n.number, s, applied,
				found[s].indexes, given[s].indexes)
		}
	}
}
