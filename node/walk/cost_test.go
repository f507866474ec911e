package walk

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/internal/slow"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
	"tandem/wire"
)

// RocksDB's counters of the steps in a memtable, by their numbers in rocksdb/c.h.
const seeksCounter, nextsCounter, prevsCounter = 20, 21, 22

// workOf returns the cost of what a function reads, by RocksDB's own counts. So it includes what no meter has charged.
// The data must be in memtables.
func workOf(isCount bool, read func()) int {
	runtime.LockOSThread() // RocksDB counts for each thread
	defer runtime.UnlockOSThread()

	const enableCount = 2
	grocksdb.SetPerfLevel(enableCount)
	counters := grocksdb.NewPerfContext()
	defer counters.Destroy()
	counters.Reset()
	read()

	// Reading a user takes a seek in each of a scan's two iterators. A count also walks its indexes with both.
	steps := int(counters.Metric(nextsCounter) + counters.Metric(prevsCounter))
	if isCount {
		steps /= 2
	}

	return steps*search.RecordCost + int(counters.Metric(seeksCounter))*search.UserCost/2
}

// someCondition returns a conjunction that selects anything from one of the users to all of them.
func someCondition(rng *rand.Rand, users int) []search.Term {
	is := func(field string, op search.Op, value int) search.Term {
		return search.Term{Field: field, Op: op, Value: strconv.Itoa(value)}
	}
	from, width := rng.IntN(users), users>>rng.IntN(12)

	return pick(rng,
		[]search.Term{is(`"n"`, search.Equal, from)},
		[]search.Term{is(`"n"`, search.Less, width)},
		[]search.Term{is(`"n"`, search.Greater, from), is(`"n"`, search.Less, from+width)},
		[]search.Term{is("created", search.Greater, from), is("created", search.Less, from+width)},
		[]search.Term{is(`"org"`, search.Equal, rng.IntN(8))},
		[]search.Term{is(`"org"`, search.Equal, rng.IntN(4)), is(`"plan"`, search.Equal, rng.IntN(9))},
		[]search.Term{is(`"roles"`, search.Has, pick(rng, 0, 1+rng.IntN(50)))},
		[]search.Term{is("group", search.Equal, rng.IntN(20))})
}

// someCostlyQuery returns a query with up to 35 alternatives, and perhaps a further condition that has no index.
func someCostlyQuery(rng *rand.Rand, users int) (q search.Query) {
	var alternatives [][]search.Term
	for range pick(rng, 0, 1, 1, 1, 2, 5, 35) {
		alternatives = append(alternatives, someCondition(rng, users))
		if rng.IntN(4) == 0 {
			last := &alternatives[len(alternatives)-1]
			*last = append(*last, someCondition(rng, users)...)
		}
	}

	total := len(slices.Concat(alternatives...))
	for _, terms := range alternatives {
		next := len(q.Terms) + len(terms)
		for _, t := range terms {
			at := len(q.Terms)
			t.Then, t.Else = 1, uint64(next-at)
			if at == next-1 {
				t.Then = uint64(total - at)
			}
			if next == total {
				t.Else = 0
			}
			q.Terms = append(q.Terms, t)
		}
	}
	if rng.IntN(3) == 0 {
		q.Terms = append(q.Terms, search.Term{Field: `"plan"`, Op: search.Equal, Value: pick(rng, "1", "9"), Then: 1})
	}

	q.Order, q.Descending = pick(rng, "", "", "", "created", `"n"`, `"org"`, "name"), rng.IntN(2) == 0
	q.Count = q.Order == "" && rng.IntN(2) == 0

	return q
}

// The bound is that of docs/internals/requests.md, in the units of package search.
func TestNoIndexMakesAQueryMuchDearerThanAScan(t *testing.T) {
	slow.Repetition(t, "it compares the costs of many queries over 9,000 indexed users")
	const users = 9000
	const slack = 3300 // 1 ms, since two nodes of three share the 2 ms
	rng := rand.New(rand.NewPCG(5, 6))

	// The oldest users share an organization. Of the others, half are in 1, a quarter in 2, and so on.
	n := newIndexedNode(t, "attributes.n", "attributes.org", "attributes.roles", "created")
	n.peers = nodetest.Layout.Shards/len(numbers) - 1
	var places []string
	for i, id := range someIDs(users / len(numbers)) {
		org := 0
		for i >= users/12 && (org == 0 || rng.IntN(2) == 0) {
			org++
		}
		n.write(shard.Record{ID: id, Name: id, Group: int64(i % 20), Created: int64(1 + i),
			Attributes: fmt.Sprintf(`{"n":%d,"org":%d,"plan":%d,"roles":[0,%d]}`, i, org, i%7, 1+i%50)}, false)
		places = append(places, placeOf(id))
	}
	slices.Sort(places)
	usersUpTo := func(place string) int {
		before, _ := slices.BinarySearch(places, place+"\x00")
		return before
	}

	built, outcomes := n.indexes.Ready, map[bool]int{}
	for range 250 {
		q, limit := someCostlyQuery(rng, users), pick(rng, 1, 20, 100, 1000)
		n.indexes.Ready = built &^ index.Set(rng.Uint32()&rng.Uint32()&rng.Uint32())
		n.frameTurns = pick(rng, 0, 300)

		var got found
		work := workOf(q.Count, func() { got = n.search(q, limit) })
		all, _ := n.scan(q)
		checkFound(t, q, got, all[:min(limit, len(all))], len(all))
		outcomes[got.isBroad && work > 0]++

		// A scan examines all users, unless it fills a page in their stored order.
		scan, returned := users, len(got.ids)
		switch {
		case q.Count:
			returned = 0
		case q.Order == "" && returned == limit:
			scan = usersUpTo(placeOf(got.ids[limit-1]))
		}
		if got.isBroad {
			work += max(scan-usersUpTo(got.after), 0)
		}

		if bound := scan*3/2 + slack + returned*(search.RecordCost+search.UserCost); work > bound {
			t.Errorf("%+v, limit %d: took the work of %d users, and a scan %d; want at most %d", q, limit, work, scan, bound)
		}
	}
	if outcomes[true] < 50 || outcomes[false] < 50 {
		t.Errorf("the indexes gave up on %d queries, and not on %d", outcomes[true], outcomes[false])
	}
}

func TestAFrameEndsWhenItsQueryStopsBeingCheap(t *testing.T) {
	n := newIndexedNode(t, "attributes.org")
	for i, id := range someIDs(5000) {
		n.write(shard.Record{ID: id, Attributes: fmt.Sprintf(`{"org":%d}`, i%20)}, false)
	}
	q := search.Query{Order: "name", Terms: []search.Term{{Field: `"org"`, Op: search.Equal, Value: "1", Then: 1}}}
	cheap := uint64(search.CheapWork(nodetest.Layout.Shards))

	for _, earlier := range []uint64{0, cheap / 2, cheap, cheap + 1} {
		hits, err := n.respond(wire.Message{Set: []uint64{2, 3, 7}, Limit: 20, Selection: &q, Wasted: earlier})
		total := earlier + hits.Wasted
		if err != nil || hits.More != (earlier <= cheap) || total <= cheap {
			t.Errorf("after %d: got the error %v, more = %v and a total of %d", earlier, err, hits.More, total)
		}
		if hits.More && total > cheap+cheap/10 {
			t.Errorf("after %d: the query stayed cheap until %d, want about %d", earlier, total, cheap)
		}
	}
}
