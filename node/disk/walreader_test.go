package disk

import (
	"errors"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
)

// logWiring returns a node whose WAL interleaves count entries of each of two shards, with a running index.
func logWiring(t *testing.T, count uint64) *bus.Wiring {
	t.Helper()
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2, 5)
	points, l := make([][]IndexPoint, wiring.Layout.Shards), nodetest.BeginWAL(t, wiring)
	for first := uint64(1); first <= count; first += 30 {
		parts, last := []store.Part{}, min(first+29, count)
		for _, s := range []int{2, 5} {
			entries := []shard.Entry{}
			for lsn := first; lsn <= last; lsn++ {
				entries = append(entries, nodetest.Entry(s, lsn, 1))
			}
			part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, s), entries, first == 1, 1)
			parts = append(parts, part)
		}
		l = nodetest.Store(t, wiring, l, parts...)
		stored := []bus.StoredPosition{{Shard: 2, LSN: last}, {Shard: 5, LSN: last}}
		points = AddIndexPoints(points, bus.IndexUpdate{Sequence: wal.StateOf(l).Sequence, Positions: stored})
	}
	wiring.IndexLookups = make(chan bus.IndexLookup)
	go RunWALIndex(wiring.IndexUpdates, wiring.IndexLookups, points)
	return wiring
}

// startReader starts a reader on a WAL built by logWiring. It runs until the test ends.
func startReader(t *testing.T, count uint64) (*bus.Wiring, chan<- WALRequest) {
	wiring, requests := logWiring(t, count), make(chan WALRequest, 4)
	t.Cleanup(func() { close(requests) })
	go RunWALReader(&wiring.Node, wiring.DB, wiring.IndexLookups, requests)
	return wiring, requests
}

// expectEntries requests up to count entries starting at first, and checks that they end at last.
func expectEntries(t *testing.T, requests chan<- WALRequest, s int, first, count, last uint64) {
	t.Helper()
	found := make(chan WALResponse, 1)
	requests <- WALRequest{s, []shard.Position{{Epoch: 1, LSN: 1}}, first, 1 << 20, int(count), 0, found}
	response := <-found
	if response.Err != nil || len(response.Entries) == 0 {
		t.Fatalf("shard %d from LSN %d: got %d entries, error %v; want some entries", s, first, len(response.Entries), response.Err)
	}
	for i, n := range response.Entries {
		if want := nodetest.Entry(s, first+uint64(i), 1); n != want {
			t.Fatalf("shard %d: got %+v, want %+v", s, n, want)
		}
	}
	if end := response.Entries[len(response.Entries)-1].LSN; end != last {
		t.Errorf("shard %d from LSN %d: got entries up to %d, want up to %d", s, first, end, last)
	}
}

// One pass over the log serves several shards, whatever the order and the positions of the requests. The reader
// remains usable after it has reached the end.
func TestReaderServesShardsInTurn(t *testing.T) {
	t.Parallel()
	_, requests := startReader(t, 3000)
	requests <- WALRequest{Shard: 5, First: 400}
	expectEntries(t, requests, 2, 1000, 500, 1499)
	expectEntries(t, requests, 5, 400, 500, 899)
	expectEntries(t, requests, 5, 900, 500, 1399)
	expectEntries(t, requests, 2, 1500, 2000, 3000)
	expectEntries(t, requests, 2, 1500, 10, 1509) // repeated, as after a broken stream
	expectEntries(t, requests, 5, 1400, 2000, 3000)
	expectEntries(t, requests, 5, 2999, 10, 3000)
}

// Entries of a shard that is not requested do not pile up while another one is read.
func TestReaderDropsAnOverflowingReadahead(t *testing.T) {
	t.Parallel()
	_, requests := startReader(t, 4000)
	requests <- WALRequest{Shard: 5, First: 1}
	expectEntries(t, requests, 2, 1, 4000, 4000)
	expectEntries(t, requests, 5, 1, 500, 500)
}

// A single batch may exceed the readahead limit.
func TestReaderHandlesALargeBatch(t *testing.T) {
	t.Parallel()
	wiring, requests := startReader(t, 1)
	entries := []shard.Entry{}
	for lsn := uint64(2); lsn <= 4096; lsn++ {
		entries = append(entries, nodetest.Entry(2, lsn, 1))
	}
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 2), entries, false, 1)
	nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)
	for first := uint64(1); first < 4096; first += 512 {
		expectEntries(t, requests, 2, first, 512, first+511)
	}
}

