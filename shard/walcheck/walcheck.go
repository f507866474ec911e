package walcheck

import "slices"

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
		default: // a WholeBatch or a PassedBatch
			// At start-up, a process moves the previous run's writes out of the WAL before it adds any. So batches of
			// earlier runs do not matter, and neither does a gap before a run's first batch.
			if p.Head.Start != run.last.Start {
				run = newLogRun(BatchHead{Start: p.Head.Start, Number: p.Head.Number - 1})
				if p.Head.Number == 1 {
					run.fromFirst = true
					gap = logGap{}
				}
			}

			// If batches are missing before this one, any shard may have had parts in them, until a count settles it.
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
		// Without an earlier total to compare with, a shard is complete only if no batch was lost.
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

// Replays reports whether start-up must replay the WAL batch with this sequence number into a column family. applied is
// the sequence number of the last batch that the column family's files contain.
func Replays(applied, sequence uint64) bool { return applied < sequence }
