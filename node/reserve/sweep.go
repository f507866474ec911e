package reserve

import (
	"errors"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/unique"
)

// sweepInterval is the time between two checks for shards to sweep.
const sweepInterval = time.Second

var errNotCurrent = errors.New("the replica is not in sync")

// sweepTask is one sweep of one replica.
type sweepTask struct {
	info     *bus.ReplicaInfo
	revision uint64 // of the constraints, when the sweep was planned
	// onlyShared limits the sweep to the reservations with several owners, which a check of a constraint leaves behind.
	onlyShared bool
	done       chan<- error // receives the result of a requested sweep; nil for a routine one
}

// sweepHistory is what RunSweeper remembers of a shard's successful sweeps.
type sweepHistory struct {
	revision uint64 // of the constraints, at the last sweep of any kind

	// The last sweep of all reservations.
	sweptAt int64         // in ns on the node's clock; before the first sweep, the start of the loop
	kept    unique.Counts // what it has left; forgotten when the constraints change

	erasures uint64 // the last sweep has found; a replica counts them as reservations
}

// swept is the result of a sweep.
type swept struct {
	kept     uint64 // the reservations that it has examined and left
	erasures uint64
}

// RunSweeper removes stale reservations from the shards that this node leads (rule R73). It only saves space: a stale
// reservation blocks no write. After a check, it also removes the former duplicates, which would slow lookups down.
// On request, it sweeps any replica that is in sync.
func RunSweeper(wiring *Wiring, requests <-chan bus.SweepRequest) {
	histories := slices.Repeat([]sweepHistory{{sweptAt: host.Clock()}}, wiring.Layout.Shards)
	ticks := time.Tick(sweepInterval)

	for {
		var tasks []sweepTask
		select {
		case <-ticks:
			tasks = planRoutine(wiring, histories)
		case request := <-requests:
			tasks = planRequested(wiring, request)
		}

		for _, task := range tasks {
			// The scan has all applied writes, so that a purge misses no reservation. A backup replica can sweep from its
			// own scan, because each step goes to a leader and names the version that it has read.
			s := task.info.State.Shard
			scanned := openScan(wiring, s, task.info.State.Log.Applied)

			var cursor store.Cursor
			var found swept
			err := errNotCurrent
			if (scanned.Leads || scanned.View.InSync) && isIntact(&scanned) {
				cursor, err = store.NewCursor(scanned.Scan)
			}
			if err == nil {
				found, err = sweep(wiring, &task, scanned.Scan, cursor)
			}
			store.CloseScan(scanned.Scan)

			if err == nil { // otherwise a routine sweep is still due at the next tick
				recordSweep(&histories[s], &task, found)
			}
			if task.done != nil {
				task.done <- err
			}
		}
	}
}

// planRoutine returns the sweeps that are due in the shards that this node leads.
func planRoutine(wiring *Wiring, histories []sweepHistory) (tasks []sweepTask) {
	constraints := wiring.State.Load().Constraints
	if constraints.Revision == 0 { // there has never been a constraint
		return nil
	}

	for _, info := range bus.InspectReplicas(wiring.Replicas) {
		h := &histories[info.State.Shard]
		constraintsChanged := h.revision != constraints.Revision
		if constraintsChanged {
			h.kept = unique.Counts{}
		}

		counts := unique.Counts{Reserved: info.Reserved - min(info.Reserved, h.erasures), Users: info.Users}
		leads := info.State.Known && info.State.View.Leader == wiring.Self
		allDue := leads && unique.SweepDue(counts, h.kept, len(constraints.List), info.Now-h.sweptAt)
		if allDue { // the shard's size can only postpone a sweep, and is costly to read
			garbage, _ := store.GarbageOf(info.DB, info.State.Shard, info.Users) // an unknown size is 0
			counts.Bytes = garbage.Bytes
			allDue = unique.SweepDue(counts, h.kept, len(constraints.List), info.Now-h.sweptAt)
		}
		if leads && (allDue || constraintsChanged) {
			tasks = append(tasks, sweepTask{info: new(info), revision: constraints.Revision, onlyShared: !allDue})
		}
	}

	return tasks
}

// planRequested returns the sweep that a request asks for. If this node has no such replica, it fails the request.
func planRequested(wiring *Wiring, request bus.SweepRequest) []sweepTask {
	revision := wiring.State.Load().Constraints.Revision
	for _, info := range bus.InspectReplicas(wiring.Replicas) {
		if info.State.Shard == request.Shard {
			return []sweepTask{{info: new(info), revision: revision, done: request.Done}}
		}
	}
	request.Done <- errNotCurrent

	return nil
}

// recordSweep notes a successful sweep.
func recordSweep(h *sweepHistory, task *sweepTask, found swept) {
	h.revision, h.erasures = task.revision, found.erasures
	if !task.onlyShared {
		h.sweptAt = host.Clock()
		h.kept = unique.Counts{Reserved: found.kept, Users: task.info.Users}
	}
}

// sweep deletes the stale reservations in a scan.
func sweep(wiring *Wiring, task *sweepTask, scan store.Scan, cursor store.Cursor) (found swept, err error) {
	for left := cursor.Reserved; left > 0 && err == nil; {
		var records []shard.Record
		began := host.Clock()
		size := unique.WaveSize(wiring.State.Load().Views, wiring.Self)
		records, cursor, err = store.ReadUsers(scan, cursor, min(int(left), size), batchBytes)
		if err != nil {
			bus.ReportReadError(wiring.Node, wiring.Replicas, task.info.State.Shard, scan, err, store.IsCorruption(err))
			return swept{}, err
		}
		left -= uint64(len(records))

		var jobs []unique.Job
		for _, r := range records {
			switch {
			case shard.IsErasure(r.ID):
				found.erasures++
			case shard.IsReservation(r.ID) && (!task.onlyShared || len(shard.ReservationOf(&r).Owners) > 1):
				jobs = append(jobs, unique.Sweep(r))
			}
		}

		var results []unique.Next
		results, err = runWave(wiring, jobs, began)
		for i := range results {
			if len(results[i].Holders) > 0 {
				found.kept++
			}
		}
	}

	return found, err
}
