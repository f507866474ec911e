package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/internal/slow"
	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/views"
	"tandem/shard/walcheck"
)

// loggedBatches creates a store whose WAL has batches with parts of random shards and of Raft. It returns the path and
// contents of the only segment, the shards in each batch by number (from 1), and the block at which each batch ends.
func loggedBatches(t *testing.T, batches int) (path string, file []byte, parts map[uint64][]int, ends []int) {
	t.Helper()
	c, held := Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1}, heldBy(testLayout, 0)
	db, err := openForTest(c)
	if err == nil {
		db, err = AddFamilies(db, held)
	}
	l, bad := BeginLog(db, format.Recovery{}, 1, held)
	if err = errors.Join(err, bad); err != nil {
		t.Fatal(err)
	}
	l = wal.WithSegmentBytes(l, space.MaxSegmentBytes)
	rng := rand.New(rand.NewPCG(1, 2))
	lsns, counts := map[int]uint64{}, map[int]*Buckets{}
	parts = map[uint64][]int{}
	for number := uint64(1); number <= uint64(batches); number++ {
		group := []Part{}
		for range 1 + rng.IntN(3) {
			s := held[rng.IntN(len(held))]
			if rng.IntN(8) == 0 {
				group = append(group, RaftPart(RaftFamilyID(db), []views.SavedEntry{{Key: "h", Value: []byte("hard")}},
					nil))
				parts[number] = append(parts[number], walcheck.RaftShard)
				continue
			}
			if counts[s] == nil {
				counts[s] = &Buckets{}
			}
			lsns[s]++
			entry := loggedEntry(s, lsns[s], 1)
			// Make some batches longer than a block.
			entry.Name = strings.Repeat("n", 1+rng.IntN(2000)*rng.IntN(20)*(rng.IntN(5)/4))
			group = append(group, EntriesPart(Copy{testLayout, s, FamilyID(db, s), counts[s], nil, nil},
				[]shard.Entry{entry}, lsns[s] == 1, 1))
			parts[number] = append(parts[number], s)
		}
		if l, err = Commit(db, l, group...); err != nil {
			t.Fatal(err)
		}
	}
	numbers, _, err := wal.ListSegments(c.Data)
	if err == nil && len(numbers) != 1 {
		err = fmt.Errorf("expected one segment, found %v", numbers)
	}
	path = wal.SegmentPath(c.Data, 1)
	if err == nil {
		file, err = os.ReadFile(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path, file, parts, batchEnds(file)
}

// batchEnds returns the block after each batch of an intact segment.
func batchEnds(file []byte) (ends []int) {
	for _, p := range recovered(file).Pieces {
		ends = append(ends, p.Block+format.BlocksOf(len(p.Batch)))
	}
	return ends
}

// recovered recovers a WAL that consists of one segment.
func recovered(file []byte) format.Recovery {
	h, _ := format.ReadHeader(file)
	return format.End(format.Add(format.Begin(format.Note{LogID: h.LogID}), format.Read(h.LogID, 1, file)), format.Tables{})
}

// judged returns the verdict of walcheck.Judge on such a WAL.
func judged(file []byte, known walcheck.Known) walcheck.Verdict {
	return walcheck.Judge(LogPieces(recovered(file).Pieces), heldBy(testLayout, 0), known)
}

// numbersIn returns the numbers of the intact batches in such a WAL.
func numbersIn(file []byte) []uint64 {
	numbers := []uint64{}
	for _, p := range LogPieces(recovered(file).Pieces) {
		if p.Kind == walcheck.WholeBatch {
			numbers = append(numbers, p.Head.Number)
		}
	}
	return numbers
}

// If a power loss interrupts the last append, the WAL is intact up to the previous batch. That is corruption only if
// the batch is known to have been synced.
func TestTornAppendIsNotCorruption(t *testing.T) {
	t.Parallel()
	_, file, parts, ends := loggedBatches(t, slow.Size(60, 20))
	if whole := numbersIn(file); len(whole) != len(parts) {
		t.Fatalf("got %d intact batches, want %d", len(whole), len(parts))
	}
	rng := rand.New(rand.NewPCG(5, 6))
	for n := len(ends); n > 0; n-- {
		begin := 1
		if n > 1 {
			begin = ends[n-2]
		}
		torn := slices.Clone(file)
		clear(torn[ends[n-1]*format.BlockSize:])
		gone := begin + rng.IntN(ends[n-1]-begin)
		clear(torn[gone*format.BlockSize : (gone+1)*format.BlockSize])
		if left := numbersIn(torn); len(left) != n-1 {
			t.Fatalf("batch %d is torn: got %d intact batches, want all earlier ones", n, len(left))
		}
		if v := judged(torn, walcheck.Known{SameBoot: true}); v.End == walcheck.DamagedEnd {
			t.Fatalf("batch %d is torn: got %+v, want no corruption", n, v)
		}
		v := judged(torn, walcheck.Known{Synced: walcheck.BatchHead{Start: 1, Number: uint64(n)}})
		if v.End != walcheck.DamagedEnd || len(v.Missing) != len(heldBy(testLayout, 0))+1 {
			t.Fatalf("batch %d is torn but known to be synced: got %+v, want all shards corrupt", n, v)
		}
	}
}

// Wherever a bit flips, the verdict lists every shard that lost a part, and Raft if it lost one. It may also list an
// unaffected shard, but only if no later batch head has the shard's count of parts, which would prove that none was
// lost. After a reboot, a lost last batch need not be reported as corruption, since it may never have been stored.
func TestFlippedBitInTheWALIsCorruption(t *testing.T) {
	slow.Repetition(t, "it reads the whole WAL again for each of 900 flipped bits")
	t.Parallel()
	_, file, parts, ends := loggedBatches(t, 60)
	last := uint64(len(parts))
	used := ends[len(ends)-1] * format.BlockSize
	flips, precise := 0, 0
	for at := format.BlockSize; at < used; at += 1 + used/900 {
		bad := slices.Clone(file)
		bad[at] ^= 1 << (at % 8)
		left := numbersIn(bad)
		v := judged(bad, walcheck.Known{})
		hurt := []int{}
		for number, shards := range parts {
			if !slices.Contains(left, number) {
				hurt = append(hurt, shards...)
			}
		}
		flips++
		if len(left) == len(parts)-1 && !slices.Contains(left, last) {
			if same := judged(bad, walcheck.Known{SameBoot: true}); v.End == walcheck.CleanEnd ||
				same.End != walcheck.DamagedEnd {
				t.Fatalf("bit %d of byte %d, in the last batch: got %+v after a reboot and %+v without; want an unclean end and corruption", at%8, at, v, same)
			}
			continue
		}
		for _, s := range hurt {
			if !slices.Contains(v.Missing, s) || v.End != walcheck.DamagedEnd {
				t.Fatalf("bit %d of byte %d: shard %d lost a part, and the verdict is %+v", at%8, at, s, v)
			}
		}
		slices.Sort(hurt)
		if slices.Equal(slices.Compact(hurt), v.Missing) {
			precise++
		}
	}
	if precise < flips/2 {
		t.Errorf("of %d flipped bits, %d led to exactly the affected shards; want at least half", flips, precise)
	}
}

// After replaying a corrupt WAL, every shard that the verdict does not list has all its users.
func TestReplayMatchesTheVerdict(t *testing.T) {
	slow.Repetition(t, "it replays twelve corrupt copies of a store")
	t.Parallel()
	path, file, parts, ends := loggedBatches(t, 40)
	held := heldBy(testLayout, 0)
	wants := map[int]int{}
	for _, shards := range parts {
		for _, s := range shards {
			wants[s]++
		}
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for range 12 {
		c, bad := Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1}, slices.Clone(file)
		if err := os.CopyFS(c.Data, os.DirFS(filepath.Dir(filepath.Dir(path)))); err != nil {
			t.Fatal(err)
		}
		at := format.BlockSize + rng.IntN((ends[len(ends)-1]-1)*format.BlockSize)
		bad[at] ^= 1
		if err := os.WriteFile(wal.SegmentPath(c.Data, 1), bad, 0o644); err != nil {
			t.Fatal(err)
		}
		v := judged(bad, walcheck.Known{})
		db, err := Open(c, Mode{})
		found := format.Recovery{}
		if err == nil {
			found, _, err = RecoverLog(db, c.Data, 0, nil)
		}
		if err == nil {
			err = Replay(db, found)
		}
		if err != nil {
			t.Fatalf("byte %d: %+v: %v", at, v, err)
		}
		for _, s := range held {
			users := 0
			scan := OpenScan(db, s)
			err = WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(_, _ []byte) bool { users++; return true })
			CloseScan(scan)
			if err != nil || !slices.Contains(v.Missing, s) && v.End == walcheck.DamagedEnd && users != wants[s] {
				t.Errorf("byte %d: shard %d has %d users, want %d; verdict %+v, error %v", at, s, users, wants[s], v,
					err)
			}
		}
	}
}
