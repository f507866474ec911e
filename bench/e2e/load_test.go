package e2e

import (
	"maps"
	"slices"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// The load phase of a run creates its users in batches. The users read back with the versions that the batch responses
// reported.
func TestLoadPhaseUsesBatches(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	c := startTest(t, 3)

	const records = 2*load.DefaultBatchSize + 1
	flags := load.Flags{Connections: 4, KeepAlive: true, Timeout: patience, Budget: patience, Settle: patience}
	j := load.NewJob(flags, workload.Workload{Records: records}, target.Service{URL: "http://" + c.plan.HTTP}, 0, 0)
	j.Mixed = false

	o, err := load.Run(t.Context(), j)
	if err != nil || o.Missing > 0 || c.count() != records {
		t.Errorf("got %d missing users, count %d and error %v; want all %d users created",
			o.Missing, c.count(), err, records)
	}

	sent := map[time.Duration]int{}
	for _, s := range o.Samples {
		if s.Phase != workload.PhaseLoad {
			continue
		}
		sent[s.Sent]++
		if s.Wrong != "" || s.Status == 201 && s.Tag != c.eventually(200, "GET", "/api/user/"+s.Op.User.ID, "").header.Get("ETag") {
			t.Errorf("got sample %+v, want a correct response with the ETag that a get returns", s)
		}
	}
	if most := slices.Max(slices.Collect(maps.Values(sent))); most < load.DefaultBatchSize {
		t.Errorf("got at most %d users per request, want %d", most, load.DefaultBatchSize)
	}
}
