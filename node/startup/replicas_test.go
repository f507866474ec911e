package startup

import (
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// A shard's counts and position are restored after a restart.
func TestCountsAndPositionAreReadBack(t *testing.T) {
	held := bus.ShardsOf(nodetest.Layout, 0)
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, held...)
	entries := nodetest.Entries()
	part := store.EntriesPart(nodetest.EmptyCopy(wiring.DB, held[0]), entries, true, 1)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}
	all, _, err := LoadReplicas(wiring, held, nodetest.BeginWAL(t, wiring))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct{ users, last uint64 }{{1, 10}, {0, 0}} {
		if at := all[held[i]]; store.Total(at.Counts) != want.users || at.Last != want.last {
			t.Errorf("shard %d: got %d users up to LSN %d, want %d up to %d", held[i], store.Total(at.Counts), at.Last,
				want.users, want.last)
		}
	}
}

// From the WAL, start-up keeps the location of each shard's entries and the recent request ids. An unreadable batch is
// reported and does not affect the others.
func TestStartupSummarizesTheWAL(t *testing.T) {
	wiring := nodetest.Unopened(0)
	node := &wiring.Node
	l, now := newWALSummary(wiring), bus.ClusterClock(node)
	for n, stamp := range []int64{now - 2*shard.RememberFor, now + int64(time.Hour), now - shard.RememberFor} {
		part := store.EntriesPart(store.Copy{Layout: nodetest.Layout, Shard: 5, Family: 1, Counts: &store.Buckets{}},
			[]shard.Entry{nodetest.Entry(5, uint64(n+1)*disk.IndexStep, 1)}, false, stamp)
		l = summarizeBatch(summarizeBatch(l, store.JoinParts(nil, []store.Part{part})), []byte("no batch"))
	}
	if len(l.recent[5]) != 1 || l.recent[5][0].LSN != 2*disk.IndexStep || len(l.points[5]) != 4 || len(l.unreadable) != 3 {
		t.Errorf("got %d recent entries, index points %+v and errors %v; want 1, 4 and 3", len(l.recent[5]), l.points[5], l.unreadable)
	}

	replicas := make([]Replica, nodetest.Layout.Shards)
	replicas[5] = Replica{Meta: store.Meta{Last: disk.IndexStep, History: []shard.Position{{Epoch: 1, LSN: 1}}}}
	restoreWindows(replicas, l.recent)
	if len(replicas[5].Window) != 0 {
		t.Error("the window has an entry that is missing from the data")
	}

	replicas[5].Last = 3 * disk.IndexStep
	restoreWindows(replicas, l.recent)
	if len(replicas[5].Window) != 1 {
		t.Errorf("got window %+v, want 1 entry", replicas[5].Window)
	}
}

// Rules R18 and R118.
func TestRequestIDsSurviveARebootAndAnUpgrade(t *testing.T) {
	const hour, saved = int64(time.Hour), shard.ClockOrigin + 1000*int64(time.Hour)
	data := t.TempDir()

	file, err := store.OpenClock(data)
	if err == nil {
		defer file.Close()
		err = store.SaveClock(file, shard.SavedClock{Reading: saved, Uptime: host.Clock() + hour}) // before the reboot
	}
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		stamp int64
		want  bool
	}{
		"stored at the last save":         {saved, true},
		"stored long after the last save": {saved + hour, true},
		"expired before the last save":    {saved - shard.RememberFor, false},
		"protocol 11's":                   {host.Clock(), true},
		"protocol 11's, expired":          {host.Clock() - shard.RememberFor, false},
		"protocol 11's, before a boot":    {host.Clock() + hour, false},
	} {
		w := nodetest.Unopened(0) // a new one, because a stamp can move the clock
		w.Config.Data = data
		resumeClock(w)
		if got := mayBeRetried(w, c.stamp); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
