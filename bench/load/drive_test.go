package load

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestOnlyAnOutdatedClusterMayRefuseAChange(t *testing.T) {
	for _, c := range []struct {
		status          int
		outdated        bool
		credits         int64
		countsAgainstIt bool
	}{
		{400, true, 1, false}, {422, true, 1, false}, {503, true, 1, false}, {409, true, 1, true},
		{422, false, 1, true}, {503, false, 1, true}, {422, true, 0, true}, {503, true, 0, true},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
		}))
		defer server.Close()
		client := target.NewClient(target.Service{URL: server.URL}, 1, false, time.Minute, time.Now())
		defer client.Close()

		samples := make(chan target.Sample, 1)
		send(generator{client: client, samples: samples},
			phase{Name: workload.PhaseRun, Workload: workload.Workload{Outdated: c.outdated}},
			workload.Operation{Kind: workload.OpUpdate, Change: workload.Change{Credits: c.credits}},
			rig.Turn{Due: client.Start})

		tally := AddSample(NewTally(time.Hour, time.Second), <-samples)
		if got := len(tally.Wrong)+len(tally.Late) > 0; got != c.countsAgainstIt {
			t.Errorf("%+v: got the wrong responses %v and the failures %v", c, tally.Wrong, tally.Late)
		}
	}
}
