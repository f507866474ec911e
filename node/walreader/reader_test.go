package walreader

import (
	"errors"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// logWiring is a node whose WAL has the entries of two shards, a few of each in turn, and knows where they stand.
func logWiring(t *testing.T, most uint64) *bus.Wiring {
	t.Helper()
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	var err error
	if wiring.DB, err = store.AddFamilies(wiring.DB, []int{2, 5}); err != nil {
		t.Fatal(err)
	}
	points, l := make([][]IndexPoint, wiring.Layout.Shards), nodetest.BeginWAL(t, wiring)
	for first := uint64(1); first <= most; first += 30 {
		parts, last := []store.Part{}, min(first+29, most)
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
		points = AddPoints(points, bus.IndexUpdate{Sequence: store.StateOf(l).Sequence, Positions: stored})
	}
	wiring.IndexLookups = make(chan bus.IndexLookup)
	go RunIndex(&wiring.Storage, points)
	return wiring
}

// startReader starts a reader of such a log, for as long as the test runs.
func startReader(t *testing.T, most uint64) (*bus.Wiring, chan<- Request) {
	wiring, asks := logWiring(t, most), make(chan Request, 4)
	t.Cleanup(func() { close(asks) })
	go Run(&wiring.Node, &wiring.Storage, asks)
	return wiring, asks
}

// askLog asks a reader and checks that it gives the entries from first to last.
func askLog(t *testing.T, asks chan<- Request, s int, first, most, last uint64) {
	t.Helper()
	found := make(chan Response, 1)
	asks <- Request{s, []shard.Position{{Epoch: 1, LSN: 1}}, first, 1 << 20, int(most), 0, found}
	answer := <-found
	if answer.Err != nil || len(answer.Entries) == 0 {
		t.Fatalf("shard %d from %d: %d entries, %v", s, first, len(answer.Entries), answer.Err)
	}
	for i, n := range answer.Entries {
		if want := nodetest.Entry(s, first+uint64(i), 1); n != want {
			t.Fatalf("shard %d: expected %+v, found %+v", s, want, n)
		}
	}
	if end := answer.Entries[len(answer.Entries)-1].LSN; end != last {
		t.Errorf("shard %d from %d: expected entries up to %d, found them up to %d", s, first, last, end)
	}
}

// One pass over the log serves several shards, in any order of asking and from wherever each is; the end of the log is
// no end.
func TestReaderServesShardsInTurn(t *testing.T) {
	_, asks := startReader(t, 3000)
	asks <- Request{Shard: 5, First: 400}
	askLog(t, asks, 2, 1000, 500, 1499)
	askLog(t, asks, 5, 400, 500, 899)
	askLog(t, asks, 5, 900, 500, 1399)
	askLog(t, asks, 2, 1500, 2000, 3000)
	askLog(t, asks, 2, 1500, 10, 1509) // again, as after a stream that broke
	askLog(t, asks, 5, 1400, 2000, 3000)
	askLog(t, asks, 5, 2999, 10, 3000)
}

// A shard that is not asked for does not pile up what is read for another.
func TestReaderForgetsWhoDoesNotKeepUp(t *testing.T) {
	_, asks := startReader(t, 4000)
	asks <- Request{Shard: 5, First: 1}
	askLog(t, asks, 2, 1, 4000, 4000)
	askLog(t, asks, 5, 1, 500, 500)
}

// A batch may hold more of a shard than is kept of one that does not keep up.
func TestReaderTakesAGreatBatch(t *testing.T) {
	wiring, asks := startReader(t, 1)
	entries := []shard.Entry{}
	for lsn := uint64(2); lsn <= 4096; lsn++ {
		entries = append(entries, nodetest.Entry(2, lsn, 1))
	}
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 2), entries, false, 1)
	nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)
	for first := uint64(1); first < 4096; first += 512 {
		askLog(t, asks, 2, first, 512, first+511)
	}
}

// What the log does not have, or has of another history only, is an error and not a log with a hole.
func TestReaderFindsNoOtherHistory(t *testing.T) {
	_, asks := startReader(t, 20)
	for _, c := range []struct {
		name        string
		first, last uint64
		history     []shard.Position
	}{
		{"behind the end", 21, 30, []shard.Position{{Epoch: 1, LSN: 1}}},
		{"another epoch", 5, 10, []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 3, LSN: 4}}},
		{"before the beginning", 0, 10, []shard.Position{{Epoch: 1, LSN: 1}}},
	} {
		found := make(chan Response, 1)
		asks <- Request{2, c.history, c.first, c.last, 100, 0, found}
		if answer := <-found; !errors.Is(answer.Err, errPurged) {
			t.Errorf("%s: expected ErrPurged, found %d entries, %v", c.name, len(answer.Entries), answer.Err)
		}
	}
	found := make(chan Response, 1)
	asks <- Request{2, []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 3, LSN: 8}}, 5, 10, 100, 0, found}
	if answer := <-found; answer.Err != nil || len(answer.Entries) != 3 {
		t.Errorf("expected the 3 entries before the other epoch, found %d, %v", len(answer.Entries), answer.Err)
	}
}

