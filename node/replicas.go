package main

import (
	"slices"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/replicas"
	"tandem/node/startup"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// assignReplicas adds the replica loops to wiring, and returns the replicas of each loop. It creates a replica for
// every shard, because any shard may later move to this node. The shards that the node holds now are assigned first,
// round-robin, so that the actual load is spread evenly.
func assignReplicas(loaded startup.Loaded, verdicts map[int]store.ScrubResult) [][]replicas.Replica {
	wiring := loaded.Wiring
	wiring.ByShard = slices.Clone(wiring.ByShard) // connections that were accepted early still read the old slice

	loops := config.LoopCount(&wiring.Config)
	for range loops {
		wiring.Loops = append(wiring.Loops, bus.NewReplicaLoop())
	}

	held, others := splitShards(&wiring.Node)
	fairShare := 2 * wiring.Layout.Shards / wiring.Layout.Nodes // each shard has two replicas
	cacheSize := config.RowCacheSize(&wiring.Config, max(len(held), fairShare))

	shares := make([][]replicas.Replica, loops)
	for i, s := range append(held, others...) {
		stored := &loaded.Replicas[s]
		state := newReplica(loaded, s, verdicts[s], cacheSize)

		loop := i % loops
		wiring.ByShard[s] = wiring.Loops[loop]
		shares[loop] = append(shares[loop], replicas.New(state, wiring.DB, stored.Meta, stored.Indexes))

		if stored.Corruption != "" {
			wiring.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: stored.Corruption}}
		}
	}

	return shares
}

// splitShards returns the shards of which the node holds a replica now, and the others.
func splitShards(node *bus.Node) (held, others []int) {
	for s := range node.Layout.Shards {
		if holders := bus.Holders(node, s); slices.Contains(holders[:], node.Self) {
			held = append(held, s)
		} else {
			others = append(others, s)
		}
	}

	return held, others
}

// newReplica returns the first state of the replica of shard s. verdict is the saved result of its last scrub.
func newReplica(loaded startup.Loaded, s int, verdict store.ScrubResult, cacheSize int) replica.State {
	node := &loaded.Wiring.Node
	stored := &loaded.Replicas[s]
	holders := bus.Holders(node, s)
	peer := shard.PeerIn(shard.View{Leader: holders[0], Backup: holders[1]}, node.Self)

	c := replica.Config{
		Shard:     s,
		Self:      node.Self,
		Name:      node.Config.Name,
		Peer:      bus.NodeName(node, peer),
		LSN:       stored.Last,
		History:   stored.History,
		Window:    stored.Window,
		Suffix:    stored.Suffix,
		CacheSize: cacheSize,
		Doubtful:  slices.Contains(loaded.Doubtful, s),
		Scrub:     replica.Scrub{Dispute: verdict.Dispute, Compared: verdict.Compared},
	}

	mayHaveFiles := stored.Corruption != "" || stored.Wiped // although it has no log
	switch {
	case !store.HasShard(loaded.Wiring.DB, s):
		c.Copy = replica.CopyMissing
	case stored.Last == 0 && !mayHaveFiles:
		c.Copy = replica.CopyEmpty
	}

	state := replica.New(c, host.Clock())
	state.Limits.StoredFor = int64(node.Config.PeerTimeout)

	return state
}
