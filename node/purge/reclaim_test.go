package purge

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// Three flushes are too few for RocksDB to compact by itself.
func TestOverwrittenUsersAreReclaimedOnce(t *testing.T) {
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

	var r reclaimState
	for check, want := range []bool{false, true, false, false} {
		took, err := reclaim(&w.Node, &r, info)
		if err != nil || took > 0 != want {
			t.Fatalf("check %d: compacted for %v, error %v; want a compaction: %v", check, took, err, want)
		}
		r.overwriting.ChangedAt -= shard.ReclaimEvery
		r.decision.SampledAt = 0
	}

	if tables := store.TablesOf(w.DB, 0); !tables.Clean {
		t.Errorf("old values remain in %v", tables.Names)
	}
}
