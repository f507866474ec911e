package main

import (
	"fmt"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

func TestTheCacheHoldsTheShardsThatClientsRead(t *testing.T) {
	const users, userBytes, noLimit = 60, 4000, 1 << 40
	nodes := startCluster(t)
	clients := []client{connect(t, nodes[0]), connect(t, nodes[1]), connect(t, nodes[2])}
	for i := range users {
		m := write(fmt.Sprint("user-", i), shard.Create, byte(i))
		m.Record.Name = strings.Repeat("n", userBytes)
		if got := clients[leaderOf(m.Record.ID)].askServed(m); got.Result != shard.Created {
			t.Fatalf("got %+v", got)
		}
	}

	// held returns how many users' worth of cache the first node wants, some time from now.
	held := func(later int64) uint64 {
		infos := bus.InspectReplicas(&nodes[0].Replicas)
		for i := range infos {
			infos[i].Now += later
			if err := store.FlushShard(infos[i].DB, infos[i].State.Shard); err != nil {
				t.Fatal(err)
			}
		}
		return (cacheSize(infos, noLimit) - cacheBase) / userBytes
	}
	list := func(ofBackups bool) (listed uint64) {
		for _, info := range bus.InspectReplicas(&nodes[0].Replicas) {
			if isBackup := info.State.View.Leader != info.State.Self; isBackup == ofBackups {
				m := &wire.Message{Kind: wire.List, ID: 1, Shard: uint64(info.State.Shard), Limit: users}
				listed += uint64(len(clients[0].askServed(m).Records))
			}
		}
		return listed
	}
	check := func(when string, got, want uint64) {
		if want == 0 || got < want || got > want*3/2 {
			t.Errorf("%s: the cache has room for %d users, want about %d", when, got, want)
		}
	}

	led := list(false) // a list also waits until RocksDB has the users
	check("at first", held(0), led)
	backed := list(true)
	check("after queries of the backup replicas", held(0), led+backed)
	check("long after them", held(cacheAfterUse), led)

	if got := cacheSize(bus.InspectReplicas(&nodes[0].Replicas), cacheBase+1); got != cacheBase+1 {
		t.Errorf("got %d bytes, which is not the limit", got)
	}
}
