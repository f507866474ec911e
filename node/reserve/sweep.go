package reserve

import (
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire/host"
)

// sweepInterval is the time between two checks for shards to sweep.
const sweepInterval = time.Second

// RunSweeper removes stale reservations from the shards that this node leads (rule R73). It only saves space: a stale
// reservation blocks no write. After a check, it also removes the former duplicates, which would slow lookups down.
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
		if all.Revision > 0 {
			infos = bus.InspectReplicas(&wiring.Replicas)
		}

		outcome := errNotLeading
		for i := range infos {
			info := &infos[i]
			s := info.State.Shard
			idle := info.Now - max(sweptAt[s], started)
			due := s == request.Shard || shard.SweepDue(info.Reserved, info.Users, len(all.List), idle)
			if !info.State.Known || info.State.View.Leader != wiring.Self || !due && prunedIn[s] == all.Revision {
				continue
			}

			var cursor store.Cursor
			scan, err := openScan(wiring, s, 0)
			if err == nil {
				cursor, err = store.NewCursor(scan)
			}
			if err == nil {
				err = sweep(wiring, s, scan, cursor, !due)
			}
			store.CloseScan(scan)

			if s == request.Shard {
				outcome = err
			}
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
			bus.ReportReadError(&wiring.Node, &wiring.Replicas, s, scan, err, isCorrupt(err))
			return err
		}
		left -= uint64(len(reservations))

		var jobs []unique.Job
		for _, r := range reservations {
			if shard.IsReservation(r.ID) && (!onlyShared || strings.Contains(r.Name, ",")) {
				jobs = append(jobs, unique.Sweep(r))
			}
		}
		_, err = runAll(wiring, jobs)
	}

	return err
}
