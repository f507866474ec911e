package replicas

import (
	"math"
	"slices"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/links"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/wire"
)

// A snapshot's scan is opened only when its sending begins, not while it is queued. The snapshot that is being sent
// keeps the WAL from being pruned.
func TestASnapshotIsOpenedWhenItsTurnComes(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 3)
	db := wiring.DB
	loop, link := bus.NewReplicaLoop(), bus.NewLink()
	wiring.ByShard = []*bus.ReplicaLoop{0: loop, 3: loop}
	wiring.Links[1].Store(link)
	wiring.Config.RepairMB, wiring.WALHolds = 16, make(chan bus.WALHold, 1)

	replicas := map[int]*Replica{}
	for _, s := range []int{0, 3} {
		replicas[s] = &Replica{state: replica.State{Shard: s, View: shard.View{Epoch: 1}}, db: db}
		link.CatchUps <- bus.CatchUp{Shard: s, Effect: replica.Effect{Kind: replica.SendSnapshot, Stream: 1, Epoch: 1}}
	}
	go links.RunCatchUp(&wiring.Node, &wiring.Replicas, links.WireCatchUp(wiring, 1), 1)

	awaitBegin := func(s int) uint64 {
		t.Helper()
		for timeout := time.After(time.Minute); ; {
			select {
			case request := <-loop.Scans:
				openScan(nil, replicas[request.Shard], request, &replica.Event{}, nil)
			case out := <-link.Out:
				if m := out[0].Message; m.Kind == wire.SnapBegin && m.Shard == uint64(s) {
					return m.LSN
				}
			case <-timeout:
				t.Fatalf("the snapshot of shard %d does not begin", s)
			}
		}
	}

	awaitBegin(0)
	if held := (<-wiring.WALHolds).Hold; held.Since == math.MaxInt64 {
		t.Errorf("got WAL hold %+v, want the snapshot to hold a part of the WAL", held)
	}

	entries := []shard.Entry{{Result: shard.Created, ID: nodetest.IDs(3, 1)[0], Epoch: 1, LSN: 1}}
	parts := partsOf(serializeEntries, replicas[3], &replica.Effect{Entries: entries}, 1)
	if err := store.WriteBatch(db, store.JoinParts(nil, parts)); err != nil {
		t.Fatal(err)
	}
	link.CatchUps <- bus.CatchUp{Shard: 0, Effect: replica.Effect{Kind: replica.ReleaseTurn}}

	if lsn := awaitBegin(3); lsn != 1 {
		t.Errorf("the second snapshot is as of LSN %d, want 1: its scan was opened before its turn", lsn)
	}
}

// A page shows one point in time. Writes that are not stored yet, or are stored while it is read, affect neither its
// offset, nor its users, nor the total.
func TestPageIsConsistent(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	r := &Replica{state: replica.State{Shard: 2, View: shard.View{Leader: 0}}, db: wiring.DB}
	all := nodetest.SortByKey(nodetest.IDs(2, 40))
	initial, lsn := all[:30], uint64(0)
	write := func(result shard.Result, ids ...string) []store.Part {
		entries := []shard.Entry{}
		for _, id := range ids {
			lsn++
			entries = append(entries, shard.Entry{Result: result, ID: id, Name: "n", Epoch: 1, LSN: lsn})
		}
		return partsOf(serializeEntries, r, &replica.Effect{Entries: entries}, 1)
	}
	apply := func(parts []store.Part) {
		if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, parts)); err != nil {
			t.Fatal(err)
		}
	}
	apply(write(shard.Created, initial...))
	r.state.Log.Applied, r.state.Log.Overlay.Written = lsn, lsn
	submitted := write(shard.Deleted, initial[:4]...) // they sort before every page below
	submitted = append(submitted, write(shard.Created, all[30:35]...)...)
	for _, stored := range []bool{false, true} {
		opened := make(chan bus.ShardScan, 1)
		request := bus.ScanRequest{Shard: 2, Opened: opened, Confirmed: make(chan shard.Reply, 1)}
		if events := openScan(nil, r, request, &replica.Event{}, nil); len(events) != 1 || events[0].Kind != replica.PageAsked {
			t.Fatalf("got events %v, want one PageAsked", events)
		}
		scanned := <-opened
		if !stored {
			apply(submitted) // after the scan was opened
		}
		want := initial
		if stored { // the scan shows the writes, although the replica has not been told yet that they are stored
			want = all[4:35]
		}
		for offset := 0; offset <= len(want)+1; offset += 7 {
			users, at, err := walk.StartPage(nodetest.Layout, &scanned, &wire.Message{Shard: 2, Offset: uint64(offset), Limit: 10})
			got, pages := []string{}, 0
			for more := true; more && err == nil; pages++ {
				var records []shard.Record
				records, at, err = walk.ReadPage(scanned.Scan, at, 300) // a few users at a time
				for _, u := range records {
					got = append(got, u.ID)
				}
				more = at.Remaining > 0
			}
			from := min(offset, len(want))
			if err != nil || users != uint64(len(want)) || !slices.Equal(got, want[from:min(from+10, len(want))]) ||
				offset == 0 && pages < 2 {
				t.Errorf("stored %v, offset %d: got total %d and users %v in %d pages; want %d and %v; error %v", stored, offset, users,
					got, pages, len(want), want[from:min(from+10, len(want))], err)
			}
		}
		store.CloseScan(scanned.Scan)
	}
}

