package replica

import (
	"strings"
	"testing"

	"tandem/shard/lag"
)

func TestAMoveOnSlowDisksIsNotCalledStalled(t *testing.T) {
	for sync, want := range map[int64]bool{0: true, second: false} {
		r := State{Learner: &Learner{Name: "db-3"}, Lag: lag.Lag{Sync: sync}}

		if got := LearnerDelay(&r, delayedAfter+second); got != "" != want {
			t.Errorf("a lag of %d s: got the cause %q, want one: %t", sync/second, got, want)
		}
	}
}

func TestASilentLearnerIsNoEvidenceAgainstItsDisk(t *testing.T) {
	r := State{Learner: &Learner{Name: "db-3"}}
	r.Name = "db-0"

	got := LearnerDelay(&r, delayedAfter+second)
	if strings.Contains(got, "disk") || !strings.Contains(got, "db-3 and db-0") {
		t.Errorf("got %q, want both nodes and no disk", got)
	}
}
