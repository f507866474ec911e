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
func queuedBatches(t *testing.T) *bus.Storage {
	s := &bus.Storage{RocksDB: make(chan bus.RocksDBWork, bus.RocksDBQueueSize), Priority: make(chan int, 1),
		Written: make(chan []bus.StoredPosition, 1), Flushed: make(chan bus.Flush, 1), DiskHealth: nodetest.DiscardDiskReports()}
	var err error
	if s.DB, err = store.AddFamilies(nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0).DB, []int{0, 2}); err != nil {
		t.Fatal(err)
	}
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
	bus.PrioritizeShard(s, 2)
	go RunRocksDB(s)
	if written := <-s.Written; written[0].Shard != 2 || written[0].LSN != 10 {
		t.Errorf("first write: got %+v, want shard 2 up to LSN 10", written)
	}
	if err := bus.AwaitRocksDB(s, bus.RocksDBWork{}); err != nil {
		t.Error(err)
	}
}

// The WAL is pruned up to the batch that is reported as flushed. By then, every shard's writes and log position must
// therefore be in RocksDB.
func TestFlushCoversTheWholeBacklog(t *testing.T) {
	s := queuedBatches(t)
	s.RocksDB <- bus.RocksDBWork{Sequence: 10, Flush: true}
	go RunRocksDB(s)
	flushed := <-s.Flushed
	applied, err := store.Applied(s.DB)
	if err != nil || flushed.Sequence != 10 || applied[store.FamilyID(s.DB, 0)] != 10 || applied[store.FamilyID(s.DB, 2)] != 10 {
		t.Errorf("got flushed up to %d, applied %v, error %v; want 10 for both", flushed, applied, err)
	}
}
