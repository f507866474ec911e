package replica

import (
	"testing"

	"tandem/shard"
)

// The disk reports the batch of an index task with an LSN that was already stored. The backup must not ack it again: a
// leader that has just begun a snapshot would mistake that for the ack of the snapshot (rule R55).
func TestIndexTaskIsNotAcked(t *testing.T) {
	r, effects := drive(replicaAt(1, shard.View{Epoch: 2, Backup: 1}, 0),
		Event{Kind: PositionAsked, Epoch: 2, Stream: 1, Caller: "leader"})
	wantCount(t, "after the position request", effects, SendPosition, 1)

	_, effects = drive(r, Event{Kind: DiskStored, LSN: 7})
	wantCount(t, "after the index task", effects, SendStored, 0)
}

// RocksDB is written later than the WAL. Until RocksDB has a write, readers get it from the overlay, but only once it
// is durable in the WAL.
func TestOverlayServesDurableWrites(t *testing.T) {
	entry := func(lsn uint64, id string, result shard.Result) shard.Entry {
		return shard.Entry{LSN: lsn, ID: id, Result: result, Epoch: 1}
	}
	batch := []shard.Entry{
		entry(1, "ada", shard.Created),
		entry(2, "bob", shard.Created),
		entry(3, "ada", shard.Updated),
		entry(4, "bob", shard.Deleted),
	}
	r := State{Log: Log{Submitted: 4, Overlay: Overlay{Storing: [][]shard.Entry{batch}}}}

	for _, c := range []struct {
		name       string
		event      Event
		ada, bob   uint64 // LSN of the version that the overlay returns, 0 if it returns none
		bobDeleted bool
	}{
		{name: "the creations are synced", event: Event{Kind: DiskStored, LSN: 2}, ada: 1, bob: 2},
		{name: "all writes are synced", event: Event{Kind: DiskStored, LSN: 4}, ada: 3, bobDeleted: true},
		{name: "RocksDB has the creations", event: Event{Kind: TablesWritten, Written: 2}, ada: 3, bobDeleted: true},
		{name: "RocksDB has the update", event: Event{Kind: TablesWritten, Written: 3}, bobDeleted: true},
		{name: "RocksDB has all writes", event: Event{Kind: TablesWritten, Written: 4}},
	} {
		r, _ = Step(r, &c.event, nil)

		if ada, _, _ := Unwritten(&r, "ada"); ada.LSN != c.ada {
			t.Errorf("%s: got ada at LSN %d, want %d", c.name, ada.LSN, c.ada)
		}
		bob, exists, known := Unwritten(&r, "bob")
		if bob.LSN != c.bob {
			t.Errorf("%s: got bob at LSN %d, want %d", c.name, bob.LSN, c.bob)
		}
		if deleted := known && !exists; deleted != c.bobDeleted {
			t.Errorf("%s: got bob as deleted: %v, want %v", c.name, deleted, c.bobDeleted)
		}
	}

	o := r.Log.Overlay
	if len(o.Newest)+len(o.Stored)+len(o.Storing) > 0 {
		t.Errorf("got the overlay %+v at the end, want it empty", o)
	}
	if o.Written != 4 {
		t.Errorf("got RocksDB at LSN %d at the end, want 4", o.Written)
	}
}

// A scan waits for the writes that were stored when it was requested, unless they have been wiped since.
func TestScansWaitForRocksDB(t *testing.T) {
	r := State{Log: Log{Applied: 7, Overlay: Overlay{Written: 5}}}
	from := ScanFrom(&r)

	r.Log.Applied = 9
	if !LacksForScan(&r, from) {
		t.Error("the scan does not wait for writes that were stored before it was requested")
	}

	r.Log.Overlay.Written = 7
	if LacksForScan(&r, from) {
		t.Error("the scan waits for writes that were stored after it was requested")
	}

	r.Log = Log{}
	if LacksForScan(&r, from) {
		t.Error("the scan waits for writes that were wiped")
	}
}
