package backup

import (
	"testing"
	"time"
)

func TestSlowCommitsLeaveTimeForTheFeed(t *testing.T) {
	for took, want := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		r := run{Options: Options{Interval: time.Second}, committedAt: time.Now().Add(-time.Minute), commitTook: took}
		if got := isCommitDue(&r); got != want {
			t.Errorf("a minute after a commit that took %v: got %v, want %v", took, got, want)
		}
	}
}
