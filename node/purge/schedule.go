package purge

import (
	"slices"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/replica"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

const (
	scheduleInterval = time.Second // time between two checks of the schedule
	purgeRecordAge   = time.Minute // uptime after which a store.PurgeRecord is written if none exists
	maxPurgeIDs      = 256         // number of requests whose reports are remembered
)

// requestedPurge is a purge that a client requested and identifies by an id.
type requestedPurge struct {
	id     string
	round  int // number of the purge that serves the request, counted since start-up
	report bus.PurgeReport
}

// schedule is the state of Run.
type schedule struct {
	requested []requestedPurge // oldest first
	status    textapi.PurgeStatus

	// The latest purge.
	round   int // its number, counted since start-up
	running bool
	began   time.Time
	ended   time.Time // of the latest purge that is over

	// The latest purge that has succeeded.
	record   store.PurgeRecord
	recorded bool      // the store has a record
	since    time.Time // record.Since on the monotonic clock, so that no jump of the wall clock moves the next purge
}

// Run is the loop that starts purges, one at a time: on request, and when space.PurgeDue says so. All requests that
// arrive during a purge are served together by the next purge.
func Run(node *bus.Node, handles *bus.Replicas, wiring *Wiring) {
	progress := make(chan purgeProgress)
	started := time.Now()
	ticks := time.NewTicker(scheduleInterval)

	var s schedule
	s.record, s.recorded = LoadRecord(node, wiring.DB)
	s.since = started.Add(s.record.Since.Sub(started))

	for {
		if s.record.Purged {
			s.status.PurgedUpTo = s.record.Since.UTC()
		}
		wiring.Status.Store(new(s.status)) // a copy, because this loop keeps changing the status

		due := false
		select {
		case request := <-wiring.Requests:
			var report bus.PurgeReport
			s.requested, report = admitPurge(s.requested, request.ID, s.round, s.status.Step)
			request.Reply <- report

		case p := <-progress:
			s.status.Step = p.step
			if p.ended {
				endRound(&s, reportPurge(node, p, time.Since(s.began)))
			}

		case <-ticks.C:
			// Store an initial record. Without one, the time until the first purge would be counted afresh at every
			// start, and a node that restarts often would never purge.
			if !s.recorded && node.Config.PurgeWithin > 0 && time.Since(started) >= purgeRecordAge {
				s.recorded = store.PutLocal(wiring.DB, store.PurgeKey, store.EncodePurge(s.record)) == nil
			}

			due = !s.running && space.PurgeDue(space.PurgeSchedule{
				Within:      int64(node.Config.PurgeWithin),
				SinceLast:   int64(time.Since(s.since)),
				Failed:      s.status.Error != "",
				SinceFailed: int64(time.Since(s.ended)),
				InSync:      allInSync(handles),
			})
		}

		wanted := len(s.requested) > 0 && s.requested[len(s.requested)-1].round > s.round
		if !s.running && (due || wanted) {
			s.round++
			s.running = true
			s.began = time.Now()
			node.Log.Info("purging deleted users", "requested", wanted)
			go purge(node, handles, wiring, s.began, wanted, progress)
		}
	}
}

// endRound records the report of the purge that has just ended, also for the requests that it has served.
func endRound(s *schedule, report bus.PurgeReport) {
	for i := range s.requested {
		if s.requested[i].round == s.round {
			s.requested[i].report = report
		}
	}

	s.running = false
	s.ended = time.Now()
	s.status.Error = report.Detail
	if report.State == space.PurgeDone {
		s.status.Error = "" // the detail then only names the copies that were spared
		s.record = store.PurgeRecord{Since: s.began.Round(0), Purged: true}
		s.recorded = true
		s.since = s.began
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
		if len(requested) >= maxPurgeIDs {
			requested = requested[1:]
		}
		requested = append(requested, requestedPurge{id: id, round: round + 1})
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
			"the status says whether they are still needed", "paths", end.others)
	}
	if node.Retention.For > 0 {
		end.others = append(end.others, "the event log, unless they were also erased (--event-retention "+
			node.Config.EventRetention+"; restarting the node with 0 deletes the log)")
	}

	var details []string
	for _, c := range end.spared {
		details = append(details, textapi.WhyKept(c.Path, c.Shard, c.Kind == replica.Proof))
	}

	if end.err != nil {
		failure := strings.ReplaceAll(end.err.Error(), "\n", "; ")
		node.Log.Error("purge incomplete; deleted users may remain in files", "error", failure)
		details = slices.Insert(details, 0, failure)

		return bus.PurgeReport{State: space.PurgeFailed, Detail: strings.Join(details, "; "), NotCovered: end.others}
	}

	node.Log.Info("purged deleted users", "took", took.Round(time.Millisecond))

	return bus.PurgeReport{State: space.PurgeDone, Detail: strings.Join(details, "; "), NotCovered: end.others}
}

// allInSync reports whether every local shard has both replicas in sync.
func allInSync(handles *bus.Replicas) bool {
	outOfSync := func(r bus.ReplicaInfo) bool { return holdsData(&r.State) && !r.State.View.InSync }
	return !slices.ContainsFunc(bus.InspectReplicas(handles), outOfSync)
}
