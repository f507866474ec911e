package rig

import (
	"context"
	"iter"
	"sync"
	"time"

	"tandem/cli/dev"
	"tandem/internal/host"
)

// Interrupted returns dev.ErrInterrupted if ctx has ended, and otherwise nil.
func Interrupted(ctx context.Context) error {
	if ctx.Err() != nil {
		return dev.ErrInterrupted
	}
	return nil
}

// Sleep waits for d or until ctx ends, and returns Interrupted(ctx).
func Sleep(ctx context.Context, d time.Duration) error {
	host.Sleep(ctx, d)
	return Interrupted(ctx)
}

// UnlessInterrupted calls a function that cannot be cancelled. If ctx ends first, it leaves the function running and
// returns dev.ErrInterrupted.
func UnlessInterrupted(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return dev.ErrInterrupted
	}
}

// Attempts is the loop of a poll or a retry. It yields 1, 2, 3 and so on, with a pause between them, until the deadline
// has passed or ctx ends. The first attempt is made in any case.
func Attempts(ctx context.Context, deadline time.Time, pause time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		for attempt := 1; yield(attempt); attempt++ {
			if time.Now().After(deadline) || Sleep(ctx, pause) != nil {
				return
			}
		}
	}
}

// Clock is the load generator's source of time. Tests substitute one that stalls.
type Clock struct {
	Now   func() time.Time
	Sleep func(time.Duration)
}

// RealClock is the system clock.
var RealClock = Clock{time.Now, time.Sleep}

// Schedule says when requests start.
type Schedule struct {
	Count       uint64  // number of requests; 0 for no limit
	Rate        float64 // requests per second; 0 for as fast as MaxInFlight allows
	MaxInFlight int
	Start       time.Time // when the first request is due
}

// Turn is the permission to start one request of a Schedule.
type Turn struct {
	Number uint64    // counted from 0
	Due    time.Time // the intended start, from which latency is measured
	Queued bool      // the start was delayed because this or an earlier request waited for MaxInFlight
	Done   func()    // must be called once, when the request has finished
}

// stopPollInterval is how often Pace checks whether to stop while it waits for the next request to be due.
const stopPollInterval = 250 * time.Millisecond

// Pace yields each turn of a schedule when it is due, however long the earlier requests take, until all have started or
// ctx ends. The loop over the turns ends once all of them are done.
func Pace(ctx context.Context, clock Clock, s Schedule) iter.Seq[Turn] {
	return func(yield func(Turn) bool) {
		inFlight := make(chan struct{}, s.MaxInFlight)
		var unfinished sync.WaitGroup
		defer unfinished.Wait()

		turn := Turn{Done: func() {
			<-inFlight
			unfinished.Done()
		}}
		for ; s.Count == 0 || turn.Number < s.Count; turn.Number++ {
			turn.Due = clock.Now()
			if s.Rate > 0 {
				offset := time.Duration(float64(turn.Number) / s.Rate * float64(time.Second))
				turn.Due = s.Start.Add(offset)
				for wait := turn.Due.Sub(clock.Now()); wait > 0 && ctx.Err() == nil; wait = turn.Due.Sub(clock.Now()) {
					turn.Queued = false // back on schedule
					clock.Sleep(min(wait, stopPollInterval))
				}
			}
			if ctx.Err() != nil {
				return
			}

			select {
			case inFlight <- struct{}{}:
			default:
				turn.Queued = true
				inFlight <- struct{}{}
				if s.Rate == 0 {
					turn.Due = clock.Now()
				}
			}

			unfinished.Add(1)
			if !yield(turn) {
				return
			}
		}
	}
}
