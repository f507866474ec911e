package admin

import (
	"testing"
	"time"
)

func TestThrottlingIsBlamedOnlyForRecentTimeouts(t *testing.T) {
	for _, c := range []struct {
		throttledMs  int64
		sinceTimeout time.Duration
		hints        int
	}{{600, time.Second, 1}, {600, time.Hour, 0}, {5, time.Second, 0}} {
		if got := throttlingHints(nodeStatus{CPU: cpuStatus{0.3, c.throttledMs}}, c.sinceTimeout); len(got) != c.hints {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
