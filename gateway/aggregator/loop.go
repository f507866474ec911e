package aggregator

import (
	"log/slog"
	"time"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/aggregator/follow"
	"tandem/gateway/aggregator/snapshot"
)

const (
	// flushInterval is how long a change may stay unsaved while events are rare.
	flushInterval = time.Minute

	// retryPause is the wait after a snapshot has failed.
	retryPause = time.Second

	// stopTimeout limits the wait for the final snapshot at shutdown. Missing that snapshot is harmless: the next start
	// just replays more events.
	stopTimeout = 5 * time.Second

	// maxSilence is how long the feed may deliver nothing before the aggregator counts as disconnected. A gateway sends
	// a checkpoint every second.
	maxSilence = 5 * time.Second
)

// loop has the channels of the goroutine that owns the state.
type loop struct {
	deliveries chan follow.Delivery
	queries    chan query
	snapshots  chan<- *fold.Snapshot
	results    <-chan snapshot.Result
	stop       chan struct{} // closed to make the loop save and end
	stopped    chan struct{}

	metrics metrics
	log     *slog.Logger
}

// query is a request for the loop's status and, if id is not empty, for that user.
type query struct {
	id    string
	reply chan answer // buffered, so that the loop never blocks on it
}

type answer struct {
	status
	user   fold.User
	result fold.Result
}

// status is the loop's state without the users.
type status struct {
	position fold.Position
	users    int
	heard    time.Time // when the last checkpoint arrived, or the process started
	caughtUp bool
	feedErr  string // why the feed is broken, or ""
	saveErr  string // why the last snapshot failed, or ""
}

func newLoop(store snapshot.Store, log *slog.Logger) loop {
	return loop{deliveries: make(chan follow.Delivery, 16), queries: make(chan query, 256), snapshots: store.Snapshots,
		results: store.Results, stop: make(chan struct{}), stopped: make(chan struct{}),
		metrics: newMetrics(), log: log}
}

// runLoop passes every input to fold.Step, and answers queries in between.
func runLoop(l loop, state fold.State) {
	current := status{heard: time.Now()}
	flushes := time.NewTicker(flushInterval)
	defer flushes.Stop()

	retries := make(chan fold.Saved, 1)
	for stop := l.stop; stop != nil || state.Saving && current.saveErr == ""; {
		var input fold.Input = fold.Flush{}

		select {
		case q := <-l.queries:
			current.position, current.users = state.Position, state.Count
			user, result := fold.Lookup(&state, q.id)
			q.reply <- answer{current, user, result}
			continue

		case d := <-l.deliveries:
			current = noteDelivery(l, current, d)
			if d.Err != nil {
				continue
			}
			input = d.Batch

		case r := <-l.results:
			current = noteResult(l, current, r)
			if r.Err != nil {
				time.AfterFunc(retryPause, func() { retries <- fold.Saved{Failed: r.Snapshot, WantsAll: r.WantsAll} })
				continue
			}
			input = fold.Saved{WantsAll: r.WantsAll}

		case saved := <-retries:
			input = saved
		case <-flushes.C:
		case <-stop:
			stop = nil
		}

		next, due := fold.Step(state, input)
		state = next
		if due != nil {
			l.snapshots <- due
		}
		l.metrics.users.Set(float64(state.Count))
		l.metrics.copying.Set(float64(len(state.Position.Copying)))
	}

	close(l.snapshots)
	for range l.results { // wait for the store to close, which closes l.results
	}
	close(l.stopped)
}

// stopLoop stops the loop, and waits up to stopTimeout for it to save the remaining changes.
func stopLoop(l loop) {
	close(l.stop)

	select {
	case <-l.stopped:
	case <-time.After(stopTimeout):
		l.log.Warn("stopping without a final snapshot; the next start replays more events", "waited", stopTimeout)
	}
}

// noteDelivery updates the status and metrics after a delivery from the feed. It logs when the feed breaks or recovers,
// and when a shard is reset.
func noteDelivery(l loop, s status, d follow.Delivery) status {
	if d.Err != nil {
		if s.feedErr != d.Err.Error() {
			l.log.Warn("cannot read the feed; serving users that may be stale", "error", d.Err)
		}
		s.feedErr, s.caughtUp = d.Err.Error(), false
		return s
	}

	if s.feedErr != "" {
		l.log.Info("reading the feed again")
	}
	for _, e := range d.Batch.Events {
		if e.Kind == fold.Reset {
			l.log.Warn("gap in the feed; copying the shard again", "shard", e.Key.Shard)
			l.metrics.resets.Inc()
		}
		if e.Kind != fold.Reset && e.Kind != fold.ResetAll {
			l.metrics.events.Inc()
		}
	}

	s.heard = time.Now()
	s.feedErr, s.caughtUp = "", d.CaughtUp
	if d.CaughtUp {
		l.metrics.caughtUp.SetToCurrentTime()
	}

	return s
}

// noteResult updates the status and metrics after an attempt to save a snapshot. It logs when saving starts to fail,
// and when it works again.
func noteResult(l loop, s status, r snapshot.Result) status {
	if r.Err != nil {
		if s.saveErr == "" {
			l.log.Error("cannot save the snapshot; still serving, and retrying", "error", r.Err)
		}
		l.metrics.failedSnapshots.Inc()
		s.saveErr = r.Err.Error()
		return s
	}

	if s.saveErr != "" {
		l.log.Info("saving snapshots again")
	}
	l.metrics.snapshots.Inc()
	l.metrics.savedUsers.Add(float64(len(r.Snapshot.Changed)))
	s.saveErr = ""

	return s
}
