package store

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/space"
)

// someReservations returns n reservations in key order.
func someReservations(n int) (all []shard.Record) {
	for i := range n {
		all = append(all, shard.Record{ID: fmt.Sprintf("#%02x%030x", i%256, i), Name: "ada", Group: 2, Epoch: 3,
			LSN: uint64(i + 1)})
	}

	return all
}

// readRecords returns all reservations and users of shard 0, checked against their counts.
func readRecords(db DB) (all []shard.Record, c Cursor, err error) {
	scan := OpenScan(db, 0)
	defer CloseScan(scan)

	for c, err = NewCursor(scan); err == nil && !c.Done; {
		var records []shard.Record
		records, c, err = ReadUsers(scan, c, 2, 1<<20)
		all = append(all, records...)
	}

	return all, c, err
}

func TestReservationsSurviveTheWALAndLeaveOnlyAPositionInEvents(t *testing.T) {
	db, c := openEventStore(t)
	c.Reserved = new(uint64)
	kept, released := shard.ReservationID("email", "a@x"), shard.ReservationID("email", "b@x")
	entries := []shard.Entry{
		{Result: shard.Created, ID: kept, Name: "ada", Group: 1},
		{Result: shard.Created, ID: released, Name: "bob", Group: 1},
		{Result: shard.Created, ID: "ada", Email: "a@x"},
		{Result: shard.Updated, ID: kept, Name: "ada,eve", Group: 2},
		{Result: shard.Deleted, ID: released},
	}
	for i := range entries {
		entries[i].Request[0], entries[i].Epoch, entries[i].LSN = byte(i), 3, uint64(i+1)
	}
	part := WithEvents(EntriesPart(c, entries, true, 1), c, entries)
	applyParts(t, db, part)

	if got, err := ReadBatch(JoinParts(nil, []Part{part}), nil); err != nil || !slices.Equal(got[0].Entries, entries) {
		t.Errorf("WAL: got %+v, %v", got, err)
	}
	if got, _, err := ReadWindow(EncodeWindow(entries, 1)); err != nil || !slices.Equal(got, entries) {
		t.Errorf("window: got %+v, %v", got, err)
	}

	events := readEventsOf(t, db, 0, 5, 100, 1<<20)
	placeholder := shard.Entry{Result: shard.Updated, ID: shard.ReservationMark, Epoch: 3, LSN: 4}
	if len(events) != len(entries) || events[3] != placeholder || events[2].Email != "a@x" {
		t.Errorf("events: got %+v, want the user, and only the positions of the reservations", events)
	}

	got, cursor, err := readRecords(db)
	want := []shard.Record{shard.RecordOf(&entries[3]), shard.RecordOf(&entries[2])}
	if err != nil || !slices.Equal(got, want) || cursor.Reserved != 1 || Total(cursor.Counts) != 1 || cursor.Last != 5 {
		t.Errorf("got %+v, %v, with %d reservations up to LSN %d; want %+v", got, err, cursor.Reserved, cursor.Last, want)
	}
}

func TestReservationsOfASnapshotAreCountedAndOutliveTheIndexes(t *testing.T) {
	db, c := openEventStore(t)
	c.Reserved = new(uint64)
	want := someReservations(5)
	applyParts(t, db, RecordsPart(c, want[:2]), RecordsPart(c, want[2:]), WithoutIndexes(Part{}, c.Family, 3))
	Compact(db, 0, space.AllBuckets())

	if got, cursor, err := readRecords(db); err != nil || !slices.Equal(got, want) || Total(cursor.Counts) != 0 {
		t.Errorf("got %+v, %v; want %+v and no users", got, err, want)
	}
	if left, _, err := ReadLeftover(db, 0, true); err != nil || !slices.Equal(left.Reservations, want) || left.Last != 5 {
		t.Errorf("leftover: got %+v, %v; want the reservations, up to LSN 5", left, err)
	}

	applyParts(t, db, RecordsPart(c, want[:1])) // counts one twice
	if _, _, err := readRecords(db); !errors.Is(err, shard.ErrScan) {
		t.Errorf("with a wrong count: got %v, want ErrScan", err)
	}
}

func TestLiveReservationsAreNoGarbageButDeletedOnesAreReclaimed(t *testing.T) {
	const n = 20000
	db, c := openEventStore(t)
	c.Reserved = new(uint64)
	all := someReservations(n)
	applyParts(t, db, RecordsPart(c, all))

	flushErr := FlushShard(db, 0)
	garbage, err := GarbageOf(db, 0, n)
	size, sizeErr := ReservationBytes(db, 0, n)
	if err = errors.Join(flushErr, err, sizeErr); err != nil {
		t.Fatal(err)
	}
	garbage.Overwrites = 100
	if _, due := space.ReclaimSampled(space.WithoutReservations(garbage, n, size), space.Sample{}, 1); due {
		t.Errorf("a compaction is due for %+v, of which %d bytes are live reservations", garbage, size)
	}

	var deletes []shard.Entry
	for i, r := range all {
		deletes = append(deletes, shard.Entry{Result: shard.Deleted, ID: r.ID, Epoch: 3, LSN: uint64(n + 1 + i)})
	}
	applyParts(t, db, EntriesPart(c, deletes, true, 1))
	CompactUsers(db, 0)
	if after, err := GarbageOf(db, 0, 0); err != nil || after.Deletes > 0 || after.Bytes > garbage.Bytes/10 {
		t.Errorf("after the compaction: got %+v, %v; want only metadata", after, err)
	}
}
