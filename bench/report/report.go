package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/consistency"
	"tandem/bench/load"
	"tandem/bench/verdict"
	"tandem/bench/workload"
)

// Report is what a run has shown, as it is kept in JSON. Times are in nanoseconds, moments are since the begin of the
// run phase.
type Report struct {
	Title      string                 `json:"title"`
	Began      time.Time              `json:"began"`
	Settings   map[string]string      `json:"settings"`
	Verdict    verdict.Verdict        `json:"verdict"`
	Budget     verdict.BudgetStats    `json:"budget"`
	Generator  verdict.GeneratorStats `json:"generator"`
	Rate       float64                `json:"rate"` // requests a second in the run phase
	Seconds    map[string]float64     `json:"seconds"`
	Operations []Operation            `json:"operations"`
	Width      time.Duration          `json:"width"` // of a piece of the timeline
	Timeline   []Interval             `json:"timeline"`
	Curve      []Percentile           `json:"curve"`
	Faults     []Fault                `json:"faults,omitempty"`
	Stalls     []load.Stall           `json:"stalls,omitempty"`
	Histories  consistency.Result     `json:"histories"`
	Counts     int                    `json:"countsChecked"`
	ReadBack   string                 `json:"readBack,omitempty"`
	Skipped    []string               `json:"notJudged,omitempty"` // of what the target does not have
	// operation → requests by how many nodes they needed
	Touched map[string][]uint64 `json:"nodesTouched,omitempty"`
	Knee    []KneeAttempt       `json:"knee,omitempty"`
	// what was asserted, and whether it holds
	Assertions []verdict.AssertionResult `json:"assertions,omitempty"`
	From       time.Duration             `json:"from"` // when the run phase began, since the begin of all
	Histogram  *hdrhistogram.Snapshot    `json:"-"`    // of the run phase, from the intended start

	Replication *load.Replication `json:"replication,omitempty"` // nil if the target does not report it
}

// Latency is a distribution of latencies.
type Latency struct {
	Mean time.Duration `json:"mean"`
	P50  time.Duration `json:"p50"`
	P90  time.Duration `json:"p90"`
	P99  time.Duration `json:"p99"`
	P999 time.Duration `json:"p999"`
	Max  time.Duration `json:"max"`
}

// Operation is one kind of operation in one phase.
type Operation struct {
	Phase    string            `json:"phase"`
	Kind     string            `json:"operation"`
	Requests uint64            `json:"requests"`
	Failed   uint64            `json:"failed"`
	Intended Latency           `json:"fromIntendedStart"`
	Service  Latency           `json:"fromSend"`
	Outcomes map[string]uint64 `json:"outcomes"`
}

// Interval is a piece of the timeline.
type Interval struct {
	At         time.Duration `json:"at"`
	OK         uint64        `json:"ok"`
	Failed     uint64        `json:"failed"`
	OverBudget uint64        `json:"beyond"`
	P50        time.Duration `json:"p50"`
	P99        time.Duration `json:"p99"`
	Max        time.Duration `json:"max"`
}

// Percentile is a point of the percentile curve.
type Percentile struct {
	At       float64       `json:"percentile"`
	Intended time.Duration `json:"fromIntendedStart"`
	Service  time.Duration `json:"fromSend"`
}

// Fault is a fault and what it did to the answers until the next one.
type Fault struct {
	load.Event
	Gap        time.Duration `json:"gap"`    // longest time without any good answer
	Outage     time.Duration `json:"outage"` // longest time that a part of the users was not answered well
	Max        time.Duration `json:"max"`    // longest latency of a request
	OverBudget int           `json:"beyond"`
	Failed     int           `json:"failed"`
}

// LatencyOf reads a histogram.
func LatencyOf(h *hdrhistogram.Histogram) Latency {
	at := h.ValueAtPercentilesSlice([]float64{50, 90, 99, 99.9})
	const us = time.Microsecond
	return Latency{time.Duration(h.Mean() * 1e3), time.Duration(at[0]) * us, time.Duration(at[1]) * us,
		time.Duration(at[2]) * us, time.Duration(at[3]) * us, time.Duration(h.Max()) * us}
}

// OperationsOf makes a line of each group, in the order of phases and kinds.
func OperationsOf(groups map[load.GroupKey]load.Group) []Operation {
	list := []Operation{}
	for key, g := range groups {
		list = append(list, Operation{key.Phase, key.Kind, g.Requests, g.Failed, LatencyOf(g.Intended),
			LatencyOf(g.Service), g.Outcomes})
	}
	phases := []string{workload.PhaseLoad, workload.PhaseRun, workload.PhaseCheck}
	slices.SortFunc(list, func(a, b Operation) int {
		return cmp.Or(cmp.Compare(slices.Index(phases, a.Phase), slices.Index(phases, b.Phase)),
			strings.Compare(a.Kind, b.Kind))
	})
	return list
}

// timelineOf makes the pieces of the timeline from when the run phase began.
func timelineOf(t load.Tally, from time.Duration) []Interval {
	list := []Interval{}
	for _, at := range slices.Sorted(maps.Keys(t.Slots)) {
		s := t.Slots[at]
		v := s.Latency.ValueAtPercentilesSlice([]float64{50, 99})
		list = append(list, Interval{max(0, time.Duration(at)*t.Width-from), s.OK, s.Failed, s.Beyond,
			load.Microseconds(v[0]),
			load.Microseconds(v[1]), load.Microseconds(s.Latency.Max())})
	}
	return list
}

