package format

import (
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
)

// wantDamage fails the test unless the recovery reports corruption of the log as a whole.
func wantDamage(t *testing.T, r Recovery, format string, args ...any) {
	t.Helper()
	if r.Damage == "" {
		t.Errorf("got %d batches up to %d and defects %v, but no corruption, although: "+format, append([]any{len(wholeOf(t, r)), r.Last,
			kindsOf(r)}, args...)...)
	}
}

// Segments never shrink, so a truncation anywhere is corruption. All batches before it are still recovered.
func TestEveryTruncationIsDetected(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(6, 6)), 70, nothingFlushed)
	rng := rand.New(rand.NewPCG(6, 7))
	for segment := range log {
		for block := range testBlocks {
			short := slices.Clone(log)
			short[segment].bytes = log[segment].bytes[:block*BlockSize+rng.IntN(2)*rng.IntN(BlockSize)]
			want := []uint64{}
			for n, end := range ends {
				if end[0] != segment || end[1] <= block {
					want = append(want, uint64(n+1))
				}
			}
			r := recoverLog(short)
			if got := wholeOf(t, r); !slices.Equal(got, want) {
				t.Fatalf("truncated in block %d of segment %d: got batches %v, want %v", block, segment+1, got, want)
			}
			wantDamage(t, r, "segment %d is truncated in block %d", segment+1, block)
		}
	}
}

// Any missing segment is detected. The newest is recorded in its predecessor's footer or in the database's note. The
// loss of the oldest is noticed if the database has not flushed its batches. Any other leaves a gap in the numbers.
func TestMissingSegmentsAreDetected(t *testing.T) {
	log, _ := testLogOf(rand.New(rand.NewPCG(8, 8)), 200, nothingFlushed)
	for from := range log {
		for to := from + 1; to <= len(log); to++ {
			r := recoverLog(slices.Delete(slices.Clone(log), from, to))
			if to == len(log) {
				wantDamage(t, r, "the segments from %d on are missing", from+1)
			} else if !slices.Contains(kindsOf(r), Bad) {
				t.Errorf("segments %d to %d of %d are missing: got defects %v, want a Bad piece", from+1, to, len(log), kindsOf(r))
			}
		}
	}
}

// A file that is really another segment, of this log or of another log, is detected under any segment's name, even
// under a name that follows the newest segment.
func TestMisplacedSegmentsAreDetected(t *testing.T) {
	log, _ := testLogOf(rand.New(rand.NewPCG(8, 9)), 70, nothingFlushed)
	foreign := []testSegment{}
	for _, s := range log {
		file := slices.Clone(s.bytes)
		for block := range slices.Chunk(file, BlockSize) {
			binary.LittleEndian.PutUint64(block[8:], testLog+1)
			binary.LittleEndian.PutUint32(block, crc32.Checksum(block[4:], castagnoli))
		}
		foreign = append(foreign, testSegment{s.number, file})
	}
	for i := range log {
		for j := range log {
			if i == j {
				continue
			}
			swapped := slices.Clone(log)
			swapped[i].bytes, swapped[j].bytes = log[j].bytes, log[i].bytes
			wantDamage(t, recoverLog(swapped), "segments %d and %d are swapped", i+1, j+1)
			copied := slices.Clone(log)
			copied[i].bytes = log[j].bytes
			wantDamage(t, recoverLog(copied), "segment %d is a copy of %d", i+1, j+1)
		}
		for _, other := range [][]byte{foreign[i].bytes, make([]byte, testBlocks*BlockSize)} {
			replaced := slices.Clone(log)
			replaced[i].bytes = other
			wantDamage(t, recoverLog(replaced), "segment %d belongs to another log, or was never written", i+1)
		}
		added := append(slices.Clone(log), testSegment{uint64(len(log) + 1), log[i].bytes})
		wantDamage(t, recoverLog(added), "a copy of segment %d follows the newest one", i+1)
	}
	wantDamage(t, recoverLog(foreign), "the whole log belongs to another database")
	wantDamage(t, recoverBy(Note{}, log), "the database has no record of a log")
}

