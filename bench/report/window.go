package report

import (
	"slices"
	"time"

	"tandem/bench/load"
	"tandem/bench/workload"
)

// Window describes the requests that were scheduled in a period.
type Window struct {
	Requests int           `json:"requests"`
	Failed   int           `json:"failed"`
	Late     int           `json:"late"` // requests that succeeded, but exceeded the latency budget
	P99      time.Duration `json:"p99"`
	Max      time.Duration `json:"max"`
	Touched  int           `json:"touched"` // the max number of nodes that a request touched
}

// WindowOf describes the requests of the run phase that were scheduled in [from, to).
func WindowOf(o load.Outcome, from, to time.Duration) (w Window) {
	var latencies []time.Duration
	for _, s := range o.Samples {
		if s.Phase != workload.PhaseRun || s.Intended < from || s.Intended >= to {
			continue
		}

		latencies = append(latencies, s.Done-s.Intended)
		w.Touched = max(w.Touched, s.Touched)
		if s.Failed {
			w.Failed++
		} else if s.Done-s.Intended > o.Tally.Budget {
			w.Late++
		}
	}

	w.Requests = len(latencies)
	if w.Requests > 0 {
		slices.Sort(latencies)
		w.P99 = latencies[(w.Requests-1)*99/100]
		w.Max = latencies[w.Requests-1]
	}
	return w
}
