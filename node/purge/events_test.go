package purge

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/space"
)

// storeEvents gives shard 0 one user, and an event log of 2,000 updates of 1 kB. The first 200 are two hours old.
func storeEvents(t *testing.T) (*bus.Wiring, bus.ReplicaInfo) {
	t.Helper()

	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	w.Retention.For = int64(time.Hour)
	c := nodetest.EmptyCopy(w.DB, 0)
	c.Values = &store.Encoder{}

	var parts []store.Part
	for lsn := uint64(1); lsn <= 2000; lsn++ {
		e := []shard.Entry{{Result: shard.Updated, ID: "a", Epoch: 1, LSN: lsn, Wall: time.Now().UnixMilli()}}
		for len(e[0].Name) < 1000 {
			e[0].Name += rand.Text()
		}
		if lsn <= 200 {
			e[0].Wall -= 2 * time.Hour.Milliseconds()
		}
		parts = append(parts, store.WithEvents(store.EntriesPart(c, e, lsn == 1, 1), c, e))
	}
	if err := errors.Join(store.WriteBatch(w.DB, store.JoinParts(nil, parts)), store.FlushShard(w.DB, 0)); err != nil {
		t.Fatal(err)
	}

	info := bus.ReplicaInfo{State: serving, DB: w.DB, Users: 1}
	info.State.Log.Applied = 2000
	info.State.Log.History = []shard.Position{{Epoch: 1, LSN: 1}}

	return w, info
}

// Trimming a few expired events causes no compaction. The size limit trims many more, and a compaction then frees their
// space.
func TestEventsAreTrimmedByAgeAndSize(t *testing.T) {
	w, info := storeEvents(t)
	r := &reclaimState{}
	full := store.TablesOf(w.DB, 0).Bytes

	_, logs := listAging(&w.Node, []bus.ReplicaInfo{info})
	logs[0] = shard.LogTail{Position: logs[0].Position, Date: store.NewestEventTime(w.DB, 0)}
	ages := shard.GrowOlder(shard.Ages{}, 0, nil, logs)

	settle := func() (files uint64) {
		front, err := store.FindExpired(w.DB, 0, shard.ExpiryOf(ages, 0, w.Retention))
		err = errors.Join(err, expireEvents(&w.Node, &r.events, info, front), store.FlushShard(w.DB, 0))
		for range 2 { // the first call does not compact, in case more deletes follow
			_, reclaimErr := reclaim(&w.Node, r, info)
			err = errors.Join(err, reclaimErr)
		}
		if err != nil {
			t.Fatal(err)
		}
		return store.TablesOf(w.DB, 0).Bytes
	}

	if files := settle(); r.events.first != 201 || files < full {
		t.Errorf("after expiry: the first LSN is %d and the files have %d bytes; want 201 and at least %d",
			r.events.first, files, full)
	}

	limit := full / 4
	if err := capEvents(&r.events, info, limit); err != nil {
		t.Fatal(err)
	}
	if files := settle(); r.events.first < 1400 || r.events.first > 1600 || files > limit+limit/5 {
		t.Errorf("with a limit of %d bytes: the first LSN is %d and the files have %d bytes; want about 1500 and the limit",
			limit, r.events.first, files)
	}
}

func TestPurgeReportsTheEventLog(t *testing.T) {
	w := nodetest.Unopened(0)
	w.Retention.For = space.Forever

	report := reportPurge(&w.Node, purgeProgress{ended: true}, 0)
	if len(report.NotCovered) != 1 || !strings.Contains(report.NotCovered[0], "--event-retention") {
		t.Errorf("got %+v, want the event log as not covered", report)
	}
}
