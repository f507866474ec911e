package main

import (
	"math"
	"testing"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// A snapshot that waits for its turn has no scan yet, and the one that is being sent holds the WAL.
func TestASnapshotIsOpenedWhenItsTurnComes(t *testing.T) {
	wiring := serviceWiring(t, t.TempDir(), testLayout, 0)
	db, err := store.AddFamilies(wiring.DB, []int{0, 3})
	if err != nil {
		t.Fatal(err)
	}
	loop, link := newReplicaHandle(), newLink()
	wiring.ByShard = []*replicaHandle{0: loop, 3: loop}
	wiring.Links = []*linkHandle{1: link}
	wiring.Config.RepairMB, wiring.Holds = 16, make(chan peerHold, 1)

	replicas := map[int]*owned{}
	for _, s := range []int{0, 3} {
		replicas[s] = &owned{state: replica.State{Shard: s, View: shard.View{Epoch: 1}}, db: db}
		link.Feeds <- feed{shard: s, fx: replica.Effect{Kind: replica.FeedSnapshot, Stream: 1, Epoch: 1}}
	}
	go runFeeds(&wiring.node, &wiring.handles, &wiring.storage, &wiring.peers, 1)

	begins := func(s int) uint64 {
		t.Helper()
		for late := time.After(time.Minute); ; {
			select {
			case ask := <-loop.Opens:
				giveScan(nil, replicas[ask.shard], ask, nil)
			case out := <-link.Out:
				if m := out[0].Message; m.Kind == wire.SnapBegin && m.Shard == uint64(s) {
					return m.LSN
				}
			case <-late:
				t.Fatalf("the snapshot of shard %d does not begin", s)
			}
		}
	}

	begins(0)
	if held := (<-wiring.Holds).hold; held.Since == math.MaxInt64 {
		t.Errorf("the snapshot holds no WAL: %+v", held)
	}

	entries := []shard.Entry{{Result: shard.Created, ID: idsOf(3, 1)[0], Epoch: 1, LSN: 1}}
	parts := storeEntries(nil, testLayout, replicas[3], &replica.Effect{Entries: entries}, 1)
	if err = store.WriteBatch(db, store.JoinParts(nil, parts)); err != nil {
		t.Fatal(err)
	}
	link.Feeds <- feed{shard: 0, fx: replica.Effect{Kind: replica.FeedOver}}

	if lsn := begins(3); lsn != 1 {
		t.Errorf("the second snapshot is as of LSN %d, before its turn", lsn)
	}
}

func TestPruningSparesWhatARepairHolds(t *testing.T) {
	wiring := serviceWiring(t, t.TempDir(), testLayout, 0)
	segments := []segmentNote{{Number: 1, Last: 5, Bytes: 1 << 30, Closed: -shard.KeepLogFor}}

	hold := shard.LogHold{After: 4, Since: math.MaxInt64, Until: math.MaxInt64}
	if left := prune(&wiring.node, segments, 5, false, true, hold); len(left) != 1 {
		t.Error("a segment beyond --wal-keep-mb was removed, although a repair needs it")
	}
}
