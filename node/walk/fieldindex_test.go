package walk

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
	"tandem/wire"
)

// indexedShard is shard 2 in RocksDB, with its field indexes, and a model of its users.
type indexedShard struct {
	t       *testing.T
	db      store.DB
	stored  store.Copy
	indexes index.State
	users   map[string]shard.Record
	lsn     uint64
}

func newIndexedShard(t *testing.T, names ...string) *indexedShard {
	var fields index.Fields
	copy(fields[shard.NumIndexes:], names)
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB

	return &indexedShard{t: t, db: db, stored: nodetest.EmptyCopy(db, 2), users: map[string]shard.Record{},
		indexes: index.Emptied(index.State{}, index.Enable(0, fields))}
}

func (s *indexedShard) store(part store.Part) {
	if err := store.WriteBatch(s.db, store.JoinParts(nil, []store.Part{part})); err != nil {
		s.t.Fatal(err)
	}
}

// write stores a user as a leader and its replica would, or deletes it.
func (s *indexedShard) write(user shard.Record, deletes bool) {
	s.lsn++
	e := shard.Entry{Result: shard.Created, ID: user.ID, Name: user.Name, Group: user.Group, Attributes: user.Attributes,
		Created: user.Created, Epoch: 1, LSN: s.lsn}
	old, exists := s.users[user.ID]
	s.users[user.ID] = user
	if exists {
		e.Result = shard.Updated
		if deletes {
			e.Result = shard.Deleted
			delete(s.users, user.ID)
		}
		e.Replaced = replacedBy(&s.indexes.Fields, &old, &user, e.Result)
	}

	var changes []index.Change
	s.indexes, changes = index.Maintain(s.indexes, nodetest.Layout, []shard.Entry{e}, nil)
	s.store(store.WithIndexChanges(store.EntriesPart(s.stored, []shard.Entry{e}, s.lsn == 1, 1), s.stored.Family, changes))
}

// search returns the ids and the count of all frames of a search by an index.
func (s *indexedShard) search(q search.Query, limit int) (ids []string, count int, err error) {
	slot, isReady := index.ReadySlot(&s.indexes, q.Index)
	if !isReady {
		s.t.Fatalf("the index on %s is not ready", q.Index)
	}

	for hits := (wire.Message{More: true}); hits.More && err == nil; {
		scan, frame := store.OpenScan(s.db, 2), q
		m := search.NewMatcher(&frame)
		hits, err = SearchIndex(nodetest.Layout, IndexSearch{Scan: scan, Slot: slot, Query: &frame, Matcher: m,
			Ranges: search.Ranges(m, q.Index), After: hits.After, Limit: limit})
		store.CloseScan(scan)

		count += int(hits.Users)
		for _, user := range hits.Records {
			ids = append(ids, user.ID)
		}
	}
	return ids, count, err
}

// scan examines every user of the model. It returns the matches in the order of a search, and their ranks.
func (s *indexedShard) scan(q search.Query) (ids []string, ranks map[string][]byte) {
	m := search.NewMatcher(&q)
	ranks = map[string][]byte{}
	for id, user := range s.users {
		if search.Matches(m, &user) {
			ids, ranks[id] = append(ids, id), bytes.Clone(m.Rank)
		}
	}

	ids = nodetest.SortByKey(ids)
	if search.IsRanked(&q) {
		slices.SortFunc(ids, func(a, b string) int { return bytes.Compare(ranks[a], ranks[b]) })
	}
	return ids, ranks
}

func pick[T any](rng *rand.Rand, among ...T) T { return among[rng.IntN(len(among))] }

func someText(rng *rand.Rand) string {
	return pick(rng, "", "a", "a\x00", "ab", "a b", "12", "é", strings.Repeat("L", 255)+pick(rng, "", "a", "ab", "ac"))
}

func someScalar(rng *rand.Rand) string {
	return pick(rng, "true", "12", "1.2e1", strconv.Itoa(rng.IntN(7)-3), search.Quote(someText(rng)), search.Quote(someText(rng)))
}

func someUser(rng *rand.Rand, id string) shard.Record {
	crowded := someScalar(rng)
	for i := range search.MaxIndexValues {
		crowded += "," + strconv.Itoa(100+i)
	}
	array := fmt.Sprintf("[%s,%s]", someScalar(rng), someScalar(rng))
	object := fmt.Sprintf("{%s:1}", search.Quote(someText(rng)))
	org := pick(rng, someScalar(rng), someScalar(rng), array, array, object, "["+object+"]", "["+crowded+"]", "null", "[]")

	return shard.Record{ID: id, Name: someText(rng), Group: rng.Int64N(2), Created: pick(rng, 0, 255, 256, 1+rng.Int64N(1e6)),
		Attributes: pick(rng, "", `{"org":`+org+`}`, `{"org":`+org+`}`, `{"a":{"org":1},"org":`+org+`}`)}
}

