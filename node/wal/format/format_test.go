package format

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	testLog    = 0x1122334455667788
	testBlocks = 24 // blocks per segment
)

// testSegment is a segment with its bytes.
type testSegment struct {
	number uint64
	bytes  []byte
}

// testLogOf writes batches of mixed sizes, with batch i consisting of the byte i. It recycles files as a node does:
// segment n overwrites the bytes of segment n-3. ends has, for each batch, its segment's index and the block after it.
func testLogOf(rng *rand.Rand, batches int, flushed func(sequence uint64) uint64) (log []testSegment,
	ends [][2]int) {
	var last []byte
	next := testBlocks
	for sequence := uint64(1); sequence <= uint64(batches); sequence++ {
		batch := bytes.Repeat([]byte{byte(sequence)}, 1+rng.IntN(3*maxPayload))
		if need := BlocksOf(len(batch)); next+need+1 > testBlocks {
			file := make([]byte, testBlocks*BlockSize)
			if len(log) >= 3 {
				file = slices.Clone(log[len(log)-3].bytes)
			}
			if len(log) > 0 {
				copy(last[next*BlockSize:], AppendFooter(nil, testLog, uint64(len(log))))
			}
			number := uint64(len(log) + 1)
			copy(file, AppendHeader(nil, Header{testLog, number, flushed(sequence), testBlocks}))
			log, last, next = append(log, testSegment{number, file}), file, 1
		}
		blocks := AppendBatch(nil, testLog, uint64(len(log)), sequence, 0, batch)
		copy(last[next*BlockSize:], blocks)
		next += len(blocks) / BlockSize
		ends = append(ends, [2]int{len(log) - 1, next})
	}
	return log, ends
}

func nothingFlushed(uint64) uint64 { return 0 }

// lagging models a database whose flushes are 40 batches behind the log.
func lagging(sequence uint64) uint64 { return max(sequence, 40) - 40 }

// noteOf returns the note of a database that has flushed exactly what the log's headers state.
func noteOf(log []testSegment) Note {
	n := Note{LogID: testLog, Begun: 1}
	for _, s := range log {
		h, _ := ReadHeader(s.bytes)
		n.Flushed = max(n.Flushed, h.Flushed)
	}
	return n
}

// recoverBy recovers a log as package store does, given the database's note.
func recoverBy(note Note, log []testSegment) Recovery {
	r := Begin(note)
	for _, s := range log {
		r = Add(r, Read(note.LogID, s.number, s.bytes))
	}
	return End(r, Tables{Last: note.Flushed})
}

func recoverLog(log []testSegment) Recovery { return recoverBy(noteOf(log), log) }

// wholeOf returns the sequence numbers of the recovered batches, and fails the test if any has the wrong contents.
func wholeOf(t *testing.T, r Recovery) (sequences []uint64) {
	t.Helper()
	for _, p := range r.Pieces {
		if p.Kind != Whole {
			continue
		}
		sequences = append(sequences, p.Sequence)
		if len(bytes.Trim(p.Batch, string([]byte{byte(p.Sequence)}))) > 0 || len(p.Batch) == 0 {
			t.Fatalf("batch %d differs from what was written", p.Sequence)
		}
	}
	return sequences
}

func kindsOf(r Recovery) (kinds []PieceKind) {
	for _, p := range r.Pieces {
		if p.Kind != Whole {
			kinds = append(kinds, p.Kind)
		}
	}
	return kinds
}

// upTo returns the numbers in [from, to].
func upTo(from, to uint64) (all []uint64) {
	for ; from <= to; from++ {
		all = append(all, from)
	}
	return all
}

func TestIntactLogIsRead(t *testing.T) {
	log, _ := testLogOf(rand.New(rand.NewPCG(1, 1)), 200, nothingFlushed)
	r := recoverLog(log)
	if got := wholeOf(t, r); !slices.Equal(got, upTo(1, 200)) || len(kindsOf(r)) > 0 || r.Last != 200 {
		t.Errorf("got batches %v, defects %v, last batch %d; want 1 to 200 and no defects", got, kindsOf(r), r.Last)
	}
	if r.Damage != "" || len(r.Segments) != len(log) {
		t.Errorf("got corruption %q and %d segments, want none and %d", r.Damage, len(r.Segments), len(log))
	}
}

