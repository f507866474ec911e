package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"tandem/internal/slow"
	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/walcheck"
)

// tailBlocks has the batch of each block that overlappedStore leaves in flight.
var tailBlocks = []uint64{3, 4, 4, 5, 6}

const firstTailBlock = 3

func mustSucceed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// nextUserPart creates a user in shard 0 whose LSN is the sequence number of the log's next batch.
func nextUserPart(db DB, l wal.Log, blocks int) Part {
	entry := loggedEntry(0, l.Sequence+1, 1)
	entry.Name = strings.Repeat("n", 1+(blocks-1)*format.BlockSize)

	return EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil, nil}, []shard.Entry{entry}, false, 1)
}

// submitTogether has batches of the given sizes in flight at once.
func submitTogether(t *testing.T, db DB, a wal.Appender, l wal.Log, blocks ...int) wal.Log {
	t.Helper()
	var err error
	if _, needed := wal.NeedsSegment(l, nil); needed {
		l, err = wal.NextSegment(l, 1)
		mustSucceed(t, err)
	}

	for ahead, n := range blocks {
		var batch []byte
		l, batch = EncodeBatch(db, l, []Part{nextUserPart(db, l, n)}, nil)
		l, err = wal.Submit(a, l, batch, ahead)
		mustSucceed(t, err)
	}
	for range blocks {
		mustSucceed(t, (<-a.Done).Err)
	}

	return l
}

func openOverlapped(t *testing.T, dir string) DB {
	t.Helper()
	db, err := openForTest(Options{Data: dir, Shards: testLayout.Shards, CacheMB: 1})
	mustSucceed(t, err)

	return db
}

// overlappedStore creates a store whose WAL has two acknowledged batches and four that were in flight together. It
// returns the beginning of the segment.
func overlappedStore(t *testing.T) (dir string, segment []byte, a wal.Appender) {
	t.Helper()
	dir = t.TempDir()
	db, err := AddFamilies(openOverlapped(t, dir), []int{0})
	l, beginErr := BeginLog(db, format.Recovery{}, 1, []int{0})
	a, startErr := wal.StartAppender(ForWAL(db), 4)
	mustSucceed(t, err, beginErr, startErr)
	defer Close(db)

	submitTogether(t, db, a, submitTogether(t, db, a, l, 1, 1), 1, 2, 1, 1)
	segment, err = os.ReadFile(wal.SegmentPath(dir, 1))
	mustSucceed(t, err)
	end := slices.Max(batchEnds(segment))
	if end != firstTailBlock+len(tailBlocks) {
		t.Fatalf("the batches end at block %d", end)
	}

	header, _ := format.ReadHeader(segment)
	header.Blocks = end + 2
	copy(segment, format.AppendHeader(nil, header))

	return dir, segment[:header.Blocks*format.BlockSize], a
}

// cutPower returns the segment without the blocks in flight whose bits are set in lost, and the batches before the
// first gap.
func cutPower(segment []byte, lost int) (left []byte, kept []uint64) {
	left, kept = slices.Clone(segment), []uint64{1, 2, 3, 4, 5, 6}
	for i, batch := range tailBlocks {
		if lost>>i&1 == 1 {
			clear(left[(firstTailBlock+i)*format.BlockSize:][:format.BlockSize])
			kept = kept[:min(len(kept), int(batch)-1)]
		}
	}

	return left, kept
}

func TestEveryOutcomeOfOverlappingWrites(t *testing.T) {
	t.Parallel()
	_, segment, _ := overlappedStore(t)

	for outcome := range 1 << len(tailBlocks) {
		left, kept := cutPower(segment, outcome)
		known := walcheck.Known{Synced: walcheck.BatchHead{Start: 1, Number: 2}, SameBoot: true,
			Broken: recovered(left).Damage != ""}
		if got, v := numbersIn(left), judged(left, known); !slices.Equal(got, kept) || v.End == walcheck.DamagedEnd {
			t.Fatalf("outcome %d: got batches %v and %+v, want %v and no corruption", outcome, got, v, kept)
		}
		if outcome == 0 {
			continue
		}

		// The same gap is corruption if anything shows that its batch was stored.
		known.Synced.Number = uint64(len(kept) + 1)
		header, _ := format.ReadHeader(left)
		written := slices.Clip(left[:len(left)-2*format.BlockSize])
		followedBy := func(block []byte) []byte { return slices.Concat(written, block, make([]byte, format.BlockSize)) }
		later := followedBy(format.AppendBatch(nil, header.LogID, 1, 7, 0, make([]byte, format.BlockSize))[:format.BlockSize])
		for evidence, found := range map[string]bool{
			"the sync note": judged(left, known).End == walcheck.DamagedEnd,
			"RocksDB":       format.End(recovered(left), format.Tables{Last: known.Synced.Number}).Damage != "",
			"a later block": judged(later, walcheck.Known{}).End == walcheck.DamagedEnd,
		} {
			if !found {
				t.Errorf("outcome %d: %s proves a loss, but it passes as a torn tail", outcome, evidence)
			}
		}
	}
}

// Batches that were in flight together may all have been acknowledged. So damage to one is corruption, unless the
// machine has rebooted and may have torn it. It then raises a doubt.
func TestFlippedBitAmongOverlappingWrites(t *testing.T) {
	t.Parallel()
	_, segment, _ := overlappedStore(t)

	for i := range tailBlocks {
		for _, at := range []int{0, 5, 17, 35, 100, format.BlockSize - 1} {
			flipped := slices.Clone(segment)
			flipped[(firstTailBlock+i)*format.BlockSize+at] ^= 1
			for _, sameBoot := range []bool{false, true} {
				v := walcheck.Judge(LogPieces(recovered(flipped).Pieces), []int{0}, walcheck.Known{SameBoot: sameBoot})
				if slices.Contains(v.Missing, 0) != sameBoot || v.Doubtful == sameBoot {
					t.Errorf("byte %d of block %d of the tail, same boot %v: got %+v", at, i, sameBoot, v)
				}
			}
		}
	}
}

