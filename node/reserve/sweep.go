package reserve

import (
	"errors"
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

// RunSweeper removes stale reservations from the shards that this node leads (rule R73). It only saves space: a stale
// reservation blocks no write. After a check, it also removes the former duplicates, which would slow lookups down.
// On request, it sweeps any replica that is in sync.
func RunSweeper(wiring *Wiring, requests <-chan bus.SweepRequest) {
	started := host.Clock()
	sweptAt := map[int]int64{}
	kept := map[int]unique.Counts{} // by the last sweep
	prunedIn := map[int]uint64{}    // the revision of the constraints
	ticks := time.Tick(sweepInterval)

	for {
		request := bus.SweepRequest{Shard: -1}
		select {
		case <-ticks:
		case request = <-requests:
		}

		all := wiring.State.Load().Constraints
		var infos []bus.ReplicaInfo
		if all.Revision > 0 || request.Done != nil {
			infos = bus.InspectReplicas(wiring.Replicas)
		}

		outcome := errNotCurrent
		for i := range infos {
			info := &infos[i]
			s := info.State.Shard
			idle := info.Now - max(sweptAt[s], started)
			unpruned := prunedIn[s] != all.Revision
			if unpruned {
				delete(kept, s)
			}
			counts := unique.Counts{Reserved: info.Reserved, Users: info.Users}
			due := s == request.Shard || unique.SweepDue(counts, kept[s], len(all.List), idle)
			leads := info.State.Known && info.State.View.Leader == wiring.Self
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
				counts.Reserved, err = sweep(wiring, s, scanned.Scan, cursor, !due)
			}
			store.CloseScan(scanned.Scan)

			outcome = err
			if err == nil {
				prunedIn[s] = all.Revision
			}
			if err == nil && due {
				sweptAt[s], kept[s] = host.Clock(), counts
			}
		}

		if request.Done != nil {
			request.Done <- outcome
		}
	}
}

// sweep deletes the stale reservations in a scan of shard s. If onlyShared is set, it examines only those with several
// owners. It returns how many it has examined and kept.
func sweep(wiring *Wiring, s int, scan store.Scan, cursor store.Cursor, onlyShared bool) (kept uint64, err error) {
	for left := cursor.Reserved; left > 0 && err == nil; {
		var reservations []shard.Record
		reservations, cursor, err = store.ReadUsers(scan, cursor, int(min(left, batchRecords)), batchBytes)
		if err != nil {
			bus.ReportReadError(wiring.Node, wiring.Replicas, s, scan, err, store.IsCorruption(err))
			return 0, err
		}
		left -= uint64(len(reservations))

		var jobs []unique.Job
		for _, r := range reservations {
			if shard.IsReservation(r.ID) && (!onlyShared || len(shard.ReservationOf(&r).Owners) > 1) {
				jobs = append(jobs, unique.Sweep(r))
			}
		}

		var results []unique.Next
		results, err = runAll(wiring, jobs)
		for i := range results {
			if len(results[i].Holders) > 0 {
				kept++
			}
		}
	}

	return kept, err
}