// A power loss may leave any blocks of the last append unwritten. All earlier batches are recovered, and no corruption
// is reported.
func TestTheLastAppendIsTorn(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	for batches := 1; batches <= 60; batches++ {
		before, _ := testLogOf(rand.New(rand.NewPCG(2, 3)), batches-1, nothingFlushed)
		after, ends := testLogOf(rand.New(rand.NewPCG(2, 3)), batches, nothingFlushed)
		end := ends[batches-1]
		begin := 1
		if batches > 1 && ends[batches-2][0] == end[0] {
			begin = ends[batches-2][1]
		}
		for range 4 {
			torn := slices.Clone(after)
			file := slices.Clone(after[end[0]].bytes)
			old := make([]byte, len(file))
			switch {
			case end[0] < len(before):
				old = before[end[0]].bytes
			case end[0] >= 3:
				old = after[end[0]-3].bytes
			}
			lost := 0
			for block := begin; block < end[1]; block++ {
				if rng.IntN(2) == 0 {
					copy(file[block*BlockSize:(block+1)*BlockSize], old[block*BlockSize:])
					lost++
				}
			}
			torn[end[0]].bytes = file
			r := recoverLog(torn)
			kinds, want := kindsOf(r), uint64(batches)
			if lost > 0 {
				want--
			}
			if got := wholeOf(t, r); !slices.Equal(got, upTo(1, want)) {
				t.Fatalf("%d batches, %d blocks of the last one unwritten: got batches %v, want all complete ones", batches, lost, got)
			}
			if r.Damage != "" || slices.Contains(kinds, Bad) || len(kinds) > 2 || len(kinds) == 2 && kinds[0] != Begun {
				t.Fatalf("%d batches, %d of %d blocks of the last one unwritten: got %v %s, want only a torn end", batches, lost, end[1]-begin, kinds,
					r.Damage)
			}
		}
	}
}

// Whichever bit is flipped, every batch is recovered or a Bad piece shows that one is missing. A flip in the remains of
// an older segment may go unnoticed.
func TestEveryFlippedBitIsDetected(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(4, 4)), 90, nothingFlushed)
	rng, tail := rand.New(rand.NewPCG(4, 5)), ends[len(ends)-1]
	unread := 0
	for segment := range log {
		for block := range testBlocks {
			for range 2 {
				bad := slices.Clone(log)
				file := slices.Clone(log[segment].bytes)
				file[block*BlockSize+rng.IntN(BlockSize)] ^= 1 << rng.IntN(8)
				bad[segment].bytes = file
				r := recoverLog(bad)
				got, kinds := wholeOf(t, r), kindsOf(r)
				live := block > 0 && (segment < tail[0] || block < tail[1])
				if len(got) < 90 && (len(got) != 89 || !slices.Contains(kinds, Bad)) ||
					len(got) == 90 && r.Damage != "" {
					t.Fatalf("segment %d, block %d: got %d batches and defects %v %s; want all 90, or 89 and a Bad piece", segment, block, len(got), kinds,
						r.Damage)
				}
				if live && len(got) == 90 && block < lastWritten(ends, segment) {
					t.Fatalf("segment %d, block %d: a batch with a flipped bit counts as intact", segment, block)
				}
				unread += 90 - len(got)
			}
		}
	}
	if unread == 0 {
		t.Error("no flipped bit has hit a batch")
	}
}

// lastWritten returns the block after the last batch of a segment.
func lastWritten(ends [][2]int, segment int) (block int) {
	for _, end := range ends {
		if end[0] == segment {
			block = end[1]
		}
	}
	return block
}

