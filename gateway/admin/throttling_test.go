package admin

import (
	"testing"
	"time"
)

func TestThrottlingIsBlamedOnlyForTimeoutsAtTheSameTime(t *testing.T) {
	for _, c := range []struct {
		cpu          cpuStatus
		sinceTimeout time.Duration
		hints        int
	}{
		{cpuStatus{0.3, []int64{30, 0}}, 31 * time.Second, 1},
		{cpuStatus{0.3, []int64{30}}, time.Second, 0},
		{cpuStatus{0.3, []int64{0}}, time.Since(time.Time{}), 0},
		{cpuStatus{0.3, nil}, time.Second, 0},
		{cpuStatus{0, []int64{1}}, time.Second, 0},
	} {
		if got := throttlingHints(nodeStatus{CPU: c.cpu}, c.sinceTimeout); len(got) != c.hints {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
