package rig

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"
)

// A schedule is kept while responses are outstanding.
func TestPaceKeepsTheIntendedStarts(t *testing.T) {
	start := time.Now()
	now := start
	clock := Clock{Now: func() time.Time { return now }, Sleep: func(d time.Duration) { now = now.Add(d) }}

	var turns []Turn
	for turn := range Pace(t.Context(), clock, Schedule{Count: 3, Rate: 2, MaxInFlight: 3, Start: start}) {
		if want := start.Add(time.Duration(len(turns)) * time.Second / 2); turn.Due != want || now != want || turn.Queued {
			t.Errorf("got turn %+v at %v, want it at %v", turn, now, want)
		}
		turns = append(turns, turn)
		if len(turns) == 3 {
			for _, turn := range turns {
				turn.Done()
			}
		}
	}
	if len(turns) != 3 {
		t.Errorf("got %d turns, want 3", len(turns))
	}
}

func TestAnInterruptedPaceWaitsForItsRequests(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	finished := 0
	for turn := range Pace(ctx, RealClock, Schedule{MaxInFlight: 5}) {
		cancel()
		time.AfterFunc(10*time.Millisecond, func() {
			finished++
			turn.Done()
		})
	}
	if finished != 1 {
		t.Errorf("got %d finished requests, want 1", finished)
	}
}

func TestTheFirstAttemptIsAlwaysMade(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	for name, attempts := range map[string]iter.Seq[int]{
		"after the deadline":    Attempts(t.Context(), time.Now().Add(-time.Second), 0),
		"after an interruption": Attempts(ended, time.Now().Add(time.Hour), time.Hour),
	} {
		if got := slices.Collect(attempts); !slices.Equal(got, []int{1}) {
			t.Errorf("%s: got attempts %v, want only the first", name, got)
		}
	}
}
