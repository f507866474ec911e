package aggregator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/aggregator/snapshot"
	"tandem/shard"
	"tandem/wire/api"
)

// maxSaveTime is how long a snapshot may take before it counts as stalled even if the store reports nothing, as with a
// hung disk.
const maxSaveTime = 30 * time.Second

// status is what the loop knows about the feed and the store.
type status struct {
	started time.Time

	contacts    map[int]contact // by shard
	caughtUp    bool
	feedErr     string // why the feed is broken, or ""
	loggedStale bool

	savingSince time.Time // when the snapshot in flight was sent to the store; zero if there is none
	stall       string    // why that snapshot makes no progress, or ""
	saveErr     string    // why the last snapshot failed, or ""
}

// answer is the loop's reply to a query.
type answer struct {
	position fold.Position
	stale    bool // the user's shard is stale, or for a query without an id, any shard

	user      fold.User
	result    fold.Result
	readiness api.AggregatorReadiness
	purge     api.NodePurge
}

func answerTo(id string, state *fold.State, s *status) answer {
	a, now := answer{position: state.Position}, time.Now()
	if id != "" {
		a.user, a.result = fold.Lookup(state, id)
		if a.result != fold.Incomplete {
			number, _ := shard.ShardOf(shard.Layout{Shards: a.position.Shards}, id)
			a.stale = isStale(s.contacts[number], now)
		}
		return a
	}

	var copying, outdated string
	if a.position.Token == "" {
		copying = "the aggregator has not begun to copy users"
	} else if len(a.position.Copying) > 0 {
		copying = fmt.Sprintf("copying the shards %v from the cluster", a.position.Copying)
	}
	if stale := staleShards(s.contacts, a.position, now); stale != nil {
		a.stale, outdated = true, explainStale(s.contacts, stale, now)
	}

	a.readiness = api.AggregatorReadiness{Ready: true, Partition: a.position.Partition.String(), Users: state.Count,
		CaughtUp: s.caughtUp && !a.stale}
	for _, check := range []api.CheckResult{
		{Name: "copy", Reason: copying},
		{Name: api.AggregatorFeedCheck, Reason: cmp.Or(s.feedErr, outdated)},
		{Name: "snapshot", Reason: cmp.Or(s.stall, s.saveErr)},
	} {
		if check.Reason != "" {
			a.readiness.Ready, a.readiness.Checks = false, append(a.readiness.Checks, check)
		}
	}

	return a
}

// review logs and measures stale shards and a stalled snapshot, which no event announces.
func review(l loop, s status, at fold.Position) status {
	now := time.Now()
	stale := staleShards(s.contacts, at, now)
	l.metrics.stale.Set(float64(len(stale)))

	isDue := stale != nil && now.Sub(s.started) > maxSilence // every start begins stale
	if isDue && !s.loggedStale {
		l.log.Warn("serving stale users; gateways prefer the nodes for them", "reason",
			explainStale(s.contacts, stale, now))
	} else if !isDue && s.loggedStale {
		l.log.Info("no shard is stale any more")
	}
	s.loggedStale = isDue

	if s.savingSince.IsZero() {
		return s
	}

	stall := l.store.Stall()
	if waited := now.Sub(s.savingSince); stall == "" && waited > maxSaveTime {
		stall = fmt.Sprintf("the store has been saving a snapshot for %v", waited.Round(time.Second))
	}
	if stall != "" && s.stall == "" {
		l.log.Error("cannot save the snapshot; still serving, and waiting", "error", stall)
		l.metrics.stalled.Set(1)
	}
	s.stall = cmp.Or(stall, s.stall)

	return s
}

// noteDelivery updates the status and metrics after a delivery from the feed. It logs when a shard is reset.
func noteDelivery(l loop, s status, d delivery) status {
	if d.err != nil {
		s.feedErr, s.caughtUp = d.err.Error(), false
		return s
	}

	for _, e := range d.batch.Events {
		switch e.Kind {
		case fold.ResetAll:
			clear(s.contacts)
		case fold.Reset:
			l.log.Warn("gap in the feed; copying the shard again", "shard", e.Key.Shard)
			l.metrics.resets.Inc()
		default:
			l.metrics.events.Inc()
		}
	}

	now := time.Now()
	for _, number := range d.behind {
		s.contacts[number] = contact{now, s.contacts[number].current}
	}
	for _, number := range d.current {
		s.contacts[number] = contact{now, now}
	}

	s.feedErr, s.caughtUp = "", d.caughtUp
	if d.caughtUp {
		l.metrics.caughtUp.SetToCurrentTime()
	}

	return s
}

// noteResult updates the status and metrics after an attempt to save a snapshot. It logs when saving starts to fail,
// and when it works again.
func noteResult(l loop, s status, r snapshot.Result) status {
	wasFailing := s.saveErr != "" || s.stall != ""
	s.savingSince, s.stall = time.Time{}, ""
	l.metrics.stalled.Set(0)

	if r.Err != nil {
		if s.saveErr == "" {
			l.log.Error("cannot save the snapshot; still serving, and retrying", "error", r.Err)
		}
		l.metrics.failedSnapshots.Inc()
		s.saveErr = r.Err.Error()
		return s
	}

	if wasFailing {
		l.log.Info("saving snapshots again")
	}
	l.metrics.snapshots.Inc()
	l.metrics.savedUsers.Add(float64(len(r.Snapshot.Changed)))
	s.saveErr = ""

	return s
}

const (
	// maxSilence is how long the feed may say nothing about a shard. A gateway sends two checkpoints a second, but it
	// also does when it cannot read the shard, and those do not count.
	maxSilence = 5 * time.Second

	// maxLag is how long a shard's events may arrive without catching up. It is generous, because reads of a stale
	// shard move to the nodes, and an aggregator lags when those are busiest.
	maxLag = 30 * time.Second
)

// contact is when the feed last had news of a shard. Both times are zero after a start, because a snapshot may be of
// any age.
type contact struct {
	heard   time.Time // the gateway had read the shard
	current time.Time // the aggregator had all its events
}

// isStale reports whether a shard's users may be too old to be preferred to a read from the nodes.
func isStale(c contact, now time.Time) bool {
	return now.Sub(c.heard) > maxSilence || now.Sub(c.current) > maxLag
}

// staleShards returns the shards that the aggregator serves although they are stale.
func staleShards(contacts map[int]contact, at fold.Position, now time.Time) (shards []int) {
	for number := at.Partition.Index; number < at.Shards && at.Token != ""; number += at.Partition.Count {
		if isStale(contacts[number], now) && !slices.Contains(at.Copying, number) {
			shards = append(shards, number)
		}
	}

	return shards
}

// explainStale says why some shards are stale.
func explainStale(contacts map[int]contact, stale []int, now time.Time) string {
	silent := slices.DeleteFunc(slices.Clone(stale), func(s int) bool { return now.Sub(contacts[s].heard) <= maxSilence })
	if len(silent) > 0 {
		return fmt.Sprintf("the feed has no news of the shards %v", silent)
	}

	return fmt.Sprintf("the aggregator has not caught up with the shards %v", stale)
}
