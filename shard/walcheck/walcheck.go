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
// wrote to that shard.
type BatchHead struct {
	Start, Number uint64 // the store's start number, and the batch's number within that start, from 1
	Counts        []PartCount
}

// PieceKind classifies what recovery finds at one place in the WAL.
type PieceKind uint8

// What recovery can find in the WAL.
const (
	WholeBatch  PieceKind = iota + 1 // an intact batch, which the store applies
	PassedBatch                      // an intact batch that the store skips, because it follows unreadable bytes
	BegunBatch                       // the start of a batch whose end cannot be read
	BadPlace                         // bytes that fail their checksum
	CutPlace                         // the data ends in the middle of a batch
)

// Piece is what recovery finds at one place in the WAL.
type Piece struct {
	Kind PieceKind
	Head BatchHead // set for WholeBatch and PassedBatch
}

// Known is what recovery knows about a WAL from sources other than the WAL itself.
type Known struct {
	Synced   BatchHead // header of the last batch known to be synced, without Counts; Number is 0 if unknown
	SameBoot bool      // the machine has not rebooted since Synced was recorded
	Broken   bool      // the WAL belongs to another store, or segments of it are missing or truncated
}

// End says how a WAL ends.
type End uint8

// The ways in which a WAL can end.
const (
	CleanEnd   End = iota // nothing follows the last batch
	TornEnd               // the last batch was still being written, so it was never acknowledged
	DamagedEnd            // batches that were stored cannot be read
)

// Verdict is the result of checking a WAL.
type Verdict struct {
	End     End
	Missing []int // the shards that may have lost writes, in order; may include RaftShard

	// Doubtful means that a TornEnd has bytes that fail their checksum. They may instead be an acknowledged batch that
	// the disk has garbled (rule R102).
	Doubtful bool
}

// Judge distinguishes a torn tail from corruption. pieces describes the WAL in order, and held lists the shards of
// which the store has replicas.
//
// The writes that a crash interrupted must be given as one incomplete batch. Bytes that fail their checksum are then a
// torn write only if no other batch begins after them, and only if the machine went down: a process that dies can
// truncate its last batch, but not garble it. The counts in the headers of later batches show which shards a lost
// batch wrote to. A shard for which no later batch has a count is assumed to have lost writes too.
func Judge(pieces []Piece, held []int, known Known) Verdict {
	all := append(slices.Clone(held), RaftShard)

	run := newLogRun(BatchHead{})
	var gap logGap

	for i := range pieces {
		switch p := &pieces[i]; p.Kind {
		case BadPlace:
			gap.unreadable = true
			gap.garbled = true
		case CutPlace:
			gap.unreadable = true
		case BegunBatch:
			gap.begun = true
			gap.begunAfterUnreadable = gap.begunAfterUnreadable || gap.unreadable
		default:
			// At start-up, a process moves the previous run's writes out of the WAL before it adds any. So batches of
			// earlier runs do not matter, and neither does a gap before a run's first batch.
			if p.Head.Start != run.last.Start {
				run = newLogRun(BatchHead{Start: p.Head.Start, Number: p.Head.Number - 1})
				if p.Head.Number == 1 {
					run.fromFirst = true
					gap = logGap{}
				}
			}

			if gap.unreadable || gap.begun || p.Head.Number != run.last.Number+1 {
				for _, s := range all {
					run.uncertain[s] = true
				}
			}
			addBatch(&run, p)
			gap = logGap{}
		}
	}

	// The gap that remains is the WAL's tail. If that is more than a torn write, any shard may have lost writes in it.
	endsEarly := known.Synced.Number > 0 && isEarlierBatch(run.last, known.Synced)
	corruptTail := gap.begunAfterUnreadable || (gap.garbled && known.SameBoot)
	tailLost := endsEarly || corruptTail || known.Broken

	var verdict Verdict
	for _, s := range all {
		if run.lost[s] || run.uncertain[s] || tailLost {
			verdict.Missing = append(verdict.Missing, s)
		}
	}

	switch {
	case len(verdict.Missing) > 0:
		verdict.End = DamagedEnd
	case gap.unreadable || gap.begun:
		verdict.End = TornEnd
		verdict.Doubtful = gap.garbled
	}

	return verdict
}

// logGap is what recovery has found since the last readable batch.
type logGap struct {
	unreadable           bool // a BadPlace or a CutPlace
	garbled              bool // a BadPlace
	begun                bool // a BegunBatch
	begunAfterUnreadable bool // a BegunBatch that follows unreadable bytes
}

// logRun is what the readable batches say about one run of the process on a store.
type logRun struct {
	last      BatchHead      // the latest readable batch
	fromFirst bool           // the WAL still has the run's first batch, so all totals start from 0
	totals    map[int]uint64 // by shard: the latest PartCount.Total
	lost      map[int]bool   // shards that have certainly lost parts
	uncertain map[int]bool   // shards for which no header has had a count since the last lost batch
}

// newLogRun returns a run of which no batch has been read. The first that can be read follows last.
func newLogRun(last BatchHead) logRun {
	return logRun{last: last, totals: map[int]uint64{}, lost: map[int]bool{}, uncertain: map[int]bool{}}
}

// addBatch adds a readable batch to a run. Each count in its header settles whether that shard has lost parts.
func addBatch(run *logRun, p *Piece) {
	for _, c := range p.Head.Counts {
		complete := !run.uncertain[c.Shard]
		if before, counted := run.totals[c.Shard]; counted || run.fromFirst {
			complete = before+c.Held == c.Total
		}
		skipped := p.Kind == PassedBatch && c.Held > 0
		if !complete || skipped {
			run.lost[c.Shard] = true
		}

		run.totals[c.Shard] = c.Total
		delete(run.uncertain, c.Shard)
	}

	run.last = p.Head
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
	for i := range min(CountedShards, len(held)+1) {
		slot := (int(number%(1<<32))*CountedShards + i) % (len(held) + 1)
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

// Replays reports whether start-up must replay the WAL batch with this sequence number into a column family. applied is
// the sequence number of the last batch that the column family's files contain.
func Replays(applied, sequence uint64) bool { return applied < sequence }
