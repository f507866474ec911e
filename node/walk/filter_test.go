package walk

import (
	"errors"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/wire"
)

func TestTheLimitOnDuplicatesIncludesUnappliedWrites(t *testing.T) {
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB
	ids := nodetest.IDs(2, shard.MaxEmailMatches+1)

	var users []shard.Record
	for _, id := range ids {
		users = append(users, shard.Record{ID: id, Email: "same"})
	}
	stored := nodetest.EmptyCopy(db, 2)
	records := index.Derive(&index.Built{Progress: index.Progress{index.Complete}}, nodetest.Layout, users, nil)
	part := store.WithIndexChanges(store.RecordsPart(stored, users), stored.Family, records)
	if err := store.WriteBatch(db, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}

	scan := store.OpenScan(db, 2)
	defer store.CloseScan(scan)

	writes := []shard.Entry{{Result: shard.Deleted, ID: ids[0]}, {Result: shard.Created, ID: "new", Email: "SAME"}}
	for n, wantErr := range []error{ErrTooMany, nil, ErrTooMany} {
		scanned := &bus.ShardScan{Scan: scan, Unapplied: [][]shard.Entry{writes[:n]}}
		got, _, err := StartEmail(nodetest.Layout, scanned, &wire.Message{Fields: shard.HasEmail, Record: shard.Record{Email: "Same"}})
		if !errors.Is(err, wantErr) || err == nil && got != shard.MaxEmailMatches {
			t.Errorf("after %d writes: got %d users and the error %v, want the error %v", n, got, err, wantErr)
		}
	}
}