func someQuery(rng *rand.Rand, field string) search.Query {
	q := search.Query{Index: field, Order: pick(rng, "", "", field, field, "id"), Descending: rng.IntN(2) == 0}
	q.Count = q.Order == "" && rng.IntN(2) == 0

	for left := uint64(rng.IntN(4)); left > 0; left-- {
		t := search.Term{Field: field, Op: pick(rng, search.Operators[:7]...).Op, Value: someScalar(rng)}
		switch kind := rng.IntN(8); {
		case kind == 0:
			t = search.Term{Field: "group", Op: search.Equal, Value: "1"}
		case field == "created":
			t.Value = pick(rng, "255", "255.5", "256", "500000")
		case kind <= 2:
			t.Op, t.Value = pick(rng, search.StartsWith, search.HasText, search.HasLooseText), search.Quote(someText(rng))
		case kind == 3 && field != "name":
			t = search.Term{Field: search.Path(field, someText(rng)), Op: search.Present}
		}
		jumps := pick(rng, [2]uint64{1, 0}, [2]uint64{1, 0}, [2]uint64{left, min(1, left-1)}, [2]uint64{0, 1})
		t.Then, t.Else = jumps[0], jumps[1]
		q.Terms = append(q.Terms, t)
	}
	return q
}

func TestIndexEqualsScanAfterEachChange(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s := newIndexedShard(t, "attributes.org", "name", "created")
	ids := nodetest.IDs(2, 40)
	found := 0

	for step := range 600 {
		s.write(someUser(rng, pick(rng, ids...)), rng.IntN(5) == 0)
		if step%150 == 100 {
			s.rebuild()
		}

		for range 8 {
			q := someQuery(rng, pick(rng, `"org"`, `"org"`, "name", "created"))
			if _, ranks := s.scan(q); q.Order != "" { // as from a cursor, and from the matches of other shards
				q.Above, q.Below = ranks[pick(rng, ids...)], ranks[pick(rng, ids...)]
			}

			want, _ := s.scan(q)
			got, count, err := s.search(q, pick(rng, 1, 3, 100))
			switch {
			case err != nil:
				t.Fatalf("step %d, %+v: %v", step, q, err)
			case q.Count && count != len(want):
				t.Fatalf("step %d, %+v: counted %d users, want %d", step, q, count, len(want))
			case !q.Count && !slices.Equal(got, want):
				t.Fatalf("step %d, %+v: got %v, want %v", step, q, got, want)
			}
			found += len(want)
		}
	}
	if found < 10_000 {
		t.Errorf("the queries found only %d users", found)
	}
}

// rebuild clears the indexes and fills them again, which leaves deleted records below the new ones.
func (s *indexedShard) rebuild() {
	if err := store.FlushShard(s.db, 2); err != nil {
		s.t.Fatal(err)
	}
	s.store(store.WithoutIndexes(store.Part{}, s.stored.Family, s.indexes.Ready))

	var kept []shard.Record
	for id, user := range s.users {
		if id[len(id)-1]%2 == 0 {
			kept = append(kept, user)
		} else {
			s.write(user, true)
		}
	}
	s.store(store.WithIndexChanges(store.Part{}, s.stored.Family, index.Derive(&s.indexes.Built, nodetest.Layout, kept, nil)))
}

func TestABroadSearchGivesUp(t *testing.T) {
	const limit, broad = 50, -1
	share := maxSpare / nodetest.Layout.Shards
	users := 4 * share // half have the org 0, and a quarter each 1 and 3

	s := newIndexedShard(t, "attributes.org", "created")
	for i, id := range nodetest.IDs(2, users) {
		s.write(shard.Record{ID: id, Created: int64(1 + i), Attributes: fmt.Sprintf(`{"org":%d}`, i%2*(i%4))}, false)
	}

	half := search.Term{Field: `"org"`, Op: search.Equal, Value: "0", Then: 1}
	quarter := search.Term{Field: `"org"`, Op: search.Equal, Value: "1", Then: 1}
	nobody := search.Term{Field: "group", Op: search.Equal, Value: "1", Then: 1}
	everyone := search.Term{Field: "created", Op: search.Greater, Value: "0", Then: 1}
	for name, c := range map[string]struct {
		query search.Query
		want  int
	}{
		"pages of a common value":         {search.Query{Index: `"org"`, Terms: []search.Term{half}}, users / 2},
		"pages in the order of the index": {search.Query{Index: "created", Order: "created"}, users},
		"a count at the limit":            {search.Query{Index: `"org"`, Terms: []search.Term{quarter}, Count: true}, share},
		"a count beyond it":               {search.Query{Index: `"org"`, Terms: []search.Term{half}, Count: true}, broad},
		"a common value in another order": {search.Query{Index: `"org"`, Terms: []search.Term{half}, Order: "created"}, broad},
		"a condition that rejects them":   {search.Query{Index: `"org"`, Terms: []search.Term{half, nobody}}, broad},
		"a wide range without its order":  {search.Query{Index: "created", Terms: []search.Term{everyone}}, broad},
		"an order with many ties":         {search.Query{Index: `"org"`, Order: `"org"`}, broad},
	} {
		ids, count, err := s.search(c.query, limit)
		got := len(ids) + count
		if errors.Is(err, ErrBroad) {
			got = broad
		}
		if got != c.want {
			t.Errorf("%s: got %d users and the error %v, want %d", name, got, err, c.want)
		}
	}
}

// replacedBy returns the Replaced that a leader gives to a write.
func replacedBy(fields *index.Fields, old, user *shard.Record, result shard.Result) string {
	var before, after index.Values
	for i, name := range fields {
		before[i], after[i] = search.ValueOf(name, old), search.ValueOf(name, user)
	}

	return index.Replaced(fields, &before, &after, result)
}