// Flushed batches, and defects among them, are left out. Later batches are recovered.
func TestFlushedBatchesAreSkipped(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(9, 9)), 200, lagging)
	r := recoverLog(log)
	if got := wholeOf(t, r); r.Note.Flushed == 0 || !slices.Equal(got, upTo(r.Note.Flushed+1, 200)) || len(kindsOf(r)) > 0 {
		t.Fatalf("flushed up to %d: got batches %v and defects %v, want only the later batches", r.Note.Flushed, got, kindsOf(r))
	}
	for n := 0; n < int(r.Note.Flushed)-1; n += 3 {
		end := ends[n]
		bad := slices.Clone(log)
		file := slices.Clone(log[end[0]].bytes)
		file[(end[1]-1)*BlockSize+100] ^= 1
		bad[end[0]].bytes = file
		if got := recoverLog(bad); len(kindsOf(got)) > 0 || len(wholeOf(t, got)) != 200-int(r.Note.Flushed) {
			t.Fatalf("flushed batch %d is corrupt: got defects %v, want none", n+1, kindsOf(got))
		}
	}
	for cut := range len(log) {
		rest := recoverBy(noteOf(log), log[cut:])
		first := uint64(1)
		for n, end := range ends {
			if end[0] < cut {
				first = uint64(n + 2)
			}
		}
		if gone := first > r.Note.Flushed+1; gone != slices.Contains(kindsOf(rest), Bad) {
			t.Errorf("the log begins with batch %d and is flushed up to %d: got defects %v, want Bad only for a gap", first, r.Note.Flushed, kindsOf(rest))
		}
	}
}

// A reader of the current segment sees a batch only once it is complete.
func TestFirstBatchOfAWindow(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(10, 10)), 8, nothingFlushed)
	file := log[0].bytes
	at := BlockSize
	for n := uint64(1); n <= 8; n++ {
		next := First(file[at:at+BlockSize], testLog, 1)
		if next.Blocks == 0 && next.Want > 1 {
			next = First(file[at:at+next.Want*BlockSize], testLog, 1)
		}
		if next.Sequence != n || len(next.Batch) == 0 || at/BlockSize+next.Blocks != ends[n-1][1] {
			t.Fatalf("got, in place of batch %d, %+v", n, next)
		}
		at += next.Blocks * BlockSize
	}
	if next := First(file[at:], testLog, 1); next.Blocks != 0 || next.Closed {
		t.Error("got a batch or a footer after the last batch, want neither")
	}
	copy(file[at:], AppendFooter(nil, testLog, 1))
	if next := First(file[at:], testLog, 1); next.Blocks != 0 || !next.Closed {
		t.Error("the footer after the last batch was not found")
	}
	if first := SequenceOf(file[BlockSize:], testLog, 1); first != 1 {
		t.Errorf("got first batch %d, want 1", first)
	}
}

// The bytes of a block must not change, so that logs written by earlier releases of this format stay readable.
func TestGoldenBlocks(t *testing.T) {
	const (
		header = "84920a65" + "54574c31" + "0807060504030201" + "0900000000000000" + "0000000000000000" + "00000000" +
			"10000000" + "0a00000000000000" + "0004000000000000"
		batch = "fbd5f831" + "54574c31" + "0807060504030201" + "0900000000000000" + "0b00000000000000" + "00000000" +
			"07000000" + "61206261746368" + "000000000000000000"
		footer = "b3cbe89d" + "54574c31" + "0807060504030201" + "0900000000000000" + "0000000000000000" + "00000000" +
			"00000000" + "00000000000000000000000000000000"
	)
	b := AppendHeader(nil, Header{LogID: 0x0102030405060708, Segment: 9, Flushed: 10, Blocks: 1024})
	b = AppendBatch(b, 0x0102030405060708, 9, 11, 0, []byte("a batch"))
	b = AppendFooter(b, 0x0102030405060708, 9)
	for i, want := range []string{header, batch, footer} {
		block := b[i*BlockSize : (i+1)*BlockSize]
		if got := fmt.Sprintf("%x", block[:blockHeaderSize+16]); got != want || !bytes.Equal(block[blockHeaderSize+16:],
			zeros[:maxPayload-16]) {
			t.Errorf("block %d begins with %s, want %s", i, got, want)
		}
	}
	if h, ok := ReadHeader(b); !ok || h != (Header{0x0102030405060708, 9, 10, 1024}) {
		t.Errorf("got header %+v, want the one that was written", h)
	}
}
