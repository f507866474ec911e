package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"tandem/node/wal/format"
	"tandem/shard/pipeline"
	"tandem/shard/walcheck"
)

const (
	tornSegment   = 7 // the segment being written, which reuses the previous segment's file
	maxBatchBytes = 9000
	sector        = 512 // the disk's atomic write unit, in bytes
)

// tailWrite is one of the last writes to a WAL before a crash.
type tailWrite struct {
	head                walcheck.BatchHead
	from, to            int // its bytes in the segment
	exclusive, finished bool
}

// walTail is the last segment of a WAL.
type walTail struct {
	logID   uint64
	segment []byte
	writes  []tailWrite
	stored  int // how many of the writes were acknowledged
}

func (t *walTail) write(rng *rand.Rand, write tailWrite, ahead int) {
	write.from = len(t.segment)
	t.segment = format.AppendBatch(t.segment, t.logID, tornSegment, write.head.Number, ahead, anyBatch(rng))
	write.to = len(t.segment)
	t.writes = append(t.writes, write)
}

func anyBatch(rng *rand.Rand) []byte { return make([]byte, 1+rng.IntN(maxBatchBytes)) }

// overlap starts writes after the batch last, and finishes some of them in any order.
func (t *walTail) overlap(rng *rand.Rand, last walcheck.BatchHead) {
	var state pipeline.State
	for range 1 + rng.IntN(10) {
		exclusive := rng.IntN(4) == 0
		if pipeline.MayStart(state, exclusive, 0) && (state.InFlight == 0 || rng.IntN(3) > 0) {
			last.Number++
			t.write(rng, tailWrite{head: last, exclusive: exclusive}, state.InFlight)
			state = pipeline.Start(state, exclusive, 0)
		} else if place := rng.IntN(state.InFlight); !t.writes[t.stored+place].finished {
			t.writes[t.stored+place].finished = true
			var stored int
			state, stored = pipeline.Finish(state, place, 0)
			t.stored += stored
		}
	}
}

// tear builds the bytes at the end of a node's log after a crash or power loss: everything that was synced, and an
// arbitrary subset of the blocks of the batches in flight. Recovery must find the synced batches and recognise the rest
// as a torn write. It uses its own random generator so that it does not alter the seed's run.
func (w *simWorld) tear(n *simNode) {
	rng := rand.New(rand.NewPCG(w.seed, uint64(n.process)<<8|uint64(n.number)))
	l := &n.disk.writeAhead
	log := l.log[max(0, len(l.log)-1-rng.IntN(6)):]
	first := l.number + 1 - uint64(len(log))

	// Every old sector differs from a new one, or a mix of them could be an intact block.
	old := format.AppendBatch(nil, n.member, tornSegment-1, 1, 0, bytes.Repeat([]byte{'o'}, 64*format.BlockSize))

	header := format.Header{LogID: n.member, Segment: tornSegment, Flushed: first - 1, Blocks: len(old) / format.BlockSize}
	t := &walTail{logID: n.member, segment: format.AppendHeader(nil, header), stored: len(log)}
	start := max(1, l.synced.Start)
	for _, b := range log {
		t.write(rng, tailWrite{head: b.head, finished: true}, 0)
		start = b.head.Start
	}
	t.overlap(rng, walcheck.BatchHead{Start: start, Number: l.number})

	for _, write := range t.writes {
		missing := write.from + rng.IntN((write.to-write.from)/format.BlockSize)*format.BlockSize
		garbled := n.lost == n.process && rng.IntN(3) == 0
		for at := write.from; at < write.to && !write.finished; at += format.BlockSize {
			switch {
			case at == missing && garbled: // a mix of old and new sectors
				for _, s := range rng.Perm(format.BlockSize / sector)[:1+rng.IntN(7)] {
					copy(t.segment[at+s*sector:][:sector], old[at+s*sector:])
				}
			case at == missing || rng.IntN(2) == 0:
				copy(t.segment[at:at+format.BlockSize], old[at:])
			}
		}
	}
	t.segment = append(t.segment, old[len(t.segment):]...)

	w.checkEnd(n, t)
	if t.stored > len(log) {
		w.checkDamagedEnd(n, t, len(log)+rng.IntN(t.stored-len(log)), rng.IntN(2) == 0)
	}
}

// recoverTail returns the indexes of the writes that recovery replays, and that of the last of which it sees a block.
func (w *simWorld) recoverTail(n *simNode, t *walTail) (replayed []int, last int, verdict walcheck.Verdict) {
	first := t.writes[0].head.Number
	note := format.Note{LogID: t.logID, Flushed: first - 1, Void: tornSegment - 1, Begun: tornSegment}
	found := format.End(format.Add(format.Begin(note), format.Read(t.logID, tornSegment, t.segment)), format.Tables{})

	kinds := map[format.PieceKind]walcheck.PieceKind{format.Whole: walcheck.WholeBatch, format.Begun: walcheck.BegunBatch,
		format.Bad: walcheck.BadPlace, format.Cut: walcheck.CutPlace}
	var pieces []walcheck.Piece
	for _, p := range found.Pieces {
		piece := walcheck.Piece{Kind: kinds[p.Kind]}
		if p.Kind == format.Whole {
			i := int(p.Sequence - first)
			if i >= len(t.writes) || !t.writes[i].finished {
				w.fail("node %d: WAL recovery returned batch %d, which was never completely written", n.number, p.Sequence)
				break
			}
			piece.Head = t.writes[i].head
			replayed = append(replayed, i)
		}
		pieces = append(pieces, piece)
	}
	known := walcheck.Known{Synced: n.disk.writeAhead.synced, SameBoot: n.lost < n.process, Broken: found.Damage != ""}

	return replayed, int(found.Last - first), walcheck.Judge(pieces, w.heldBy(n), known)
}

// checkEnd checks that recovery finds the acknowledged batches, followed by nothing but a torn tail.
func (w *simWorld) checkEnd(n *simNode, t *walTail) {
	replayed, _, verdict := w.recoverTail(n, t)
	if len(replayed) != t.stored || len(verdict.Missing) > 0 {
		w.fail("node %d: %d batches were acknowledged before a crash, but recovery found %v; want those, and no shard missing writes: %+v",
			n.number, t.stored, replayed, verdict)
	}
	if verdict.End == walcheck.TornEnd {
		w.counters["crash: a torn write at the end of the WAL"]++
	}

	// A doubtful replica whose peer is lost for good needs accept-loss, which only the operator of a recovery runs.
	resolvable := w.recovery != nil || !slices.Contains(w.plan.faults, lostNode)
	if verdict.Doubtful && w.options.has(withTears) && resolvable {
		w.doubt(n)
	}
}

// checkDamagedEnd also flips a bit in an acknowledged batch, or erases a block of it. A flipped bit must at least
// raise a doubt. Unless the verdict is corruption, only the final batch may vanish, or batches that another node has too.
func (w *simWorld) checkDamagedEnd(n *simNode, t *walTail, damaged int, erase bool) {
	block := t.segment[t.writes[damaged].from:][:format.BlockSize]
	block[0] ^= 1
	if erase {
		clear(block)
	}
	replayed, last, verdict := w.recoverTail(n, t)

	for i, write := range t.writes[:t.stored] {
		unnoticed := !slices.Contains(replayed, i) && verdict.End != walcheck.DamagedEnd
		final := i == damaged && last <= i
		if unnoticed && ((write.exclusive && !final) || (!erase && !verdict.Doubtful)) {
			w.fail("node %d: the loss of the acknowledged batch %d passed as a torn tail", n.number, write.head.Number)
		}
	}
}
