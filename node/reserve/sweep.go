package reserve

import (
	"errors"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire/host"
)

// sweepInterval is the time between two checks for shards to sweep.
const sweepInterval = time.Second

var errNotCurrent = errors.New("the replica is not in sync")

// RunSweeper removes stale reservations from the shards that this node leads (rule R73). It only saves space: a stale
// reservation blocks no write. After a check, it also removes the former duplicates, which would slow lookups down.
// On request, it sweeps any replica that is in sync.
func RunSweeper(wiring *bus.Wiring) {
	started := host.Clock()
	sweptAt := map[int]int64{}
	prunedIn := map[int]uint64{} // the revision of the constraints
	ticks := time.Tick(sweepInterval)

	for {
		request := bus.SweepRequest{Shard: -1}
		select {
		case <-ticks:
		case request = <-wiring.Sweeps:
		}

		all := wiring.State.Load().Constraints
		var infos []bus.ReplicaInfo
		if all.Revision > 0 || request.Done != nil {
			infos = bus.InspectReplicas(&wiring.Replicas)
		}

		outcome := errNotCurrent
		for i := range infos {
			info := &infos[i]
			s := info.State.Shard
			idle := info.Now - max(sweptAt[s], started)
			due := s == request.Shard || shard.SweepDue(info.Reserved, info.Users, len(all.List), idle)
			leads := info.State.Known && info.State.View.Leader == wiring.Self
			unpruned := prunedIn[s] != all.Revision
			routine := request.Done == nil && leads && (due || unpruned)
			if s != request.Shard && !routine {
				continue
			}

			// The scan has all stored writes, so that a purge misses no reservation. A backup replica can sweep from its
			// own scan, because each step goes to a leader and names the version that it has read.
			var cursor store.Cursor
			scanned := openScan(wiring, s, info.State.Log.Applied)
			err := errNotCurrent
			if (scanned.Leads || scanned.View.InSync) && !scanned.Discarded && scanned.Corruption == "" {
				cursor, err = store.NewCursor(scanned.Scan)
			}
			if err == nil {
				err = sweep(wiring, s, scanned.Scan, cursor, !due)
			}
			store.CloseScan(scanned.Scan)

			outcome = err
			if err == nil {
				prunedIn[s] = all.Revision
			}
			if err == nil && due {
				sweptAt[s] = host.Clock()
			}
		}

		if request.Done != nil {
			request.Done <- outcome
		}
	}
}

// sweep deletes the stale reservations in a scan of shard s. If onlyShared is set, it examines only those with several
// owners.
func sweep(wiring *bus.Wiring, s int, scan store.Scan, cursor store.Cursor, onlyShared bool) (err error) {
	for left := cursor.Reserved; left > 0 && err == nil; {
		var reservations []shard.Record
		reservations, cursor, err = store.ReadUsers(scan, cursor, int(min(left, batchRecords)), batchBytes)
		if err != nil {
			bus.ReportReadError(&wiring.Node, &wiring.Replicas, s, scan, err, store.IsCorruption(err))
			return err
		}
		left -= uint64(len(reservations))

		var jobs []unique.Job
		for _, r := range reservations {
			if shard.IsReservation(r.ID) && (!onlyShared || len(shard.ReservationOf(&r).Owners) > 1) {
				jobs = append(jobs, unique.Sweep(r))
			}
		}
		_, err = runAll(wiring, jobs)
	}

	return err
}
