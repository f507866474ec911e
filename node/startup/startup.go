package startup

import (
	"errors"
	"os"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/certs"
	"tandem/wire/host"
	"tandem/wire/proc"
)

// ErrStopped means that a signal interrupted start-up. The node has granted no lease yet, so it can simply exit.
var ErrStopped = errors.New("start-up interrupted by a signal")

// Recovered is what Open has recovered from the data directory.
type Recovered struct {
	Segments []bus.Segment // WAL segments written before this start

	log      store.Log
	doubtful []int
	summary  walSummary
	raft     []views.SavedEntry // Raft's saved state; empty if the store has yet to join the cluster
}

// Open opens and recovers the data directory, and records the store and its identity in wiring. If a signal is waiting
// on stop, it returns ErrStopped after the current step.
func Open(wiring *bus.Wiring, stop <-chan os.Signal) (Recovered, error) {
	dir := wiring.Config.Data

	if len(stop) > 0 {
		return Recovered{}, ErrStopped
	}

	// Check the data directory before opening RocksDB, which would write to it.
	if err := checkAccess(dir); err != nil {
		return Recovered{}, err
	}
	revival, err := beginRevival(dir)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	names, marks, err := readDataDir(dir, wiring.Log)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	if err = orStopped(checkUsable(dir, names), stop); err != nil {
		return Recovered{}, err
	}

	leftOutIn, err := store.LeftOutIn(dir)
	if err != nil {
		return Recovered{}, err
	}
	wiring.Handshake.LeftOut = leftOutIn > 0
	wiring.Forked = leftOutIn == store.Forked

	// A staged copy is not verified, and a compaction that found it damaged would keep it from being dropped.
	staged := store.HasStaged(dir)
	mode, err := openStore(wiring, !store.ContainsStore(names), len(marks) > 0 || staged)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	if err = numberRevived(wiring.DB, revival); err != nil {
		return Recovered{}, err
	}
	if err = orStopped(asUnusable(wiring, claimStore(wiring)), stop); err != nil {
		return Recovered{}, err
	}
	if err = checkSizeLimit(wiring); err != nil {
		return Recovered{}, err
	}
	shards := store.Shards(wiring.DB)

	// Find the shards whose writes the WAL has lost, and mark them as corrupt on disk. This must happen before the WAL
	// is replayed and becomes obsolete, because it is the only evidence of the loss.
	found, err := readWAL(wiring, shards)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	marks, err = markLostWrites(&wiring.Node, found, marks)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	if err = orStopped(asUnusable(wiring, recordStart(wiring)), stop); err != nil {
		return Recovered{}, err
	}

	doubtful, err := store.RecordDoubts(wiring.DB, found.verdict)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}
	if err = orStopped(replayWAL(wiring, found.recovery), stop); err != nil {
		return Recovered{}, err
	}
	found.recovery.Pieces = nil // the batches are replayed, so release their memory
	log, segments, err := beginWAL(wiring, found, shards)
	if err = orStopped(err, stop); err != nil {
		return Recovered{}, err
	}

	for _, s := range shards { // an interrupted snapshot starts over
		_, err = store.ChangeFamily(wiring.DB, s, store.UnstageCopy)
		if err = orStopped(err, stop); err != nil {
			return Recovered{}, err
		}
	}

	if err = orStopped(reconcileMarks(wiring, names, marks, mode), stop); err != nil {
		return Recovered{}, err
	}
	if staged && mode.lenient && len(wiring.Marks) == 0 {
		bus.Offer(wiring.Restart, "a damaged snapshot is gone; reopening the store with RocksDB's integrity checks")
	}
	if err = finishRevival(wiring, revival); err != nil {
		return Recovered{}, err
	}
	raft, err := loadRaft(wiring)
	if err != nil {
		return Recovered{}, err
	}

	return Recovered{Segments: segments, log: log, doubtful: doubtful, summary: found.summary, raft: raft}, nil
}

// orStopped returns the error of a step, or ErrStopped if the step succeeded and a signal is waiting.
func orStopped(err error, stop <-chan os.Signal) error {
	if err == nil && len(stop) > 0 {
		return ErrStopped
	}
	return err
}

// LoadCerts loads the node's certificates, if any are configured. It warns if the node is reachable without TLS.
func LoadCerts(node *bus.Node) (err error) {
	c := &node.Config
	node.Certs, err = certs.Start(c.Settings, config.Identity(*c), node.Log)
	if err != nil {
		return err
	}

	if !node.Certs.On() && !c.Insecure && !proc.OnLoopback(c.Listen) {
		node.InsecureReason = "the node listens at " + c.Listen + " without TLS: anyone who can connect can read " +
			"and write all users. Set --certs, or --insecure if the network is trusted"
		node.Log.Warn("this node accepts unauthenticated clients", "reason", node.InsecureReason)
	}
	return nil
}

// Loaded is the state that the loops start from.
type Loaded struct {
	Wiring      *bus.Wiring // a copy of Load's argument, plus the view service; no connection uses it yet
	Replicas    []Replica   // by shard
	Log         store.Log
	Segments    []bus.Segment       // the closed WAL segments
	IndexPoints [][]disk.IndexPoint // by shard: where its entries are in the WAL
	Doubtful    []int               // the shards whose logs may have lost their last writes (rule R102)
}

// Load waits until the cluster is bootstrapped, and loads the views and the replicas. The node must already accept
// connections, because the other nodes need its handshake. Those connections concurrently read the wiring that early
// points to, so Load leaves it unchanged and returns a modified copy.
func Load(early *bus.Wiring, recovered Recovered) (Loaded, error) {
	raft := recovered.raft
	log := recovered.log
	if len(raft) == 0 {
		var err error
		raft, log, err = bootstrap(early, log)
		if err != nil {
			return Loaded{}, err
		}
	}

	wiring := *early
	if err := resolveRetention(&wiring, len(raft) == 0); err != nil {
		return Loaded{}, err
	}

	timing := views.DefaultTiming
	timing.RaiseNew = true
	if wiring.Config.ActivateNow {
		timing.RaiseAfter = 0
	}
	service, err := views.Load(processOf(&wiring.Node), wiring.Layout, timing, raft, host.Clock())
	if err != nil {
		return Loaded{}, err
	}

	service.Zone = wiring.Config.Zone
	service.Stopped = wiring.Handshake.LeftOut // it may be the only voter of an earlier recovery
	if err = resumeFounding(&wiring, &service); err != nil {
		return Loaded{}, err
	}

	wiring.Founded = len(recovered.raft) == 0 && len(raft) > 0 && service.FirstVersion > 0
	wiring.Started = true
	bus.RecordOrigin(wiring.Origin, service.State)
	bus.AdoptStored(&wiring.Node, service.State.Topology.Roster)
	wiring.State.Store(&service.State)
	wiring.Views = bus.NewViewService(service)

	replicas, log, err := LoadReplicas(&wiring, store.Shards(wiring.DB), log)
	if err != nil {
		return Loaded{}, err
	}
	for i := range replicas {
		if shard.IsSalvaged(replicas[i].History, replicas[i].Last) {
			wiring.Views.Initial.Salvaged = true
		}
	}

	summary := recovered.summary
	if len(summary.unreadable) > 0 {
		wiring.Log.Warn("cannot decode some WAL batches", "batches", len(summary.unreadable), "first", summary.unreadable[0])
	}
	restoreWindows(replicas, summary.recent)

	segments := withFilled(recovered.Segments, store.StateOf(recovered.log), store.StateOf(log))

	return Loaded{&wiring, replicas, log, segments, summary.points, recovered.doubtful}, nil
}
