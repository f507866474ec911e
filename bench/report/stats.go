package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/workload"
)

// LatencyOf summarizes a histogram of microseconds.
func LatencyOf(h *hdrhistogram.Histogram) Latency {
	values := h.ValueAtPercentilesSlice([]float64{50, 90, 99, 99.9})

	return Latency{
		Mean: time.Duration(h.Mean() * float64(time.Microsecond)),
		P50:  load.Microseconds(values[0]),
		P90:  load.Microseconds(values[1]),
		P99:  load.Microseconds(values[2]),
		P999: load.Microseconds(values[3]),
		Max:  load.Microseconds(h.Max()),
	}
}

// OperationsOf returns the statistics of each phase and operation kind, sorted by phase and then by kind.
func OperationsOf(groups map[load.GroupKey]load.Group) []Operation {
	rows := []Operation{}
	for key, g := range groups {
		rows = append(rows, Operation{
			Phase:    key.Phase,
			Kind:     key.Kind,
			Requests: g.Requests,
			Failed:   g.Failed,
			Intended: LatencyOf(g.Intended),
			Service:  LatencyOf(g.Service),
			Outcomes: g.Outcomes,
		})
	}

	phases := []string{workload.PhaseLoad, workload.PhaseRun, workload.PhaseCheck}
	slices.SortFunc(rows, func(a, b Operation) int {
		byPhase := slices.Index(phases, a.Phase) - slices.Index(phases, b.Phase)
		return cmp.Or(byPhase, strings.Compare(a.Kind, b.Kind))
	})

	return rows
}

// timelineOf returns the statistics of each time slot in t, with times relative to runStart.
func timelineOf(t load.Tally, runStart time.Duration) []Interval {
	intervals := []Interval{}
	for _, i := range slices.Sorted(maps.Keys(t.Slots)) {
		slot := t.Slots[i]
		values := slot.Latency.ValueAtPercentilesSlice([]float64{50, 99})

		intervals = append(intervals, Interval{
			At:         max(0, time.Duration(i)*t.Width-runStart),
			OK:         slot.OK,
			Failed:     slot.Failed,
			OverBudget: slot.Beyond,
			P50:        load.Microseconds(values[0]),
			P99:        load.Microseconds(values[1]),
			Max:        load.Microseconds(slot.Latency.Max()),
		})
	}

	return intervals
}

// RunHistograms merges the histograms of the run phase: latency from the intended start, and from the actual send.
func RunHistograms(groups map[load.GroupKey]load.Group) (intended, service *hdrhistogram.Histogram) {
	intended = hdrhistogram.New(load.MinLatency, load.MaxLatency, 3)
	service = hdrhistogram.New(load.MinLatency, load.MaxLatency, 3)

	for key, g := range groups {
		if key.Phase == workload.PhaseRun {
			intended.Merge(g.Intended)
			service.Merge(g.Service)
		}
	}

	return intended, service
}

// RunP99 returns the 99th percentile of the run phase's latency, from the intended start.
func RunP99(o load.Outcome) time.Duration {
	intended, _ := RunHistograms(o.Tally.Groups)
	return load.Microseconds(intended.ValueAtPercentile(99))
}

// Quantile returns the p-quantile of sorted times, for p from 0 to 1, or 0 if there are none.
func Quantile(sorted []time.Duration, p float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
}

// CurveOf returns the percentile curve of the run phase.
func CurveOf(groups map[load.GroupKey]load.Group) []Percentile {
	intended, service := RunHistograms(groups)

	var curve []Percentile
	for _, p := range []float64{0, 10, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.95, 99.99, 99.995, 99.999, 100} {
		curve = append(curve, Percentile{
			At:       p,
			Intended: load.Microseconds(intended.ValueAtPercentile(p)),
			Service:  load.Microseconds(service.ValueAtPercentile(p)),
		})
	}

	return curve
}

// faultsOf measures how each fault event affected the responses between that event and the next. It sorts o.Events in
// place. o.Stalls must be sorted, as check.Budget leaves them.
func faultsOf(o load.Outcome) []Fault {
	// An outage (some users unavailable) or gap (no successful response at all) that was still going on when the run
	// ended is counted up to the last request.
	outages := slices.Clone(o.Tally.Outages)
	outages = slices.AppendSeq(outages, maps.Values(o.Tally.OpenOutages))
	gaps := slices.Clone(o.Tally.Gaps)
	if o.Tally.LastDone-o.Tally.LastGood > load.MinGap {
		gaps = append(gaps, load.Stall{From: o.Tally.LastGood, To: o.Tally.LastDone})
	}

	slices.SortStableFunc(o.Events, func(a, b load.Event) int { return cmp.Compare(a.At, b.At) })

	faults := []Fault{}
	for i, e := range o.Events {
		f := Fault{Event: e}
		until := time.Duration(check.Never)
		if i+1 < len(o.Events) {
			until = o.Events[i+1].At
		}

		for _, gap := range gaps {
			f.Gap = max(f.Gap, min(gap.To, until)-max(gap.From, e.At))
		}

		// Ignore an outage whose last failure precedes the event. Such an outage seems to last beyond the event only
		// because no request for the affected users was sent in the meantime.
		for _, outage := range outages {
			if outage.Last > e.At {
				f.Outage = max(f.Outage, min(outage.To, until)-max(outage.From, e.At))
			}
		}

		for _, s := range o.Tally.Late {
			if s.Done <= e.At || s.Done > until {
				continue
			}

			latency := s.Done - s.Intended
			f.Max = max(f.Max, latency)
			if !s.Failed {
				f.Outage = max(f.Outage, latency)
			}
			if check.IsExcused(o, s) {
				continue
			}

			f.OverBudget++
			if s.Failed {
				f.Failed++
			}
		}

		f.At -= o.From
		faults = append(faults, f)
	}

	return faults
}

// touchedOf returns, for each operation kind, request counts indexed by the number of nodes involved.
func touchedOf(touched map[string]map[int]uint64) map[string][]uint64 {
	table := map[string][]uint64{}
	for kind, byNodes := range touched {
		maxNodes := slices.Max(slices.Collect(maps.Keys(byNodes)))

		row := make([]uint64, maxNodes+1)
		for nodes, requests := range byNodes {
			row[nodes] = requests
		}
		table[kind] = row
	}

	return table
}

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
