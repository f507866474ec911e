package purge

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// overwrittenTwice returns a replica with three files of the same users. RocksDB compacts only after a fourth.
func overwrittenTwice(t *testing.T) (*bus.Wiring, bus.ReplicaInfo) {
	const users = 300
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	c := nodetest.EmptyCopy(w.DB, 0)
	info := bus.ReplicaInfo{State: serving, Users: users, DB: w.DB}

	for _, result := range []shard.Result{shard.Created, shard.Updated, shard.Updated} {
		entries := nodetest.Log(0, 1, users, 1)
		for i := range entries {
			info.State.Log.Applied++
			entries[i].Result, entries[i].LSN = result, info.State.Log.Applied
		}
		writeAndFlush(t, w.DB, store.EntriesPart(c, entries, result == shard.Created, 1))
	}

	return w, info
}

func TestOverwrittenUsersAreReclaimedOnce(t *testing.T) {
	w, info := overwrittenTwice(t)

	var r reclaimState
	for check, want := range []bool{false, true, false, false} {
		took, err := reclaim(&w.Node, &r, info)
		if err != nil || took > 0 != want {
			t.Fatalf("check %d: compacted for %v, error %v; want a compaction: %v", check, took, err, want)
		}
		r.overwriting.ChangedAt -= space.ReclaimEvery
		r.decision.SampledAt = 0
	}

	if tables := store.TablesOf(w.DB, 0); !tables.Clean {
		t.Errorf("old values remain in %v", tables.Names)
	}
}

// Pausing for the old versions too would keep them on disk beyond the allowance of their writes.
func TestCatchingUpPausesOnlyForLiveData(t *testing.T) {
	w, info := overwrittenTwice(t)

	all := store.TablesOf(w.DB, 0).Bytes
	if got := compactedBytes(info, math.MaxUint64); got < all/6 || got > all/3 { // files have metadata too
		t.Errorf("got %d bytes, want nearly a third of %d", got, all)
	}
	if got := compactedBytes(info, 1); got < all*3/4 {
		t.Errorf("with retained events, got %d bytes, want nearly all %d", got, all)
	}
}

func TestASmallShardIsCompactedOnceAtRest(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	writeAndFlush(t, w.DB, store.EntriesPart(nodetest.EmptyCopy(w.DB, 0), nodetest.Log(0, 1, 30, 1), true, 1))
	info := bus.ReplicaInfo{State: serving, Users: 30, DB: w.DB, Now: 1}

	var r reclaimState
	for period, want := range []bool{false, true, false} {
		var paceErr error
		r.pace, paceErr = nextPace(r.pace, info)
		if took, err := reclaim(&w.Node, &r, info); err != nil || paceErr != nil || took > 0 != want {
			t.Fatalf("period %d: compacted for %v, errors %v, %v; want a compaction: %v", period, took, err, paceErr, want)
		}
	}
}

// The replica reports too few users, so that every sample finds a fifth of it dead.
func TestAWrongSampleCostsOneCompaction(t *testing.T) {
	const users = 3000
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	writeAndFlush(t, w.DB, store.EntriesPart(nodetest.EmptyCopy(w.DB, 0), nodetest.Log(0, 1, users, 1), true, 1))
	info := bus.ReplicaInfo{State: serving, Users: users * 4 / 5, DB: w.DB}

	var r reclaimState
	for check, want := range []bool{false, false, true, false, false, false} {
		info.State.Log.Applied += users
		r.pace.load = space.Load{Records: users}
		if check == 1 { // writes put it off
			r.pace.load.Writes = users
		}
		if took, err := reclaim(&w.Node, &r, info); err != nil || took > 0 != want {
			t.Fatalf("check %d: compacted for %v, error %v; want a compaction: %v", check, took, err, want)
		}
		r.overwriting.ChangedAt -= space.ReclaimEvery
		r.decision.SampledAt = 0
	}
}

// The records of an array can be many times the size of its user, and must not pass for garbage.
func TestIndexedArraysAreNotReclaimed(t *testing.T) {
	t.Parallel()
	const users = 2000
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	elements := strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", ""), `","`)
	entries := nodetest.Log(0, 1, users, 1)
	for i := range entries {
		entries[i].Name, entries[i].Attributes = "n", `{"tags":["`+elements+`"]}`
	}

	enabled := index.Enable(0, index.Fields{shard.NumIndexes: "attributes.tags"})
	indexes, records := index.Maintain(index.Emptied(index.State{}, enabled), nodetest.Layout, entries, nil)
	c := nodetest.EmptyCopy(w.DB, 0)
	writeAndFlush(t, w.DB, store.WithIndexChanges(store.EntriesPart(c, entries, true, 1), c.Family, records))
	info := bus.ReplicaInfo{State: serving, Users: users, DB: w.DB, Indexes: indexes}

	var r reclaimState
	for check := range 5 {
		info.State.Log.Applied += users // overwrites make it take a sample
		if took, err := reclaim(&w.Node, &r, info); err != nil || took > 0 {
			t.Fatalf("check %d: compacted for %v, error %v; want no compaction", check, took, err)
		}
		r.overwriting.ChangedAt -= space.ReclaimEvery
		r.decision.SampledAt = 0
	}
	if r.decision.Sampled == 0 {
		t.Error("no sample was taken, so the test proves nothing")
	}
}

func TestReclaimReportsACorruptFile(t *testing.T) {
	t.Parallel()
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 1)
	w.Retention.For = int64(time.Hour)
	w.Ages.Store(&shard.Ages{})
	writeAndFlush(t, w.DB, store.EntriesPart(nodetest.EmptyCopy(w.DB, 0), nodetest.Log(0, 1, 3, 1), true, 1))

	file, err := os.OpenFile(filepath.Join(w.Config.Data, store.TablesOf(w.DB, 0).Names[0]), os.O_WRONLY, 0)
	if err == nil {
		defer file.Close()
		_, err = file.WriteString("damage")
	}
	if err != nil {
		t.Fatal(err)
	}

	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving})
	fakeLoops(t, w, &states)

	_, _, err = store.SampleShard(w.DB, 0)
	reportCorruption(&w.Replicas, 1, store.Suspects(w.DB, 0, err))
	go RunReclaim(&w.Node, &w.Replicas, bus.ReadOnly(w.Ages), w.EventLogs)

	select {
	case events := <-w.Loops[0].In:
		if e := events[0]; e.Kind != replica.DataDamaged || e.Shard != 0 {
			t.Errorf("got the event %d for shard %d, want DataDamaged for shard 0", e.Kind, e.Shard)
		}
	case <-time.After(time.Minute):
		t.Error("the corruption was not reported")
	}
}
