package aggregator

import (
	"context"
	"log/slog"
	"time"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/aggregator/snapshot"
	"tandem/wire/certs"
)

const (
	// flushInterval is how long a change may stay unsaved while events are rare.
	flushInterval = time.Minute

	// retryPause is the wait after a snapshot has failed.
	retryPause = time.Second

	// reviewInterval is how often the loop looks for faults that consist of nothing happening.
	reviewInterval = time.Second

	// stopTimeout limits the wait for the final snapshot at shutdown. Missing that snapshot is harmless: the next start
	// just replays more events.
	stopTimeout = 5 * time.Second
)

// loop has the channels of the goroutine that owns the state.
type loop struct {
	deliveries chan delivery // closed to make the loop save and end
	queries    chan query
	purges     chan int // to the feed: the number of the latest purge, for which it must connect again
	stopped    chan struct{}
	store      snapshot.Store
	certs      certs.Source // only for the routes

	metrics metrics
	log     *slog.Logger
}

// query is a request for a user, for a purge or, if both ids are empty, for the aggregator's readiness.
type query struct {
	id, purge string
	reply     chan answer // buffered, so that the loop never blocks on it
}

// startLoop starts the goroutine that owns the state. The function that it returns stops the loop, and waits up to
// stopTimeout for it to save the remaining changes. Nothing may be delivered after that.
func startLoop(store snapshot.Store, state fold.State, m metrics, log *slog.Logger) (l loop, stop func()) {
	l = loop{deliveries: make(chan delivery, 16), queries: make(chan query, 256), stopped: make(chan struct{}),
		purges: make(chan int, 1), store: store, metrics: m, log: log}
	ctx, abandon := context.WithCancel(context.Background())
	go runLoop(ctx, l, state)

	return l, func() {
		defer store.Abort()
		defer abandon()
		close(l.deliveries)

		select {
		case <-l.stopped:
		case <-time.After(stopTimeout):
			log.Warn("stopping without a final snapshot; the next start replays more events", "waited", stopTimeout)
		}
	}
}

// runLoop passes every input to fold.Step, and answers queries in between. It ends once it has saved all deliveries, or
// when ctx ends.
func runLoop(ctx context.Context, l loop, state fold.State) {
	current := status{started: time.Now(), contacts: map[int]contact{}}
	flushes, reviews := time.Tick(flushInterval), time.Tick(reviewInterval)
	purging := purges{byID: map[string]purge{}, caughtUp: map[int]int{}}
	ownPurges := time.After(firstPurgeAfter)
	retries := make(chan fold.Saved, 1)
	setGauges(l.metrics, &state)

	for deliveries := l.deliveries; (deliveries != nil || state.Saving) && ctx.Err() == nil; {
		var input fold.Input = fold.Flush{}
		var erasure []fold.Input

		select {
		case q := <-l.queries:
			a := answerTo(q.id, &state, &current)
			if q.purge != "" {
				purging, a.purge = askPurge(l, purging, q.purge)
			}
			q.reply <- a
			continue

		case <-ownPurges:
			purging, ownPurges = beginPurge(l, purging), time.After(purgeInterval)
			continue

		case <-reviews:
			current = review(l, current, state.Position)
			continue

		case d, open := <-deliveries:
			if !open {
				deliveries = nil
				break
			}
			current = noteDelivery(l, current, d)
			if d.err != nil {
				continue
			}
			input = d.batch
			purging, erasure = noteCaughtUp(purging, d, l.store)

		case r := <-l.store.Results:
			current, purging = noteResult(l, current, r), noteErasure(purging, r)
			if r.Err != nil {
				time.AfterFunc(retryPause, func() { retries <- fold.Saved{Failed: r.Snapshot, WantsAll: r.WantsAll} })
				continue
			}
			input = fold.Saved{WantsAll: r.WantsAll}

		case saved := <-retries:
			input = saved
		case <-flushes:
		case <-ctx.Done():
			continue
		}

		for _, input := range append([]fold.Input{input}, erasure...) {
			next, due := fold.Step(state, input)
			state = next
			if due != nil {
				l.store.Snapshots <- due
				current.savingSince = time.Now()
			}
		}
		setGauges(l.metrics, &state)
	}

	close(l.store.Snapshots)
	for range l.store.Results { // wait for the store to close
	}
	close(l.stopped)
}
