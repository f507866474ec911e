package walcheck

import (
	"slices"

	"tandem/shard/internal/base"
)

// RaftShard is the shard number that the WAL uses for writes to Raft's state. It is higher than that of any real shard.
const RaftShard = base.MaxShards

// CountedShards is the max number of shards whose PartCount a WAL batch's header includes although the batch does not
// write to them.
const CountedShards = 32

// PartCount counts one shard's parts in the WAL. A batch consists of parts, each of which writes to one shard.
type PartCount struct {
	Shard       int    // a shard number, or RaftShard
	Held, Total uint64 // the shard's parts in this batch, and in all batches since the process started
}

// BatchHead is the header of a WAL batch. It has a PartCount for each shard that the batch writes to, and for some
// other shards in rotation. If a batch is lost, a jump in a shard's total in a later header shows that the lost batch
// wrote to that shard. For example, these headers show that batch 8 wrote to shard 2, but not to shard 1:
//
//	batch 7   shard 1: Held 1, Total 40   shard 2: Held 0, Total 13
//	batch 8   (lost)
//	batch 9   shard 1: Held 2, Total 42   shard 2: Held 0, Total 14
type BatchHead struct {
	Start, Number uint64 // the store's start number, and the batch's number within that start, from 1
	Counts        []PartCount
}

// isEarlierBatch reports whether batch a was written before batch b.
func isEarlierBatch(a, b BatchHead) bool {
	return a.Start < b.Start || (a.Start == b.Start && a.Number < b.Number)
}

// CountParts returns the header of the next batch. parts has the shard of each part in the batch, and held lists the
// store's shards. It updates totals, which is indexed by shard up to RaftShard.
func CountParts(start, number uint64, parts, held []int, totals []uint64) BatchHead {
	h := BatchHead{Start: start, Number: number, Counts: make([]PartCount, 0, len(parts)+CountedShards)}

	for _, s := range parts {
		totals[s]++

		at := slices.IndexFunc(h.Counts, func(c PartCount) bool { return c.Shard == s })
		if at < 0 {
			at = len(h.Counts)
			h.Counts = append(h.Counts, PartCount{Shard: s})
		}
		h.Counts[at].Held++
		h.Counts[at].Total = totals[s]
	}
	written := len(h.Counts)

	// Add the counts of some shards that this batch does not write to, rotating through held and then RaftShard.
	rotation := len(held) + 1
	first := int(uint32(number)) * CountedShards // the low half suffices, and cannot overflow
	for i := range min(CountedShards, rotation) {
		slot := (first + i) % rotation
		s := RaftShard
		if slot < len(held) {
			s = held[slot]
		}

		if !slices.ContainsFunc(h.Counts[:written], func(c PartCount) bool { return c.Shard == s }) {
			h.Counts = append(h.Counts, PartCount{Shard: s, Total: totals[s]})
		}
	}

	return h
}
