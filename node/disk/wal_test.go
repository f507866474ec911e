package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard/space"
)

// A group of writes that wipes a shard is in RocksDB by the time its positions are reported. Raft's writes get no
// position.
func TestStoredPositions(t *testing.T) {
	queue := make(chan bus.RocksDBWork, 1)
	group := []store.Part{{Shard: 1, Last: 5}, store.WipePart(2, 1), {Raft: true, Last: 9}}
	go func() { (<-queue).Done <- nil }()
	if err := sendToRocksDB(&WALWiring{RocksDB: queue}, group, nil, 0); err != nil {
		t.Fatal(err)
	}

	want := []bus.StoredPosition{
		{Shard: 1, LSN: 5, InRocksDB: true},
		{Shard: 2, Wiped: true, InRocksDB: true},
	}
	if got := storedPositions(group); !slices.Equal(got, want) {
		t.Errorf("got positions %+v, want %+v", got, want)
	}
}

// If the next segment cannot be started, the current one is still the end of the WAL, and must not be pruned.
func TestFailedIdleRotationClosesNoSegment(t *testing.T) {
	dir := t.TempDir()
	wiring := nodetest.Wiring(t, dir, nodetest.Layout, 0)
	log, err := store.Commit(wiring.DB, nodetest.BeginWAL(t, wiring), store.ProbePart(make(chan struct{}, 1)))
	if err != nil {
		t.Fatal(err)
	}
	state := wal.StateOf(log)
	if err = os.Mkdir(wal.SegmentPath(dir, state.Segment+1), 0o700); err != nil {
		t.Fatal(err)
	}

	// The disk must never seem to recover, because that would re-execute the test process.
	wiring.Config.Data = filepath.Join(dir, "missing")
	wiring.ClosedSegments = make(chan bus.Segment, 1)
	wiring.Flushed <- bus.Flush{Sequence: state.Sequence}
	err = RunWAL(&wiring.Node, &wiring.Replicas, WireWAL(wiring), log)

	if !errors.Is(err, fs.ErrExist) {
		t.Errorf("got the error %v, want that the next segment's name is taken", err)
	}
	if len(wiring.ClosedSegments) > 0 {
		t.Errorf("reported as closed: %+v", <-wiring.ClosedSegments)
	}
}

// A write that starts a segment waits for three more syncs. A slower machine only makes this load lighter.
func TestLightWritesRarelyStartASegment(t *testing.T) {
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	go RunPruning(&w.Node, WirePruning(w), nil)

	// 32 writes overflow two of the smallest segments. 120 leave time for a flush, which must not end a segment either.
	writes := slow.Size[uint64](120, 32)
	for lsn := uint64(1); lsn <= writes; lsn++ {
		w.Disk <- []store.Part{writePart(w.DB, 0, lsn)}
		awaitReports(t, stored, 1)
		time.Sleep(150 * time.Millisecond)
	}

	paths, _ := filepath.Glob(filepath.Join(w.Config.Data, "wal", "0*.wal"))
	if newest := slices.Max(paths); newest != wal.SegmentPath(w.Config.Data, 2) {
		t.Errorf("%d writes reached the segment %s, want only the first to be filled", writes, filepath.Base(newest))
	}
}

// A new cluster has no allowance for the writes that found it.
func TestRaftsWritesDoNotEnlargeTheWAL(t *testing.T) {
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	startDisk(t, w)

	for len(w.ClosedSegments) == 0 {
		stored := make(chan struct{}, 1)
		w.Disk <- []store.Part{store.ProbePart(stored)}
		<-stored
		time.Sleep(150 * time.Millisecond)
	}
	if closed := <-w.ClosedSegments; closed.Spare > space.MinSegmentBytes {
		t.Errorf("got the size %d for the next segments, want the smallest", closed.Spare)
	}
}

// The writes never pause for an idle flush, are too few for one by size, and do not fill the burst's last segment.
func TestTheWALShrinksUnderATrickleAfterABurst(t *testing.T) {
	slow.Test(t, "it waits for the 20 s for which the WAL keeps a closed segment")
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	go RunPruning(&w.Node, WirePruning(w), nil)

	var lsn uint64
	write := func(entries uint64) {
		part := store.EntriesPart(nodetest.EmptyCopy(w.DB, 0), nodetest.Log(0, lsn+1, lsn+entries, 1), true, 1)
		w.Disk <- []store.Part{part}
		awaitReports(t, stored, 1)
		lsn += entries
	}
	size := func() int64 {
		stats := store.ReadStats(w.DB)
		return stats.WAL.Bytes + stats.WAL.SpareBytes
	}

	const allowed = 2 * space.MaxSegmentBytes // see space.Limit
	for size() < 2*allowed {
		write(400)
	}
	for trickled := 0; size() > allowed; trickled++ {
		if trickled == 90 {
			t.Fatalf("the WAL still takes %d KiB after %d s of a trickle", size()>>10, trickled)
		}
		write(1)
		time.Sleep(time.Second)
	}
}
