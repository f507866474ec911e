package store

import (
	"errors"
	"math"
	"slices"
	"testing"

	"tandem/shard"
)

// openEventStore returns a new store, and its replica of shard 0.
func openEventStore(t *testing.T) (DB, Copy) {
	t.Helper()

	db, err := openForTest(Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Close(db) })

	return db, Copy{Layout: testLayout, Family: FamilyID(db, 0), Counts: &Buckets{}, Values: &Encoder{}}
}

func applyParts(t *testing.T, db DB, parts ...Part) {
	t.Helper()

	if err := WriteBatch(db, JoinParts(nil, parts)); err != nil {
		t.Fatal(err)
	}
}

func readEventsOf(t *testing.T, db DB, after, last uint64, maxEntries, maxBytes int) []shard.Entry {
	t.Helper()

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	events, err := ReadEvents(scan, after, last, maxEntries, maxBytes)
	if err != nil {
		t.Fatal(err)
	}

	return events
}

// eventsUpTo returns events of 1 kB from LSN 1 on. Each has its LSN as its time, and the epoch changes at LSN 21.
func eventsUpTo(last uint64) (events []shard.Entry) {
	for lsn := uint64(1); lsn <= last; lsn++ {
		e := loggedEntry(0, lsn, min(1+lsn/21, 2))
		e.Request, e.Wall = shard.RequestID{}, int64(lsn)
		events = append(events, e)
	}

	return events
}

// Events come back as they were written, and are invisible to readers of the WAL and of the users.
func TestEventsAreStoredWithTheirUsers(t *testing.T) {
	db, c := openEventStore(t)
	entries := someEntries()
	part := WithEvents(EntriesPart(c, entries, true, 1), c, entries)

	logged, err := ReadBatch(JoinParts(nil, []Part{part}), nil)
	if err != nil || len(logged) != 1 || !slices.Equal(logged[0].Entries, entries) {
		t.Errorf("the WAL has %+v, %v; want the entries", logged, err)
	}

	merged, err := MergeParts([]Part{part})
	if err = errors.Join(err, WriteBatch(db, merged)); err != nil {
		t.Fatal(err)
	}

	for i := range entries {
		entries[i].Request = shard.RequestID{}
	}
	if got := readEventsOf(t, db, 0, 10, 100, 1<<20); !slices.Equal(got, entries) {
		t.Errorf("got %+v, want %+v", got, entries)
	}

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	cursor, cursorErr := NewCursor(scan)
	users, cursor, usersErr := ReadUsers(scan, cursor, 10, 1<<20)
	suffix, suffixErr := ReadSuffix(scan)
	if err := errors.Join(cursorErr, usersErr, suffixErr); err != nil || len(users) != 1 || !cursor.Done || suffix.Named != 0 {
		t.Errorf("got the users %+v, the suffix %+v and %v; want one user", users, suffix, err)
	}
}

func TestEventsAreReadFromAnyPositionWithinLimits(t *testing.T) {
	db, c := openEventStore(t)
	all := eventsUpTo(40)
	applyParts(t, db, WithEvents(Part{}, c, all))

	for after := range uint64(41) {
		if got := readEventsOf(t, db, after, 40, 100, 1<<20); !slices.Equal(got, all[after:]) {
			t.Fatalf("after LSN %d: got %d events, want the other %d", after, len(got), 40-after)
		}
	}

	for name, got := range map[string][]shard.Entry{
		"last":       readEventsOf(t, db, 3, 6, 100, 1<<20),
		"maxEntries": readEventsOf(t, db, 3, 40, 3, 1<<20),
		"maxBytes":   readEventsOf(t, db, 3, 40, 100, 2500),
	} {
		if !slices.Equal(got, all[3:6]) {
			t.Errorf("limited by %s: got %d events, want LSNs 4 to 6", name, len(got))
		}
	}
}

func TestTrimKeepsEveryEventThatHasNotExpired(t *testing.T) {
	db, c := openEventStore(t)
	all := eventsUpTo(30)
	all[25].Wall = 0 // the clock went back
	for i := range all {
		applyParts(t, db, WithEvents(EntriesPart(c, all[i:i+1], i == 0, 1), c, all[i:i+1]))
	}

	front, err := FindExpired(db, 0, shard.Expiry{Inherited: shard.Position{Epoch: 99, LSN: math.MaxUint64}, Before: 11})
	if want := (EventFront{Expired: 10, First: 11, Time: 11}); front != want || err != nil {
		t.Fatalf("got %+v, %v; want %+v", front, err, want)
	}
	if err := errors.Join(TrimEvents(db, 0, front.Expired), FlushShard(db, 0)); err != nil {
		t.Fatal(err)
	}
	if got := readEventsOf(t, db, 0, 30, 100, 1<<20); !slices.Equal(got, all[10:]) {
		t.Errorf("got %d events, want those from LSN 11", len(got))
	}

	applyParts(t, db, DiscardEventsPart(0, c.Family))
	if front, err := FindExpired(db, 0, shard.Expiry{}); front != (EventFront{}) || err != nil {
		t.Errorf("after discarding the log: got %+v, %v; want no events", front, err)
	}

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	cursor, _ := NewCursor(scan)
	if users, _, err := ReadUsers(scan, cursor, 100, 1<<20); len(users) != 30 || err != nil {
		t.Errorf("got %d users, %v; want all 30", len(users), err)
	}
}

func TestMalformedEventsAreCorruption(t *testing.T) {
	for name, record := range map[string][2]string{
		"no msgpack":        {string(lsnKey(eventPrefix, 5)), "\xc1"},
		"no events":         {string(lsnKey(eventPrefix, 5)), "\x92\x01\x90"},
		"short key":         {"o1", "\x92\x01\x91\x96\x02\x00\xa1a\xa0\xa0\x00"},
		"LSN less than one": {string(lsnKey(eventPrefix, 0)), "\x92\x01\x91\x96\x02\x00\xa1a\xa0\xa0\x00"},
	} {
		if _, err := decodeEvents([]byte(record[0]), []byte(record[1])); !IsCorruption(err) {
			t.Errorf("%s: got %v, want corruption", name, err)
		}
	}
}

func BenchmarkEntriesPartWithEvents(b *testing.B) {
	c := Copy{Layout: testLayout, Family: 1, Counts: &Buckets{}, Values: &Encoder{}}
	entries := someEntries()[2:3]

	for b.Loop() {
		WithEvents(EntriesPart(c, entries, false, 1), c, entries)
	}
}
