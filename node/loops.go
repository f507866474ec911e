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

// serve lets a node answer: first, while the cluster is not bootstrapped as far as this store knows, with greetings
// only, then with everything. It hands over what the stages know once all loops run, or one has failed.
func serve(s startup.State, listener net.Listener, out chan<- startup.State) {
	wirings := s.Wiring.Current
	go server.Serve(wirings, listener, make(chan struct{}, s.Wiring.Config.MaxConnections))
	s = startup.Load(s)
	if s.Err == nil {
		runLoops(s)
		<-wirings
		wirings <- s.Wiring
		close(s.Wiring.Serving)
	}
	out <- s
}

// runEarlyLoops sets the loops going that a node needs before it serves.
func runEarlyLoops(wiring *bus.Wiring) {
	go server.RunRegistry(wiring.ConnEvents, wiring.ConnStats, wiring.Log)
	go links.RunRejections(&wiring.Node, &wiring.Peers)
	go watch.Run(&wiring.Events)
	for _, m := range wiring.Members {
		names := proc.NewNames(m.Address, proc.AskNameServer)
		wiring.Names = append(wiring.Names, names)
		go proc.RunNames(names)
	}
}

// runLoops sets all loops going but the one that accepts connections.
func runLoops(start startup.State) {
	wiring := start.Wiring
	loops := config.LoopCount(&wiring.Config)
	for range loops {
		wiring.Loops = append(wiring.Loops, bus.NewReplicaLoop())
	}
	shared, ends := make([][]int, wiring.Layout.Nodes), make([]shard.Position, wiring.Layout.Shards)
	shares := make([][]replicas.Replica, loops)
	verdicts, err := store.ReadVerdicts(wiring.Config.Data)
	if err != nil {
		wiring.Log.Warn("the scrubber's verdicts are lost; all shards are compared again", "error", err)
	}
	for i, s := range start.Shards {
		peer := bus.PeerOf(wiring.Layout, s, wiring.Self)
		wiring.ByShard[s] = wiring.Loops[i%loops]
		shared[peer] = append(shared[peer], s)
		at := &start.Replicas[s]
		state := replica.New(replica.Config{Shard: s, Self: wiring.Self, Peer: wiring.Members[peer].Name, LSN: at.Last,
			History: at.History, Window: at.Window, CacheSize: config.RowCacheSize(&wiring.Config, len(start.Shards)),
			Name: wiring.Config.Name, Scrub: replica.Scrub{Dispute: verdicts[s].Dispute, Compared: verdicts[s].Compared}},
			proc.Clock())
		state.Leading.StoredFor = int64(wiring.Config.PeerTimeout)
		epoch := newestEpoch(at.History)
		ends[s] = shard.Position{Epoch: epoch, LSN: at.Last}
		shares[i%loops] = append(shares[i%loops], replicas.New(state, wiring.DB, peer, at.Counts, epoch))
		if at.Corruption != "" {
			wiring.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: at.Corruption}}
		}
	}
	for peer := range wiring.Members {
		if peer != wiring.Self {
			wiring.Links[peer] = bus.NewLink()
		}
		if shared[peer] != nil {
			wiring.Leases[peer] = bus.NewLeaseLoop(wiring.Views, peer)
		}
	}
	node, handles, storage := &wiring.Node, &wiring.Replicas, &wiring.Storage
	peers, clients := &wiring.Peers, &wiring.Clients
	startDisk(node, handles, storage, start.Log)
	go replicas.RunFetches(node, handles, storage, peers)
	go status.RunReadiness(node, handles, storage, peers)
	go disk.RunHealth(node, storage, peers)
	go walreader.RunIndex(storage, start.WAL.Points)
	go leadership.RunBroadcast(node, clients, wiring.Views.States[wiring.Layout.Nodes])
	go status.RunRepairProgress(node, handles)
	go scrub.Run(node, handles, verdicts)
	go purge.RunReclaim(node, handles)
	go purge.Run(node, handles, storage)
	go disk.RunPruning(node, storage, start.Segments, wiring.Views.States[wiring.Layout.Nodes+1])
	for i, handle := range wiring.Loops {
		go replicas.Run(node, handles, storage, peers, replicas.Share{Loop: handle, Replicas: shares[i]})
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
}

// startDisk sets the loops going that write: the log, RocksDB behind it, and notes beside both.
func startDisk(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, l store.Log) {
	go disk.RunWAL(node, handles, storage, l)
	go disk.RunRocksDB(storage)
	go disk.RunSyncNotes(node, storage)
	go disk.RunCorruptionMarks(node, storage)
}

// newestEpoch returns the last epoch of a history that has writes, 0 if none has.
func newestEpoch(history []shard.Position) uint64 {
	if len(history) == 0 {
		return 0
	}
	return history[len(history)-1].Epoch
}
