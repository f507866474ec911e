package purge

import (
	"slices"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

const (
	scheduleInterval = time.Second // time between two checks of the schedule
	purgeRecordAge   = time.Minute // uptime after which a store.PurgeRecord is written if none exists
	maxPurgeIDs      = 256
)

// requestedPurge is a purge that a client requested and identifies by an id.
type requestedPurge struct {
	id     string
	round  int // number of the purge that serves the request, counted since start-up
	report bus.PurgeReport
}

// Run is the loop that starts purges, one at a time: on request, and when space.PurgeDue says so. All requests that
// arrive during a purge are served together by the next purge.
func Run(node *bus.Node, handles *bus.Replicas, wiring *Wiring) {
	progress := make(chan purgeProgress)
	started := time.Now()
	ticks := time.NewTicker(scheduleInterval)
	record, recorded := LoadRecord(node, wiring.DB)
	last := started.Add(record.Since.Sub(started)) // on the monotonic clock, so that no jump moves the next purge

	var requested []requestedPurge
	var status textapi.PurgeStatus
	var began, failed time.Time
	var round int
	var running bool

	for {
		if record.Purged {
			status.PurgedUpTo = record.Since.UTC()
		}
		wiring.Status.Store(new(status)) // a copy, because this loop keeps changing status

		due := false
		select {
		case request := <-wiring.Requests:
			var report bus.PurgeReport
			requested, report = admitPurge(requested, request.ID, round, status.Step)
			request.Reply <- report

		case p := <-progress:
			status.Step = p.step
			if !p.ended {
				break
			}

			report := reportPurge(node, p, time.Since(began))
			for i := range requested {
				if requested[i].round == round {
					requested[i].report = report
				}
			}

			running = false
			status.Error = report.Detail
			failed = time.Now()
			if p.err == nil {
				record = store.PurgeRecord{Since: began.Round(0), Purged: true}
				recorded, last = true, began
			}

		case <-ticks.C:
			// Store an initial record. Without one, the time until the first purge would be counted afresh at every
			// start, and a node that restarts often would never purge.
			if !recorded && node.Config.PurgeWithin > 0 && time.Since(started) >= purgeRecordAge {
				recorded = store.PutLocal(wiring.DB, store.PurgeKey, store.EncodePurge(record)) == nil
			}

			due = !running && space.PurgeDue(space.PurgeSchedule{Within: int64(node.Config.PurgeWithin),
				SinceLast: int64(time.Since(last)), Failed: status.Error != "",
				SinceFailed: int64(time.Since(failed)), InSync: allInSync(handles)})
		}

		wanted := len(requested) > 0 && requested[len(requested)-1].round > round
		if !running && (due || wanted) {
			round++
			running = true
			began = time.Now()
			node.Log.Info("purging deleted users", "requested", wanted)
			go purge(node, handles, wiring, began, wanted, progress)
		}
	}
}

// LoadRecord returns the stored record of the last purge. If there is none, it returns false and a record that starts
// at the current time. An unreadable record makes a purge due. Records use wall-clock time, because they must remain
// valid across reboots.
func LoadRecord(node *bus.Node, db store.DB) (record store.PurgeRecord, recorded bool) {
	value, err := store.GetLocal(db, store.PurgeKey)
	if err == nil && value == nil {
		return store.PurgeRecord{Since: time.Now().Round(0)}, false
	}

	if err == nil {
		record, err = store.ReadPurge(value)
	}
	if err != nil {
		node.Log.Warn("cannot read the time of the last purge; assuming that one is due", "error", err)
	}

	return record, true
}

// admitPurge returns the report for the purge request with the given id. An id that is new is added to requested, and
// assigned to the next purge.
func admitPurge(requested []requestedPurge, id string, round int, step string) ([]requestedPurge, bus.PurgeReport) {
	at := slices.IndexFunc(requested, func(r requestedPurge) bool { return r.id == id })
	if at < 0 {
		requested = append(requested[max(0, len(requested)+1-maxPurgeIDs):], requestedPurge{id: id, round: round + 1})
		at = len(requested) - 1
	}

	switch r := requested[at]; {
	case r.report.State != "":
		return requested, r.report
	case step == "":
		step = "starting"
	case r.round > round:
		step = "queued behind an earlier purge"
	}

	return requested, bus.PurgeReport{State: space.PurgeRunning, Detail: step}
}

// reportPurge logs the end of a purge and returns its report.
func reportPurge(node *bus.Node, end purgeProgress, took time.Duration) bus.PurgeReport {
	if len(end.others) > 0 {
		node.Log.Warn("the purge did not touch these paths, which may contain deleted users; "+
			"delete them when they are no longer needed", "paths", end.others)
	}
	if node.Retention.For > 0 {
		end.others = append(end.others, "the event log (--event-retention "+node.Config.EventRetention+
			"; restarting the node with 0 deletes the log)")
	}

	if end.err != nil {
		detail := strings.ReplaceAll(end.err.Error(), "\n", "; ")
		node.Log.Error("purge incomplete; deleted users may remain in files", "error", detail)

		return bus.PurgeReport{State: space.PurgeFailed, Detail: detail, NotCovered: end.others}
	}

	node.Log.Info("purged deleted users", "took", took.Round(time.Millisecond))

	return bus.PurgeReport{State: space.PurgeDone, NotCovered: end.others}
}

// allInSync reports whether every local shard has both replicas in sync.
func allInSync(handles *bus.Replicas) bool {
	outOfSync := func(r bus.ReplicaInfo) bool { return holdsData(&r.State) && !r.State.View.InSync }
	return !slices.ContainsFunc(bus.InspectReplicas(handles), outOfSync)
}
