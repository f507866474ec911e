package disk

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// A group of writes that wipes a shard is in RocksDB by the time its positions are reported. Raft's writes get no
// position.
func TestStoredPositions(t *testing.T) {
	storage := &bus.Storage{RocksDB: make(chan bus.RocksDBWork, 1)}
	group := []store.Part{{Shard: 1, Last: 5}, store.WipePart(2, 1), {Raft: true, Last: 9}}
	go func() { (<-storage.RocksDB).Done <- nil }()
	if err := sendToRocksDB(storage, group, nil, 0); err != nil {
		t.Fatal(err)
	}
	positions := storedPositions(group)
	if len(positions) != 2 || positions[0].LSN != 5 || !positions[0].InRocksDB || !positions[1].Wiped {
		t.Errorf("got positions %+v, want shard 1 at LSN 5 in RocksDB, and shard 2 wiped", positions)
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
	state := store.StateOf(log)
	if err = os.Mkdir(store.SegmentPath(dir, state.Segment+1), 0o700); err != nil {
		t.Fatal(err)
	}

	// The disk must never seem to recover, because that would re-execute the test process.
	wiring.Config.Data = filepath.Join(dir, "missing")
	wiring.ClosedSegments = make(chan bus.Segment, 1)
	wiring.Flushed <- bus.Flush{Sequence: state.Sequence}
	RunWAL(&wiring.Node, &wiring.Replicas, &wiring.Storage, log)

	if len(wiring.ClosedSegments) > 0 {
		t.Errorf("reported as closed: %+v", <-wiring.ClosedSegments)
	}
}

// The writes never pause for an idle flush, and are too few for one by size.
func TestTheWALGrowsWithABurstAndShrinksUnderATrickle(t *testing.T) {
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)

	var closed bus.Segment
	var lsn uint64
	writeUntil := func(pause time.Duration, done func() bool) {
		for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(pause) {
			if time.Now().After(end) {
				t.Fatalf("with pauses of %v, the last closed segment is %+v", pause, closed)
			}
			lsn++
			w.Disk <- []store.Part{writePart(w.DB, 0, lsn)}
			awaitReports(t, stored, 1)
			if segment, ok := bus.Poll(w.ClosedSegments); ok {
				closed = segment
			}
		}
	}

	writeUntil(0, func() bool { return closed.Bytes > shard.MinSegmentBytes && closed.Spare > closed.Bytes })
	writeUntil(time.Second, func() bool { return closed.Flushed > 0 && closed.Spare <= shard.MinSegmentBytes })

	current, err := os.Stat(store.SegmentPath(w.Config.Data, closed.Number+1))
	if err != nil || current.Size() != shard.MinSegmentBytes {
		t.Errorf("got the segment %+v and the error %v, want the smallest size", current, err)
	}
	if found, _, err := store.RecoverLog(w.DB, w.Config.Data, 0, nil); err != nil || found.Damage != "" {
		t.Errorf("recovery fails with %v, or reports %q", err, found.Damage)
	}
}