func TestRollbackOfDatabaseOrLogIsDetected(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(9, 9)), 200, lagging)
	now := noteOf(log)
	for flushed := range now.Flushed {
		note := now
		note.Flushed = flushed
		wantDamage(t, recoverBy(note, log), "the database was rolled back to batch %d from batch %d", flushed, now.Flushed)
	}
	for n := range log[1:] {
		before := log[:n+1]
		wantDamage(t, recoverBy(now, before), "the log was rolled back to segment %d", n+1)
		// Repeat without the last segment's footer, as in a copy that was made while that segment was still being
		// written.
		open := slices.Clone(before)
		open[n].bytes = slices.Clone(log[n].bytes)
		for _, end := range ends {
			if end[0] == n {
				clear(open[n].bytes[end[1]*BlockSize:])
			}
		}
		note := now
		note.Begun = uint64(n + 2)
		wantDamage(t, recoverBy(note, open), "the log was rolled back to when segment %d was open", n+1)
	}
	wantDamage(t, End(Begin(Note{LogID: testLog}), Tables{Lacked: true}), "the log refers to a replica that the database never had")
	if r := End(Begin(Note{LogID: testLog, Flushed: 7}), Tables{Last: 8}); r.Damage == "" || r.Last != 8 {
		t.Errorf("the database is ahead of the log: got %+v, want corruption and last batch 8", r)
	}
}

// Segments that a start has replayed are obsolete, whatever happens to them. A torn or corrupt end is not reported
// again at the next start, even if nothing was written in between.
func TestObsoleteSegmentsAreIgnored(t *testing.T) {
	log, _ := testLogOf(rand.New(rand.NewPCG(3, 9)), 100, lagging)
	note := Note{LogID: testLog, Flushed: 100, Void: uint64(len(log)), Begun: uint64(len(log))}
	next := Header{testLog, note.Void + 1, 100, testBlocks}
	file := AppendBatch(AppendHeader(nil, next), testLog, next.Segment, 101, 0, []byte{101})
	behind := testSegment{next.Segment, append(file, make([]byte, (testBlocks-2)*BlockSize)...)}
	clean := func(what string, files []testSegment) {
		if r := recoverBy(note, files); len(r.Pieces) > 0 || r.Damage != "" || r.Last != 100 {
			t.Errorf("%s: got unexpected findings %v (%s) with last sequence number %d", what, kindsOf(r), r.Damage, r.Last)
		}
		note := note
		note.Begun++
		if r := recoverBy(note, append(slices.Clone(files), behind)); len(r.Pieces) != 1 || r.Damage != "" || r.Last != 101 {
			t.Errorf("%s, followed by a new batch: got defects %v %s, last batch %d; want an intact log up to 101", what, kindsOf(r), r.Damage, r.Last)
		}
	}
	clean("intact", log)
	clean("pruned", nil)
	for i := range log {
		bad := slices.Clone(log)
		bad[i].bytes = log[i].bytes[:5*BlockSize+1]
		clean("truncated", bad)
		bad[i].bytes = slices.Clone(log[i].bytes)
		for block := range testBlocks {
			bad[i].bytes[block*BlockSize+77] ^= 1
		}
		clean("flipped", bad)
		clean("missing", slices.Delete(slices.Clone(log), i, i+1))
	}
}

// A process may die after creating a segment and before writing a batch to it, whether or not the footer was written.
func TestNewEmptySegmentIsNotCorruption(t *testing.T) {
	log, ends := testLogOf(rand.New(rand.NewPCG(3, 9)), 100, lagging)
	last, end := len(log)-1, ends[99][1]
	file := slices.Clone(log[last-2].bytes)
	copy(file, AppendHeader(nil, Header{testLog, uint64(last + 2), lagging(101), testBlocks}))
	begun := append(slices.Clone(log), testSegment{uint64(last + 2), file})
	for _, noted := range []bool{false, true} {
		if noted {
			begun[last].bytes = slices.Clone(log[last].bytes)
			copy(begun[last].bytes[end*BlockSize:], AppendFooter(nil, testLog, uint64(last+1)))
		}
		r := recoverLog(begun)
		if got := wholeOf(t, r); r.Damage != "" || len(kindsOf(r)) > 0 || r.Last != 100 || got[len(got)-1] != 100 {
			t.Errorf("footer written: %v; got defects %v %s, last batch %d; want an intact log up to 100", noted, kindsOf(r), r.Damage, r.Last)
		}
	}

	// Everything before a footer was durable, so it cannot be torn.
	begun[last].bytes[(end-1)*BlockSize+99] ^= 1
	wantDamage(t, recoverLog(begun), "the last batch before a footer is corrupt")
}