// An entry that is missing, or exists only with an epoch that the request's history does not have, gives an error
// instead of a gap.
func TestReaderIgnoresOtherHistories(t *testing.T) {
	t.Parallel()
	_, requests := startReader(t, 20)
	for _, c := range []struct {
		name        string
		first, last uint64
		history     []shard.Position
	}{
		{"after the end", 21, 30, []shard.Position{{Epoch: 1, LSN: 1}}},
		{"another epoch", 5, 10, []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 3, LSN: 4}}},
		{"before the beginning", 0, 10, []shard.Position{{Epoch: 1, LSN: 1}}},
	} {
		found := make(chan WALResponse, 1)
		requests <- WALRequest{2, c.history, c.first, c.last, 100, 0, found}
		if response := <-found; !errors.Is(response.Err, errNotInWAL) {
			t.Errorf("%s: got %d entries, error %v; want errNotInWAL", c.name, len(response.Entries), response.Err)
		}
	}
	found := make(chan WALResponse, 1)
	requests <- WALRequest{2, []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 3, LSN: 8}}, 5, 10, 100, 0, found}
	if response := <-found; response.Err != nil || len(response.Entries) != 3 {
		t.Errorf("got %d entries, error %v; want the 3 before the other epoch", len(response.Entries), response.Err)
	}
}

// An open reader continues in segments that were started after it was opened.
func TestReaderContinuesInNewSegments(t *testing.T) {
	t.Parallel()
	wiring, requests := startReader(t, 100)
	expectEntries(t, requests, 2, 1, 50, 50)
	lsn, l := uint64(101), nodetest.BeginWAL(t, wiring)
	for range 3 {
		for range 30 {
			part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 2), []shard.Entry{nodetest.Entry(2, lsn, 1)}, false, 1)
			l = nodetest.Store(t, wiring, l, part)
			lsn++
		}
		var err error
		if l, err = wal.NextSegment(l, 1); err != nil {
			t.Fatal(err)
		}
	}
	for first := uint64(51); first < lsn; {
		found := make(chan WALResponse, 1)
		requests <- WALRequest{2, []shard.Position{{Epoch: 1, LSN: 1}}, first, lsn - 1, 40, 0, found}
		response := <-found
		if response.Err != nil || len(response.Entries) == 0 || response.Entries[0].LSN != first {
			t.Fatalf("from LSN %d: got %d entries, error %v; want entries from that LSN", first, len(response.Entries), response.Err)
		}
		first += uint64(len(response.Entries))
	}
}

// If the WAL cannot be opened, the following requests fail for every shard.
func TestReaderFailsIfTheWALCannotBeOpened(t *testing.T) {
	t.Parallel()
	wiring := *logWiring(t, 60)
	behind := bus.IndexUpdate{Sequence: 1000, Positions: []bus.StoredPosition{{Shard: 2, LSN: 800},
		{Shard: 5, LSN: 800}}}
	wiring.IndexLookups = make(chan bus.IndexLookup) // for a new index, which points to batches that are not in the WAL
	go RunWALIndex(wiring.IndexUpdates, wiring.IndexLookups, AddIndexPoints(make([][]IndexPoint, wiring.Layout.Shards), behind))
	requests := make(chan WALRequest, 4)
	t.Cleanup(func() { close(requests) })
	go RunWALReader(&wiring.Node, wiring.DB, wiring.IndexLookups, requests)
	requests <- WALRequest{Shard: 5, First: 900}
	for _, s := range []int{2, 5, 2} {
		found := make(chan WALResponse, 1)
		requests <- WALRequest{s, []shard.Position{{Epoch: 1, LSN: 1}}, 900, 1000, 10, 0, found}
		if response := <-found; response.Err == nil {
			t.Errorf("shard %d: got %d entries, want an error", s, len(response.Entries))
		}
	}
}

// The reader returns only a shard's entries. It skips wipes, which are in the WAL too, and local keys, which bypass it.
func TestLocalKeysAndWipesAreSkipped(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 5)
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 5), nodetest.Entries(), true, 1)
	if err := store.PutLocal(wiring.DB, "x", []byte("y")); err != nil {
		t.Fatal(err)
	}
	l := nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)
	nodetest.Store(t, wiring, l, store.WipePart(5, store.FamilyID(wiring.DB, 5)), part)
	_, logged, err := store.RecoverLog(wiring.DB, wiring.Config.Data, nil, func(all []store.Logged, batch []byte) []store.Logged {
		parts, bad := store.ReadBatch(batch, nil)
		if bad != nil {
			t.Error(bad)
		}
		return append(all, parts...)
	})
	if err != nil || len(logged) != 2 {
		t.Errorf("got %d parts, error %v; want 2", len(logged), err)
	}
	for _, p := range logged {
		if len(p.Entries) != len(nodetest.Entries()) || p.Entries[0] != nodetest.Entries()[0] {
			t.Errorf("got part %+v, want the entries that were written", p)
		}
	}
}

