package startup

import (
	"errors"
	"os"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/views"
)

// ErrStopped means that a signal interrupted start-up. The node has granted no lease yet, so it can simply exit.
var ErrStopped = errors.New("start-up interrupted by a signal")

// Recovered is what Open has recovered from the data directory.
type Recovered struct {
	Segments []bus.Segment // WAL segments written before this start

	log      wal.Log
	doubtful []int // the shards whose logs may have lost their last writes (rule R102)
	summary  walSummary
	raft     []views.SavedEntry // Raft's saved state; empty if the store has yet to join the cluster
}

// opening is what the phases of Open pass on to the later ones.
type opening struct {
	wiring *bus.Wiring
	stop   <-chan os.Signal

	revival store.Revival      // set if an operator has chosen this store with the command REVIVE
	names   []string           // the files in the data directory, before RocksDB was opened
	marks   map[int]shard.Mark // the shards that are known to be corrupt
	staged  bool               // an interrupted snapshot has left a staged copy
	mode    openMode
	shards  []int // those that have a column family
}

// Open opens and recovers the data directory, and records the store and its identity in wiring.
//
// Once a signal is waiting on stop, Open begins no further step that can take long, and returns ErrStopped. It may end
// between any two steps, as it may in a crash: the next start repeats them.
func Open(wiring *bus.Wiring, stop <-chan os.Signal) (Recovered, error) {
	o := &opening{wiring: wiring, stop: stop}

	if err := checkDataDir(o); err != nil {
		return Recovered{}, err
	}
	if err := openOwnStore(o); err != nil {
		return Recovered{}, err
	}
	recovered, err := recoverWAL(o)
	if err != nil {
		return Recovered{}, err
	}
	if err = settleCopies(o); err != nil {
		return Recovered{}, err
	}
	recovered.raft, err = recoverRaft(o)
	if err != nil {
		return Recovered{}, err
	}

	// This comes last, so that the release that wrote a store can still open it if this one has refused it.
	wiring.Identity, err = store.Extend(wiring.DB, wiring.Identity, store.Format)
	if err != nil {
		return Recovered{}, err
	}

	return recovered, nil
}

// signalled reports whether a signal is waiting. It leaves the signal in the channel, for the handlers of ErrStopped.
func signalled(o *opening) bool { return len(o.stop) > 0 }

// checkDataDir finds out what the data directory holds, and whether it may be used. If a former store is to be revived,
// it first swaps that into place. All this must precede the opening of RocksDB, which writes to the directory.
func checkDataDir(o *opening) (err error) {
	if signalled(o) {
		return ErrStopped
	}

	dir := o.wiring.Config.Data
	if err = checkAccess(dir); err != nil {
		return err
	}
	o.revival, err = beginRevival(dir)
	if err != nil {
		return err
	}
	if err = prepareDataDir(dir, o.wiring.Log); err != nil {
		return err
	}
	o.names, o.marks, err = loadDataDir(dir, o.wiring.Log)
	if err != nil {
		return err
	}
	if err = checkUsable(dir, o.names); err != nil {
		return err
	}

	o.wiring.Handshake.LeftOut, o.wiring.Forked, err = store.IsLeftOut(dir)
	if err != nil {
		return err
	}
	o.staged = store.HasStaged(dir)

	return nil
}

// openOwnStore opens or creates RocksDB, and checks that the store belongs to this node and suits its settings.
func openOwnStore(o *opening) (err error) {
	if signalled(o) {
		return ErrStopped
	}
	// A staged copy is not verified, and a compaction that found it damaged would keep it from being dropped.
	suspect := len(o.marks) > 0 || o.staged
	create := !store.ContainsStore(o.names)
	o.mode, err = openStore(o.wiring, create, suspect)
	if err != nil {
		return err
	}

	if signalled(o) {
		return ErrStopped
	}
	if err = numberRevived(o.wiring.DB, o.revival); err != nil {
		return err
	}
	if err = claimStore(o.wiring); err != nil {
		return asUnusable(o.wiring, err)
	}
	o.shards = store.Shards(o.wiring.DB)

	return checkSizeLimit(o.wiring)
}

// recoverWAL replays the WAL into RocksDB, and opens it for this process's writes. The old segments then become
// obsolete. They are the only evidence of lost writes, so whatever they show is saved first.
func recoverWAL(o *opening) (Recovered, error) {
	if signalled(o) {
		return Recovered{}, ErrStopped
	}
	resumeClock(o.wiring) // it decides which of the WAL's request ids have expired
	found, err := readWAL(o.wiring, o.shards)
	if err != nil {
		return Recovered{}, err
	}
	o.marks, err = markLostWrites(&o.wiring.Node, found, o.marks)
	if err != nil {
		return Recovered{}, err
	}

	if signalled(o) {
		return Recovered{}, ErrStopped
	}
	if err = recordStart(o.wiring); err != nil {
		return Recovered{}, asUnusable(o.wiring, err)
	}
	doubtful, err := store.RecordDoubts(o.wiring.DB, found.verdict)
	if err != nil {
		return Recovered{}, err
	}

	if signalled(o) {
		return Recovered{}, ErrStopped
	}
	if err = replayWAL(o.wiring, found.recovery); err != nil {
		return Recovered{}, err
	}
	found.recovery.Pieces = nil // the batches are replayed, so release their memory
	log, segments, err := beginWAL(o.wiring, found, o.shards)
	if err != nil {
		return Recovered{}, err
	}

	return Recovered{Segments: segments, log: log, doubtful: doubtful, summary: found.summary}, nil
}

// settleCopies drops the staged copies, so that interrupted snapshots start over. It then records which of the other
// copies are corrupt.
func settleCopies(o *opening) error {
	for _, s := range o.shards {
		if signalled(o) {
			return ErrStopped
		}
		if _, err := store.ChangeFamily(o.wiring.DB, s, store.UnstageCopy); err != nil {
			return err
		}
	}

	if signalled(o) {
		return ErrStopped
	}
	if err := reconcileMarks(o.wiring, o.names, o.marks, o.mode); err != nil {
		return err
	}

	onlyStagedWasDamaged := o.staged && o.mode.lenient && len(o.wiring.Marks) == 0
	if onlyStagedWasDamaged {
		bus.Offer(o.wiring.Restart, "a damaged snapshot is gone; reopening the store with RocksDB's integrity checks")
	}

	return nil
}

// recoverRaft returns Raft's saved state. A revived store has none, because it must join the cluster again.
func recoverRaft(o *opening) ([]views.SavedEntry, error) {
	if signalled(o) {
		return nil, ErrStopped
	}
	if err := finishRevival(o.wiring, o.revival); err != nil {
		return nil, err
	}

	return loadRaft(o.wiring)
}