// RunHistograms adds up the histograms of the run phase: from the intended start, and from the send.
func RunHistograms(groups map[load.GroupKey]load.Group) (intended, service *hdrhistogram.Histogram) {
	intended, service = hdrhistogram.New(load.MinLatency, load.MaxLatency, 3),
		hdrhistogram.New(load.MinLatency, load.MaxLatency, 3)
	for key, g := range groups {
		if key.Phase == workload.PhaseRun {
			intended.Merge(g.Intended)
			service.Merge(g.Service)
		}
	}
	return intended, service
}

// CurveOf makes the percentile curve of the run phase.
func CurveOf(groups map[load.GroupKey]load.Group) []Percentile {
	intended, service := RunHistograms(groups)
	list := []Percentile{}
	for _, p := range []float64{0, 10, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.95, 99.99, 99.995, 99.999, 100} {
		list = append(list, Percentile{p, load.Microseconds(intended.ValueAtPercentile(p)),
			load.Microseconds(service.ValueAtPercentile(p))})
	}
	return list
}

// faultsOf judges each fault by what was answered from then until the next fault. An outage that no good answer has
// ended goes on to the last request. A fault does not count an outage whose last failed request came before the fault:
// that cell was only not asked again sooner.
func faultsOf(o load.Outcome) []Fault {
	list := []Fault{}
	outages, gaps := slices.Clone(o.Tally.Outages), slices.Clone(o.Tally.Gaps)
	outages = slices.AppendSeq(outages, maps.Values(o.Tally.OpenOutages))
	if last := (load.Stall{From: o.Tally.LastGood, To: o.Tally.LastDone}); last.To-last.From > load.MinGap {
		gaps = append(gaps, last)
	}
	slices.SortStableFunc(o.Events, func(a, b load.Event) int { return cmp.Compare(a.At, b.At) })
	for i, e := range o.Events {
		f, until := Fault{Event: e}, time.Duration(consistency.Never)
		if i+1 < len(o.Events) {
			until = o.Events[i+1].At
		}
		for _, g := range gaps {
			f.Gap = max(f.Gap, min(g.To, until)-max(g.From, e.At))
		}
		for _, s := range outages {
			if s.Last > e.At {
				f.Outage = max(f.Outage, min(s.To, until)-max(s.From, e.At))
			}
		}
		for _, s := range o.Tally.Late {
			if s.Done <= e.At || s.Done > until {
				continue
			}
			f.OverBudget, f.Max = f.OverBudget+1, max(f.Max, s.Done-s.Intended)
			if s.Failed {
				f.Failed++
			} else {
				f.Outage = max(f.Outage, s.Done-s.Intended)
			}
		}
		f.At -= o.From
		list = append(list, f)
	}
	return list
}

// touchedOf makes a table of how many nodes the requests of each operation needed.
func touchedOf(touched map[string]map[int]uint64) map[string][]uint64 {
	table := map[string][]uint64{}
	for kind, by := range touched {
		row := make([]uint64, 1+slices.Max(slices.Collect(maps.Keys(by))))
		for n, requests := range by {
			row[n] = requests
		}
		table[kind] = row
	}
	return table
}

// makeReport makes the report of a run from what it has seen and what the checks have shown.
func makeReport(a assessment) assessment {
	o := a.ran
	k, p := verdict.CheckBudget(o)
	r := Report{Began: a.began, Budget: k, Generator: p, Seconds: o.Seconds, Histories: a.histories, Counts: a.counts,
		Stalls: o.Stalls}
	r.Verdict = verdict.Conclude(k, p, a.wrong, a.unproven, a.flags.MaxStall)
	r.Operations, r.Timeline, r.Curve = OperationsOf(o.Tally.Groups), timelineOf(o.Tally, o.From), CurveOf(o.Tally.Groups)
	r.Faults, r.Touched = faultsOf(o), touchedOf(o.Tally.Touched)
	intended, _ := RunHistograms(o.Tally.Groups)
	r.Histogram, r.From, r.Width = intended.Export(), o.From, o.Tally.Width
	if o.Seconds[workload.PhaseRun] > 0 {
		r.Rate = float64(k.Requests) / o.Seconds[workload.PhaseRun]
	}
	r.Replication = o.Replication
	r.ReadBack = inTheEnd(o.ReadBack)
	a.report = r
	return a
}

// inTheEnd says what reading everything back has shown; nothing of what was not asked, as COUNT is not where others
// write too.
func inTheEnd(b load.ReadBack) string {
	switch {
	case !b.Attempted:
		return ""
	case b.ListMismatch != "" || b.Unreadable > 0:
		return fmt.Sprintf("%d users could not be read back; %s", b.Unreadable, b.ListMismatch)
	}
	text := fmt.Sprintf("%d users of this run are there", b.Present)
	if b.Counted {
		text += fmt.Sprintf(", COUNT says %d", b.Count)
	}
	if b.Walked {
		text += ", each is listed once"
	}
	return text
}

// KneeAttempt is a short run at one rate.
type KneeAttempt struct {
	Rate             float64       `json:"rate"`
	Achieved         float64       `json:"got"`
	P99              time.Duration `json:"p99"`
	Max              time.Duration `json:"max"`
	Stall            time.Duration `json:"stall"`
	Failure          string        `json:"why,omitempty"` // it is beyond the knee
	GeneratorLimited bool          `json:"own,omitempty"` // or beyond what the generator can do
	Wrong            string        `json:"wrong,omitempty"`
}