// A response ends with the entry that reaches MaxBytes, so it has at least one.
func TestResponseEndsAtMaxBytes(t *testing.T) {
	log := make([]shard.Entry, 10)
	for i := range log {
		log[i] = shard.Entry{LSN: uint64(i + 1), Epoch: 1, ID: "u", Name: strings.Repeat("n", 1000)}
	}
	request := WALRequest{History: []shard.Position{{Epoch: 1, LSN: 1}}, First: 1, Last: 10, MaxEntries: 8, MaxBytes: 2500}
	taken, rest, more := takeEntries(nil, readahead{entries: log, bytes: bus.EntriesSize(log)}, request)
	if len(taken) != 3 || len(rest.entries) != 7 || !more || remaining(request, taken) != 0 {
		t.Errorf("got %d entries taken, %d left, ok %v, %d remaining; want 3, 7, true, 0", len(taken), len(rest.entries), more, remaining(request, taken))
	}
	if request.MaxBytes = 0; remaining(request, taken) != 5 {
		t.Errorf("without a byte limit: got %d remaining, want 5", remaining(request, taken))
	}
}

// The search for an entry starts shortly before its batch, however rarely its shard is written.
func TestIndexPointsJustBeforeEachEntry(t *testing.T) {
	const batches = 20000
	for _, every := range []uint64{1, 7, 100, 5000} {
		points := make([][]IndexPoint, 1)
		for lsn := uint64(1); lsn*every <= batches; lsn++ {
			points = AddIndexPoints(points, bus.IndexUpdate{Sequence: lsn * every, Positions: []bus.StoredPosition{{LSN: lsn}}})
		}
		for lsn := uint64(1); lsn*every <= batches; lsn++ {
			if from := sequenceBefore(points[0], lsn); from >= lsn*every || lsn*every-from > indexStepBatches {
				t.Fatalf("LSN %d is in batch %d, but the search starts at %d", lsn, lsn*every, from)
			}
		}
		if len(points[0]) > batches/IndexStep+2 {
			t.Errorf("with a write every %d batches: got %d index points, want about one per IndexStep batches at most", every, len(points[0]))
		}
	}
}

func TestIndexFollowsAnLSNThatGoesBack(t *testing.T) {
	points := make([][]IndexPoint, 1)
	for i, lsn := range []uint64{100, 200, 50, 150} {
		points = AddIndexPoints(points, bus.IndexUpdate{Sequence: uint64(i+1) * 1000, Positions: []bus.StoredPosition{{LSN: lsn}}})
	}
	if first, second := sequenceBefore(points[0], 50), sequenceBefore(points[0], 100); first != 2999 || second != 3999 {
		t.Errorf("the searches for batches 3000 and 4000 start at %d and %d, want 2999 and 3999", first, second)
	}
}

func TestTheIndexForgetsAShardThatIsWiped(t *testing.T) {
	points := AddIndexPoints(make([][]IndexPoint, 1), bus.IndexUpdate{Sequence: 1000, Positions: []bus.StoredPosition{{LSN: 100}}})
	points = AddIndexPoints(points, bus.IndexUpdate{Sequence: 2000, Positions: []bus.StoredPosition{{LSN: 200, Wiped: true}}})
	if from := sequenceBefore(points[0], 100); from != 1999 {
		t.Errorf("after a wipe in batch 2000, the search starts at %d, want 1999", from)
	}
}

func TestTheIndexIsBounded(t *testing.T) {
	const batches = 3 * maxIndexPoints
	points := make([][]IndexPoint, 1)
	for n := uint64(1); n <= batches; n++ {
		points = AddIndexPoints(points, bus.IndexUpdate{Sequence: n, Positions: []bus.StoredPosition{{LSN: n * IndexStep}}})
	}
	oldest, newest := sequenceBefore(points[0], 2*IndexStep), sequenceBefore(points[0], batches*IndexStep)
	if len(points[0]) > maxIndexPoints+1 || oldest != 0 || newest != batches-1 {
		t.Errorf("%d points; the search starts at %d for an old entry, and at %d for the newest", len(points[0]), oldest, newest)
	}
}
