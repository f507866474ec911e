package delays

import (
	"slices"
	"testing"
	"time"
)

func TestAStallCountsOnceAndIsReportedForAMinute(t *testing.T) {
	start := time.Now()
	var log Log
	for _, ms := range []time.Duration{0, 1, 999, 5000} {
		log = Note(log, start.Add(ms*time.Millisecond))
	}

	for seconds, want := range map[time.Duration][]int64{5: {0, 5}, 59: {54, 59}, 60: {55}, 65: {}} {
		if got := SecondsAgo(log, start.Add(seconds*time.Second)); !slices.Equal(got, want) {
			t.Errorf("after %d s: got the ages %v, want %v", seconds, got, want)
		}
	}
}

func TestALogStaysSmallAndKeepsItsTotal(t *testing.T) {
	now := time.Now()
	var log Log
	for range 1000 {
		now = now.Add(time.Second)
		log = Note(log, now)
	}

	if log.Total != 1000 {
		t.Errorf("got a total of %d, want 1000", log.Total)
	}
	if got := len(SecondsAgo(log, now)); got != 60 {
		t.Errorf("got %d ages, want 60", got)
	}
	if len(log.recent) > 61 {
		t.Errorf("the log keeps %d times, want at most 61", len(log.recent))
	}
}
