package main

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// A run loads a gateway's users in batches, and finds them with the versions that the lines were answered with.
func TestTheLoadPhaseUsesBatches(t *testing.T) {
	t.Parallel()
	c := startPatient(t, 3)
	way := newClient(service{URL: "http://" + c.plan.HTTP}, 4, true, patience, time.Now())
	defer way.Close()
	const records = 2*fillBatch + 1
	samples := make(chan sample, 100*records)
	j := job{Load: true, Connections: 4, Settle: patience, Beat: beat{Now: time.Now, Sleep: time.Sleep}}
	r := loadUsers(jobRun{job: j, client: way, w: workload{Records: records}, in: inbox{Samples: samples},
		seconds: map[string]float64{}})
	if close(samples); r.missing > 0 || c.count() != records {
		t.Errorf("%d users are missing, %d are there", r.missing, c.count())
	}
	sent := map[time.Duration]int{}
	for s := range samples {
		if sent[s.Sent]++; s.Wrong != "" || s.Status == 201 && s.Tag != c.eventually(200, "GET", "/api/user/"+s.Op.User.ID, "").header.Get("ETag") {
			t.Errorf("%+v", s)
		}
	}
	if most := slices.Max(slices.Collect(maps.Values(sent))); most < fillBatch {
		t.Errorf("at most %d users were sent at once", most)
	}
}