// A scan waits only for the writes that its replica had when it arrived. Those may not be all the acknowledged ones,
// unless the view is still the same.
func TestAQueuedScanDoesNotOutlastItsView(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)

	for epoch, want := range map[uint64]shard.Refusal{1: 0, 3: shard.Unavailable} {
		r := New(replica.New(replica.Config{Peer: "db-1", LSN: 5}, 1), wiring.DB, store.Meta{}, index.Built{})
		step := func(e *replica.Event) (effects []replica.Effect) {
			e.Now = host.Clock()
			countEvent(&wiring.Node, &r, e, e.Now)
			r.state, effects = replica.Step(r.state, e, nil)
			return effects
		}
		lead := func(epoch uint64) {
			step(&replica.Event{Kind: replica.ViewLearnt, Learnt: &replica.NewView{View: shard.View{Epoch: epoch, Backup: 1}}})
		}
		lead(1)

		// The second scan waits for a later write, and so is queued twice.
		opened := make(chan bus.ShardScan, 2)
		r.state.Log.Overlay.Written = 3
		for _, lsn := range []uint64{4, 5} {
			request := bus.ScanRequest{MinLSN: lsn, Opened: opened, Confirmed: make(chan shard.Reply, 1)}
			openScan(Wire(wiring), &r, request, &replica.Event{}, nil)
		}
		for queued := host.Clock(); host.Clock() == queued; { // the clock may be coarse
		}
		lead(epoch)

		var got []shard.Refusal
		for _, lsn := range []uint64{4, 5} {
			r.state.Log.Overlay.Written = lsn
			for _, request := range takeReadyScans(&r) {
				for _, e := range openScan(Wire(wiring), &r, request, &replica.Event{}, nil) {
					store.CloseScan((<-opened).Scan)
					effects := step(e)
					answer := slices.IndexFunc(effects, func(fx replica.Effect) bool { return fx.Kind == replica.Answer })
					got = append(got, effects[answer].Reply.Refusal)
				}
			}
		}

		if !slices.Equal(got, []shard.Refusal{want, want}) {
			t.Errorf("from epoch 1 to %d: got the refusals %v, want %v for both scans", epoch, got, want)
		}
		if r.requests.List != 2 {
			t.Errorf("from epoch 1 to %d: counted %d lists, want 2", epoch, r.requests.List)
		}
	}
}

// A search by email opens iterators only on a shard that may have that email, either in RocksDB or among the recent
// writes in memory.
func TestALookupIsProbedFirst(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	r := &Replica{state: replica.State{Shard: 2}, db: wiring.DB, contents: contents{indexes: index.Load(index.Built{Progress: index.Progress{index.Complete}})}}

	var entries []shard.Entry
	for i, id := range nodetest.IDs(2, 3) {
		email := []string{"Written", "Stored", "Storing"}[i]
		entries = append(entries, shard.Entry{Result: shard.Created, ID: id, Email: email, Epoch: 1, LSN: uint64(i + 1)})
	}
	parts := partsOf(serializeEntries, r, &replica.Effect{Entries: entries[:1]}, 1)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, parts)); err != nil {
		t.Fatal(err)
	}
	r.state.Log.Overlay = replica.Overlay{Stored: [][]shard.Entry{entries[1:2]}, Storing: [][]shard.Entry{entries[2:]}}

	for email, want := range map[string]uint64{"wRITTEN": 1, "sTORED": 1, "sTORING": 1, "absent": 0} {
		opened := make(chan bus.ShardScan, 1)
		request := bus.ScanRequest{Shard: 2, Purpose: bus.ScanEmail, Email: email, Opened: opened,
			Confirmed: make(chan shard.Reply, 1)}
		events := openScan(nil, r, request, &replica.Event{}, nil)
		scanned := <-opened

		query := &wire.Message{Fields: shard.HasEmail, Record: shard.Record{Email: email}}
		got, _, err := walk.StartEmail(wiring.Layout, &scanned, query)
		store.CloseScan(scanned.Scan)
		if err != nil || got != want || scanned.NoMatch != (want == 0) {
			t.Errorf("%s: got %d users, NoMatch %v and the error %v; want %d users", email, got, scanned.NoMatch, err, want)
		}
		if len(events) != 1 || events[0].EmailHash != shard.EmailHash(email) {
			t.Errorf("%s: got the events %v, want one that confirms the lookup", email, events)
		}
	}
}
