package startup

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/shard"
)

// What a shard holds is known again after a restart.
func TestCountsAndPositionAreReadBack(t *testing.T) {
	held := bus.ShardsOf(nodetest.Layout, 0)
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	var err error
	if wiring.DB, err = store.AddFamilies(wiring.DB, held); err != nil {
		t.Fatal(err)
	}
	entries := nodetest.Entries()
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, held[0]), entries, true, 1)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}
	all := LoadReplicas(State{Wiring: wiring, Shards: held, Log: nodetest.BeginWAL(t, wiring)})
	if all.Err != nil {
		t.Fatal(all.Err)
	}
	for i, want := range []struct{ users, last uint64 }{{1, 10}, {0, 0}} {
		if at := all.Replicas[held[i]]; store.Total(at.Counts) != want.users || at.Last != want.last {
			t.Errorf("shard %d: %d users up to LSN %d, expected %d up to %d", held[i], store.Total(at.Counts), at.Last,
				want.users, want.last)
		}
	}
}

// A start keeps of the log where the entries of its shards stand, and the request ids of the last moments. A batch that
// cannot be read is told of, and costs no other.
func TestAStartKeepsWhatItNeedsOfTheLog(t *testing.T) {
	const now = 100 * shard.RememberFor
	l := noLogged(nodetest.Layout.Shards, now)
	for n, stamp := range []int64{now - 2*shard.RememberFor, now - 1, now + 1} {
		part := store.EntriesPart(store.Copy{Layout: nodetest.Layout, Shard: 5, Family: 1, Counts: &store.Buckets{}},
			[]shard.Entry{nodetest.Entry(5, uint64(n+1)*walreader.IndexStep, 1)}, false, stamp)
		l = keepParts(keepParts(l, store.JoinParts(nil, []store.Part{part})), []byte("no batch"))
	}
	if len(l.recent[5]) != 1 || l.recent[5][0].LSN != 2*walreader.IndexStep || len(l.Points[5]) != 4 || len(l.unread) != 3 {
		t.Errorf("%d entries, %+v, %v", len(l.recent[5]), l.Points[5], l.unread)
	}
	s := State{WAL: l, Replicas: make([]Replica, nodetest.Layout.Shards)}
	s.Replicas[5] = Replica{Last: walreader.IndexStep, History: []shard.Position{{Epoch: 1, LSN: 1}}}
	s.WAL.unread = nil
	if s = loadWindows(s); len(s.Replicas[5].Window) != 0 {
		t.Error("an entry that the data lacks is taken for done")
	}
	s.WAL, s.Replicas[5].Last = l, 3*walreader.IndexStep
	s.WAL.unread = nil
	if s = loadWindows(s); len(s.Replicas[5].Window) != 1 {
		t.Errorf("%+v", s.Replicas[5].Window)
	}
}