// A block's sectors matter only in whether they are all new, all old, or mixed with a new or an old header. This tries
// all 256 patterns in each block in flight, and then those four kinds in all blocks at once.
func TestEveryPatternOfTornSectors(t *testing.T) {
	t.Parallel()
	const sector, allOld = 512, 0xff
	_, segment, _ := overlappedStore(t)
	recycled := format.AppendBatch(nil, 1, 0, 1, 0, []byte(strings.Repeat("o", format.BlockSize)))[:format.BlockSize]

	var patterns [][5]uint8 // by block in flight: a bit for each sector that was not written
	for n := range len(tailBlocks) << 8 {
		var pattern [5]uint8
		pattern[n>>8] = uint8(n)
		patterns = append(patterns, pattern)
	}
	for n := range 1 << (2 * len(tailBlocks)) {
		var pattern [5]uint8
		for i := range pattern {
			pattern[i] = []uint8{0, allOld, 0x01, 0xfe}[n>>(2*i)&3]
		}
		patterns = append(patterns, pattern)
	}

	for _, pattern := range patterns {
		left, kept, torn := slices.Clone(segment), []uint64{1, 2, 3, 4, 5, 6}, false
		for i, old := range pattern {
			for s := range format.BlockSize / sector {
				if old>>s&1 == 1 {
					copy(left[(firstTailBlock+i)*format.BlockSize+s*sector:][:sector], recycled[s*sector:])
					kept = kept[:min(len(kept), int(tailBlocks[i])-1)]
					torn = torn || old != allOld
				}
			}
		}

		v := judged(left, walcheck.Known{Synced: walcheck.BatchHead{Start: 1, Number: 2}, Broken: recovered(left).Damage != ""})
		if got := numbersIn(left); !slices.Equal(got, kept) || v.End == walcheck.DamagedEnd || (v.Doubtful && !torn) {
			t.Fatalf("sectors %x: got batches %v and %+v, want %v, no corruption and no needless doubt", pattern, got, v, kept)
		}
	}
}

// recoverOverlapped replays the WAL, and checks that start-up and RocksDB see exactly the given batches.
func recoverOverlapped(t *testing.T, db DB, want []uint64) format.Recovery {
	t.Helper()
	found, seen, err := RecoverLog(db, db.dir, nil, func(seen []uint64, batch []byte) []uint64 {
		return append(seen, binary.LittleEndian.Uint64(batch))
	})
	verdict, verifyErr := VerifyWAL(db.dir, found, []int{0})
	mustSucceed(t, err, verifyErr, Replay(db, found))

	var stored []uint64
	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	mustSucceed(t, WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(_, value []byte) bool {
		user, err := DecodeValue(value)
		stored = append(stored, user.LSN)
		return err == nil
	}))
	slices.Sort(stored)

	if verdict.End == walcheck.DamagedEnd || !slices.Equal(seen, want) || !slices.Equal(stored, want) {
		t.Fatalf("got batches %v, users %v and %+v %s; want %v and no corruption", seen, stored, verdict, found.Damage, want)
	}

	return found
}

// readLogFrom returns the batches that a repair would read.
func readLogFrom(t *testing.T, db DB, from uint64) (read []uint64) {
	t.Helper()
	r, err := wal.OpenReader(ForWAL(db), from)
	for batch := []byte{}; batch != nil && err == nil; {
		if r, batch, err = wal.NextBatch(r); batch != nil {
			read = append(read, binary.LittleEndian.Uint64(batch))
		}
	}
	wal.CloseReader(r)
	mustSucceed(t, err)

	return read
}

// The power fails with every subset of the blocks in flight lost. It fails again after the replay, after the old
// segment has become obsolete, and during the first writes to a new one.
func TestPowerLossDuringOverlappingWritesAndRecovery(t *testing.T) {
	slow.Repetition(t, "it recovers a store four times for each of 32 sets of lost blocks")
	t.Parallel()
	original, segment, appender := overlappedStore(t)

	for lost := range 1 << len(tailBlocks) {
		t.Run(fmt.Sprintf("%05b", lost), func(t *testing.T) {
			dir := t.TempDir()
			left, want := cutPower(segment, lost)
			mustSucceed(t, os.CopyFS(dir, os.DirFS(original)), os.WriteFile(wal.SegmentPath(dir, 1), left, 0o600))

			for start := range uint64(4) {
				db := openOverlapped(t, dir)
				found := recoverOverlapped(t, db, want)

				if start == 0 {
					Close(db)
					continue
				}

				l, err := BeginLog(db, found, start+1, []int{0})
				mustSucceed(t, err)
				switch start {
				case 2:
					l = submitTogether(t, db, appender, l, 1, 1)
					path := wal.SegmentPath(dir, wal.StateOf(l).Segment)
					data, err := os.ReadFile(path)
					mustSucceed(t, err)
					clear(data[format.BlockSize:][:format.BlockSize])
					mustSucceed(t, os.WriteFile(path, data, 0o600))
				case 3:
					l = submitTogether(t, db, appender, l, 1)
					want = append(want, l.Sequence)
				}

				for from := range found.Last + 1 {
					first, _ := slices.BinarySearch(want, from)
					if got := readLogFrom(t, db, from); !slices.Equal(got, want[first:]) {
						t.Fatalf("start %d, reading from batch %d: got %v, want %v", start, from, got, want[first:])
					}
				}
				Close(db)
			}
		})
	}
}