// A reader that has been open while the log moved on to another file goes on there, and takes the end of its own files
// for no end.
func TestReaderGoesOnInNewFiles(t *testing.T) {
	wiring, asks := startReader(t, 100)
	askLog(t, asks, 2, 1, 50, 50)
	lsn, l := uint64(101), nodetest.BeginWAL(t, wiring)
	for range 3 {
		for range 30 {
			part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 2), []shard.Entry{nodetest.Entry(2, lsn, 1)}, false, 1)
			l = nodetest.Store(t, wiring, l, part)
			lsn++
		}
		var err error
		if l, err = store.NextSegment(l, 1); err != nil {
			t.Fatal(err)
		}
	}
	for first := uint64(51); first < lsn; {
		found := make(chan Response, 1)
		asks <- Request{2, []shard.Position{{Epoch: 1, LSN: 1}}, first, lsn - 1, 40, 0, found}
		answer := <-found
		if answer.Err != nil || len(answer.Entries) == 0 || answer.Entries[0].LSN != first {
			t.Fatalf("from %d: %d entries, %v", first, len(answer.Entries), answer.Err)
		}
		first += uint64(len(answer.Entries))
	}
}

// A log that cannot be opened leaves nothing to be read of any shard: each that is asked for next is told so.
func TestReaderOfALogThatCannotBeOpened(t *testing.T) {
	wiring := *logWiring(t, 60)
	behind := bus.IndexUpdate{Sequence: 1000, Positions: []bus.StoredPosition{{Shard: 2, LSN: 800},
		{Shard: 5, LSN: 800}}}
	wiring.IndexLookups = make(chan bus.IndexLookup) // an index that names batches that the log does not have
	go RunIndex(&wiring.Storage, AddPoints(make([][]IndexPoint, wiring.Layout.Shards), behind))
	asks := make(chan Request, 4)
	t.Cleanup(func() { close(asks) })
	go Run(&wiring.Node, &wiring.Storage, asks)
	asks <- Request{Shard: 5, First: 900}
	for _, s := range []int{2, 5, 2} {
		found := make(chan Response, 1)
		asks <- Request{s, []shard.Position{{Epoch: 1, LSN: 1}}, 900, 1000, 10, 0, found}
		if answer := <-found; answer.Err == nil {
			t.Errorf("shard %d: %d entries", s, len(answer.Entries))
		}
	}
}

// What a node drops stands in the same WAL as its shards, and what it writes under store-local keys does not.
func TestLocalKeysAndWipesAreReadOver(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	var err error
	if wiring.DB, err = store.AddFamilies(wiring.DB, []int{5}); err != nil {
		t.Fatal(err)
	}
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, 5), nodetest.Entries(), true, 1)
	if err := store.PutLocal(wiring.DB, "x", []byte("y")); err != nil {
		t.Fatal(err)
	}
	l := nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)
	nodetest.Store(t, wiring, l, store.WipePart(5, store.FamilyID(wiring.DB, 5)), part)
	_, shares, err := store.RecoverLog(wiring.DB, wiring.Config.Data, nil, func(all []store.Logged, batch []byte) []store.Logged {
		parts, bad := store.ReadBatch(batch, nil)
		if bad != nil {
			t.Error(bad)
		}
		return append(all, parts...)
	})
	if err != nil || len(shares) != 2 {
		t.Errorf("%d shares of shards found, expected 2, %v", len(shares), err)
	}
	for _, p := range shares {
		if len(p.Entries) != len(nodetest.Entries()) || p.Entries[0] != nodetest.Entries()[0] {
			t.Errorf("%+v", p)
		}
	}
}

// A piece of a repair ends with the entry that fills the window, and has one at least.
func TestAnAskEndsWithItsBytes(t *testing.T) {
	log := make([]shard.Entry, 10)
	for i := range log {
		log[i] = shard.Entry{LSN: uint64(i + 1), Epoch: 1, ID: "u", Name: strings.Repeat("n", 1000)}
	}
	ask := Request{History: []shard.Position{{Epoch: 1, LSN: 1}}, First: 1, Last: 10, MaxEntries: 8, MaxBytes: 2500}
	taken, rest, more := pickEntries(nil, readahead{entries: log, bytes: framing.EntriesSize(log)}, ask)
	if len(taken) != 3 || len(rest.entries) != 7 || !more || missing(ask, taken) != 0 {
		t.Errorf("%d entries taken, %d left, %v, %d missing", len(taken), len(rest.entries), more, missing(ask, taken))
	}
	if ask.MaxBytes = 0; missing(ask, taken) != 5 {
		t.Errorf("without a limit in bytes %d are missing, expected 5", missing(ask, taken))
	}
}
