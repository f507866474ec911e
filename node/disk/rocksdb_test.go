package disk

import (
	"fmt"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// queuedBatches returns a storage whose RocksDB queue has ten batches, each with a write to shards 0 and 2.
func queuedBatches(t *testing.T) *bus.Wiring {
	s := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 2)
	for lsn := uint64(1); lsn <= 10; lsn++ {
		work := bus.RocksDBWork{Sequence: lsn}
		for _, at := range []int{0, 2} {
			entries := []shard.Entry{{Result: shard.Created, ID: fmt.Sprint(lsn), Epoch: 1, LSN: lsn}}
			work.Parts = append(work.Parts, store.EntriesPart(nodetest.EmptyCopy(s.DB, at), entries, true, 1))
		}
		s.RocksDB <- work
	}
	return s
}

// A shard that a scan waits for is written first, including its writes that were still in the loop's input channel.
func TestPriorityCoversQueuedBatches(t *testing.T) {
	s := queuedBatches(t)
	bus.PrioritizeShard(s.Priority, 2)
	go RunRocksDB(WireRocksDB(s))

	first := (<-s.Written)[0]
	if first.Shard != 2 {
		t.Errorf("first write: got shard %d, want 2", first.Shard)
	}
	if first.LSN != 10 {
		t.Errorf("first write: got LSN %d, want 10", first.LSN)
	}
	if err := bus.AwaitRocksDB(s.RocksDB, bus.RocksDBWork{}); err != nil {
		t.Error(err)
	}
}

// The WAL is pruned up to the batch that is reported as flushed. By then, every shard's writes and log position must
// therefore be in RocksDB.
func TestFlushCoversTheWholeBacklog(t *testing.T) {
	s := queuedBatches(t)
	s.RocksDB <- bus.RocksDBWork{Sequence: 10, Flush: true}
	go RunRocksDB(WireRocksDB(s))

	if flushed := <-s.Flushed; flushed.Sequence != 10 {
		t.Errorf("got a flush up to batch %d, want 10", flushed.Sequence)
	}
	applied, err := store.Applied(s.DB)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []int{0, 2} {
		if got := applied[store.FamilyID(s.DB, at)]; got != 10 {
			t.Errorf("shard %d: got batch %d as the last applied, want 10", at, got)
		}
	}
}

func TestScansSeeAWipeThatFollowsOtherRecords(t *testing.T) {
	s := queuedBatches(t)
	go RunRocksDB(WireRocksDB(s))

	entries := store.EntriesPart(nodetest.EmptyCopy(s.DB, 0), nodetest.Entries(), true, 1)
	wipe := store.JoinParts(nil, []store.Part{entries, store.WipePart(2, store.FamilyID(s.DB, 2))})
	if err := bus.AwaitRocksDB(s.RocksDB, bus.RocksDBWork{Batch: wipe}); err != nil {
		t.Fatal(err)
	}

	for at, want := range map[int]bool{0: true, 2: false} {
		scan := store.OpenScan(s.DB, at)
		if users := store.WalkKind(scan, []byte{shard.UserPrefix}); store.Advance(&users) != want {
			t.Errorf("shard %d: got the first user %q, want one: %v", at, users.Key, want)
		}
		store.CloseScan(scan)
	}
}
