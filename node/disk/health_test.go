package disk

import (
	"os"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard/diskhealth"
)

// monitoredWiring returns a wiring with RunHealth running, and the disk states that a lease loop would receive.
func monitoredWiring(t *testing.T) (*bus.Wiring, <-chan diskhealth.State) {
	t.Helper()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	w.Config.SlowDisk = 10 * time.Millisecond
	w.DiskHealth = make(chan bus.DiskReport, 64)

	go RunHealth(&w.Node, WireHealth(w))
	return w, w.Leases.Disk
}

// expectStalledOnlyAfter is called while a loop hangs in background work. It checks that the disk counts as healthy
// until request is called, and as stalled from then on.
func expectStalledOnlyAfter(t *testing.T, states <-chan diskhealth.State, request func()) {
	t.Helper()
	select {
	case state := <-states:
		t.Fatalf("background work that delays no request put the disk in state %d", state)
	case <-time.After(200 * time.Millisecond):
	}

	request()
	select {
	case state := <-states:
		if state != diskhealth.Stalled {
			t.Fatalf("got disk state %d, want Stalled", state)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("the disk still counts as healthy although a request waits for a hung loop")
	}
}

// A hung disk always makes its node unready, but suspends its leases only if a neighbour's disk is faster.
func TestHungDiskSuspendsLeasesOnlyIfANeighbourIsFaster(t *testing.T) {
	t.Parallel()
	w, states := monitoredWiring(t)
	beginTurn(w.DiskHealth, bus.WALLoop, true)
	for deadline := time.Now().Add(30 * time.Second); status.DiskHang(w.DiskStats) == ""; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the hang is not reported")
		}
	}
	if state := <-states; state != diskhealth.Stalled {
		t.Fatalf("without a faster neighbour: got disk state %d, want Stalled", state)
	}
	if shown := status.QueryDisk(&w.Storage).State; shown != "slow" {
		t.Fatalf("without a faster neighbour: the status shows the disk as %s, want slow", shown)
	}

	for {
		select {
		case w.PeerFaster <- struct{}{}:
		case state := <-states:
			if state != diskhealth.Slow {
				t.Fatalf("with a faster neighbour: got disk state %d, want Slow", state)
			}
			return
		}
	}
}

// A hang of the WAL loop is detected outside writes too. Here the loop hangs while it starts a new segment on an idle
// node.
func TestHangInIdleRotationIsDetected(t *testing.T) {
	t.Parallel()
	w, states := monitoredWiring(t)
	part := store.RaftPart(store.RaftFamilyID(w.DB), nil, nil)
	l := nodetest.Store(t, w, nodetest.BeginWAL(t, w), part)

	w.ClosedSegments = make(chan bus.Segment) // nobody receives, so the WAL loop blocks
	w.Flushed <- bus.Flush{Sequence: 1}
	go RunWAL(&w.Node, &w.Replicas, WireWAL(w), l)
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
		if _, err := os.Stat(wal.SegmentPath(w.Config.Data, 2)); err == nil {
			break
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}

	expectStalledOnlyAfter(t, states, func() { w.Disk <- []store.Part{part} })
}

// Scans wait for the RocksDB loop, so a hang there is noticed even if too few writes arrive to fill its queue.
func TestHangInRocksDBLoopIsDetected(t *testing.T) {
	t.Parallel()
	w, states := monitoredWiring(t)
	w.RocksDB = make(chan bus.RocksDBWork)
	go RunRocksDB(WireRocksDB(w))
	w.RocksDB <- bus.RocksDBWork{Done: make(chan error)} // nobody receives, so the RocksDB loop blocks

	expectStalledOnlyAfter(t, states, func() { bus.PrioritizeShard(w.Priority, 0) })
}
