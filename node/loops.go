package main

import (
	"net"

	"tandem/node/bus"
	"tandem/node/catchup"
	"tandem/node/config"
	"tandem/node/disk"
	"tandem/node/leadership"
	"tandem/node/links"
	"tandem/node/purge"
	"tandem/node/replicas"
	"tandem/node/scrub"
	"tandem/node/server"
	"tandem/node/startup"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire/proc"
)

// startEarlyLoops starts accepting connections. Until startLoops has run, the node only responds to handshakes and
// status queries.
func startEarlyLoops(wiring *bus.Wiring, listener net.Listener) {
	go server.RunRegistry(wiring.ConnEvents, wiring.ConnStats, wiring.Log)
	go links.RunRejections(&wiring.Node, &wiring.Peers)
	go watch.Run(&wiring.Events)

	for _, m := range wiring.Members {
		names := proc.NewNames(m.Address, proc.AskNameServer)
		wiring.Names = append(wiring.Names, names)
		go proc.RunNames(names)
	}

	go server.Serve(wiring.Current, listener, make(chan struct{}, wiring.Config.MaxConnections))
}

// startLoops starts the remaining loops, and then publishes the wiring, so that new connections can use the loops.
func startLoops(loaded startup.Loaded) {
	wiring := loaded.Wiring
	node := &wiring.Node
	handles := &wiring.Replicas
	storage := &wiring.Storage
	peers := &wiring.Peers

	verdicts, err := store.ReadVerdicts(wiring.Config.Data)
	if err != nil {
		wiring.Log.Warn("cannot read the scrubber's verdicts; all shards will be compared again", "error", err)
	}
	shares := assignReplicas(wiring, loaded.Replicas, verdicts)

	shared := make([][]int, wiring.Layout.Nodes) // by peer: the shards shared with that peer
	ends := make([]shard.Position, wiring.Layout.Shards)
	for _, s := range bus.ShardsOf(wiring.Layout, wiring.Self) {
		peer := bus.PeerOf(wiring.Layout, s, wiring.Self)
		shared[peer] = append(shared[peer], s)
		ends[s] = shard.Position{Epoch: newestEpoch(loaded.Replicas[s].History), LSN: loaded.Replicas[s].Last}
	}

	for peer := range wiring.Members {
		if peer != wiring.Self {
			wiring.Links[peer] = bus.NewLink()
		}
		if shared[peer] != nil {
			wiring.Leases[peer] = bus.NewLeaseLoop(wiring.Views, peer)
		}
	}

	// The wiring is complete, and read-only from here on.
	go disk.RunWAL(node, handles, storage, loaded.Log)
	go disk.RunRocksDB(storage)
	go disk.RunSyncNotes(node, storage)
	go disk.RunCorruptionMarks(node, storage)
	go replicas.RunFetches(node, handles, storage, peers)
	go status.RunReadiness(node, handles, storage, peers)
	go disk.RunHealth(node, storage, peers)
	go walreader.RunIndex(storage, loaded.IndexPoints)
	go leadership.RunBroadcast(node, &wiring.Clients, wiring.Views.States[wiring.Layout.Nodes])
	go status.RunRepairProgress(node, handles)
	go scrub.Run(node, handles, verdicts)
	go purge.RunReclaim(node, handles)
	go purge.Run(node, handles, storage)
	go disk.RunPruning(node, storage, loaded.Segments, wiring.Views.States[wiring.Layout.Nodes+1])

	for i, loop := range wiring.Loops {
		go replicas.Run(node, handles, storage, peers, replicas.Share{Loop: loop, Replicas: shares[i]})
	}

	for peer := range wiring.Members {
		if wiring.Leases[peer] != nil {
			session := lease.Config{Nodes: wiring.Layout.Nodes, Self: wiring.Self, Peer: peer, Shards: shared[peer],
				LastEntries: ends, Number: wiring.Start.Number, Timing: config.LeaseTiming(wiring.Config)}
			go leadership.RunLease(node, handles, storage, peers, peer, lease.New(session, proc.Clock()))
		}
		if peer != wiring.Self {
			go catchup.Run(node, handles, storage, peers, peer)
			links.Start(node, handles, peers, peer, shared[peer])
		}
	}
	go leadership.RunViewService(node, storage, wiring.Views)

	wiring.Current.Store(wiring)
	close(wiring.Serving)
}

// assignReplicas adds the replica loops to wiring, and returns the replicas of each loop, assigned round-robin.
func assignReplicas(wiring *bus.Wiring, stored []startup.Replica, verdicts map[int]store.Verdict) [][]replicas.Replica {
	loops := config.LoopCount(&wiring.Config)
	for range loops {
		wiring.Loops = append(wiring.Loops, bus.NewReplicaLoop())
	}

	shares := make([][]replicas.Replica, loops)
	shards := bus.ShardsOf(wiring.Layout, wiring.Self)
	for i, s := range shards {
		r := &stored[s]
		peer := bus.PeerOf(wiring.Layout, s, wiring.Self)
		state := replica.New(replica.Config{Shard: s, Self: wiring.Self, Peer: wiring.Members[peer].Name, LSN: r.Last,
			History: r.History, Window: r.Window, CacheSize: config.RowCacheSize(&wiring.Config, len(shards)),
			Name: wiring.Config.Name, Scrub: replica.Scrub{Dispute: verdicts[s].Dispute, Compared: verdicts[s].Compared}},
			proc.Clock())
		state.Leading.StoredFor = int64(wiring.Config.PeerTimeout)

		loop := i % loops
		wiring.ByShard[s] = wiring.Loops[loop]
		shares[loop] = append(shares[loop], replicas.New(state, wiring.DB, peer, r.Counts, newestEpoch(r.History)))

		if r.Corruption != "" {
			wiring.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: r.Corruption}}
		}
	}
	return shares
}

// newestEpoch returns the last epoch that has writes, or 0.
func newestEpoch(history []shard.Position) uint64 {
	if len(history) == 0 {
		return 0
	}
	return history[len(history)-1].Epoch
}
