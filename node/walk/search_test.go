package walk

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// storeUsers adds users to shard 2, and returns the ids of those whose name contains "love": every third.
func storeUsers(t *testing.T, db store.DB, stored store.Copy, ids []string) (matching []string) {
	var entries []shard.Entry
	for i, id := range ids {
		name := strings.Repeat("n", 1000)
		if i%500 == 0 { // more than a walk reads ahead
			name = strings.Repeat(name, 40)
		}
		if i%3 == 0 {
			name += "Lovelace"
			matching = append(matching, id)
		}
		entries = append(entries, shard.Entry{Result: shard.Created, ID: id, Name: name, Epoch: 1, LSN: uint64(i + 1)})
	}
	if err := store.WriteBatch(db, store.JoinParts(nil, []store.Part{store.EntriesPart(stored, entries, true, 1)})); err != nil {
		t.Fatal(err)
	}
	return matching
}

// searchShard searches shard 2 for "love", frame by frame.
func searchShard(db store.DB, stored store.Copy, limit uint64, until int64, raw bool) (ids []string, frames int, err error) {
	for hits := (wire.Message{More: true}); hits.More && err == nil; frames++ {
		scanned := bus.ShardScan{Scan: store.OpenScan(db, 2), Counts: stored.Counts}
		_, cursor, _ := StartPage(nodetest.Layout, &scanned, &wire.Message{After: hits.After, Limit: limit})
		scan := scanned.Scan
		if raw {
			scan = store.WithWiped(scan)
		}
		hits, err = SearchPage(scan, cursor, &search.Query{Terms: []search.Term{{Op: search.Contains, Value: `"love"`, Then: 1}}}, until)
		store.CloseScan(scanned.Scan)

		for _, user := range hits.Records {
			if strings.HasSuffix(user.Name, "nLovelace") { // still readable after the scan is closed
				ids = append(ids, user.ID)
			}
		}
	}
	return ids, frames, err
}

func TestSearchContinuesAfterEachLimit(t *testing.T) {
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB
	stored := nodetest.EmptyCopy(db, 2)
	want := storeUsers(t, db, stored, nodetest.SortByKey(nodetest.IDs(2, 2000)))

	for name, c := range map[string]struct {
		limit     uint64
		until     int64
		minFrames int
	}{"users": {7, math.MaxInt64, 90}, "bytes": {1000, math.MaxInt64, 2}, "time": {1000, 0, 100}} {
		got, frames, err := searchShard(db, stored, c.limit, c.until, true)
		if err != nil || !slices.Equal(got, want) || frames < c.minFrames {
			t.Errorf("limited by %s: got %d users in %d frames and error %v, want %d users in at least %d", name, len(got),
				frames, err, len(want), c.minFrames)
		}
	}

	stored.Counts[100]++
	for _, raw := range []bool{false, true} {
		if _, _, err := searchShard(db, stored, 7, 0, raw); !errors.Is(err, shard.ErrScan) {
			t.Errorf("raw %v, with a user lost: got error %v, want ErrScan", raw, err)
		}
	}
}

// A search decodes an id only where it matters. All users tie in the order by group.
func TestSearchComparesIDs(t *testing.T) {
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB
	stored, ids := nodetest.EmptyCopy(db, 2), nodetest.IDs(2, 9)
	storeUsers(t, db, stored, ids)
	slices.Sort(ids)
	scanned := bus.ShardScan{Scan: store.OpenScan(db, 2), Counts: stored.Counts}
	defer store.CloseScan(scanned.Scan)
	_, cursor, _ := StartPage(nodetest.Layout, &scanned, &wire.Message{Limit: 9})

	rank := func(order, id string) []byte {
		m := search.NewMatcher(&search.Query{Order: order})
		search.Matches(m, &shard.Record{ID: id})
		return m.Rank
	}
	for _, q := range []search.Query{
		{Terms: []search.Term{{Field: "id", Op: search.Equal, Value: search.Quote(ids[4]), Then: 1}}},
		{Order: "id", Above: rank("id", ids[3]), Below: rank("id", ids[5])},
		{Order: "group", Above: rank("group", ids[3]), Below: rank("group", ids[5])},
	} {
		hits, err := SearchPage(scanned.Scan, cursor, &q, math.MaxInt64)
		if err != nil || len(hits.Records) != 1 || hits.Records[0].ID != ids[4] {
			t.Errorf("order %q: got %.20v and error %v, want %s", q.Order, hits.Records, err, ids[4])
		}
	}
}

func TestSearchNeverReturnsWipedUsers(t *testing.T) {
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB
	ids := nodetest.SortByKey(nodetest.IDs(2, 600))
	storeUsers(t, db, nodetest.EmptyCopy(db, 2), ids)
	if err := store.WriteBatch(db, store.JoinParts(nil, []store.Part{store.WipePart(2, store.FamilyID(db, 2))})); err != nil {
		t.Fatal(err)
	}
	stored := nodetest.EmptyCopy(db, 2)
	want := storeUsers(t, db, stored, ids[300:])

	if _, _, err := searchShard(db, stored, 1000, math.MaxInt64, true); !errors.Is(err, shard.ErrScan) {
		t.Errorf("raw: got error %v, want ErrScan", err)
	}
	if got, _, err := searchShard(db, stored, 1000, math.MaxInt64, false); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d users and error %v, want %d", len(got), err, len(want))
	}
}
