package check

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// GeneratorStats describes how well the load generator kept its schedule.
type GeneratorStats struct {
	LongestStall     time.Duration `json:"longestStall"`
	Stalls           int           `json:"stalls"`
	Stalled          time.Duration `json:"stalled"` // the total duration of the generator's stalls
	MaxLag           time.Duration `json:"maxLag"`
	P99Lag           time.Duration `json:"p99Lag"`
	Queued           uint64        `json:"held"`      // requests that waited for a connection
	Explained        int           `json:"explained"` // over-budget requests attributed to generator stalls
	DiskStalls       int           `json:"diskStalls"`
	LongestDiskStall time.Duration `json:"longestDiskStall"`
	DiskExplained    int           `json:"struck"`              // over-budget requests attributed to disk stalls
	Shortages        []string      `json:"shortages,omitempty"` // what the generator or its proxies ran out of
}

// BudgetStats compares the run phase with its latency budget.
type BudgetStats struct {
	Budget   time.Duration `json:"budget"`
	Requests uint64        `json:"requests"`
	Max      time.Duration `json:"max"`
	// OverBudget counts the requests that exceeded the budget or failed, except those attributed to generator or disk
	// stalls.
	OverBudget int `json:"beyond"`
	Failed     int `json:"failed"`
}

// Budget decides whether the target, the generator or the disk is to blame for each request that failed or
// exceeded the latency budget. It sorts o.Stalls in place.
func Budget(o load.Outcome) (BudgetStats, GeneratorStats) {
	slices.SortFunc(o.Stalls, func(a, b load.Stall) int { return cmp.Compare(a.From, b.From) })
	gen := generatorStats(o)

	budget := BudgetStats{Budget: o.Tally.Budget, OverBudget: int(o.Tally.Dropped)}
	for key, g := range o.Tally.Groups {
		if key.Phase == workload.PhaseRun {
			budget.Requests += g.Requests
			budget.Max = max(budget.Max, load.Microseconds(g.Intended.Max()))
		}
	}

	for _, s := range o.Tally.Late {
		if s.Blame != cluster.OfTarget {
			continue
		}

		switch {
		case explainedByGenerator(o.Stalls, s, o.Tally.Budget):
			gen.Explained++
		case explainedByDisk(o.DiskStalls, s):
			gen.DiskExplained++
		default:
			budget.OverBudget++
			if s.Failed {
				budget.Failed++
			}
		}
	}

	return budget, gen
}

// IsExcused reports whether Budget leaves a late or failed request out of OverBudget. o.Stalls must be sorted.
func IsExcused(o load.Outcome, s target.Sample) bool {
	return s.Blame != cluster.OfTarget || explainedByGenerator(o.Stalls, s, o.Tally.Budget) ||
		explainedByDisk(o.DiskStalls, s)
}

// generatorStats summarizes the stalls, lag and shortages of a run.
func generatorStats(o load.Outcome) GeneratorStats {
	gen := GeneratorStats{
		MaxLag:     o.Tally.MaxLag,
		P99Lag:     load.Microseconds(o.Tally.Lag.ValueAtQuantile(99)),
		Queued:     o.Tally.Queued,
		DiskStalls: len(o.DiskStalls),
		Shortages:  shortages(o),
	}

	end := o.From + time.Duration(o.Seconds[workload.PhaseRun]*float64(time.Second))
	for _, s := range o.Stalls {
		if s.To <= o.From || s.From >= end { // the stall lies outside the run phase
			continue
		}

		gen.Stalls++
		gen.Stalled += s.To - s.From
		gen.LongestStall = max(gen.LongestStall, s.To-s.From)
	}

	for _, s := range o.DiskStalls {
		gen.LongestDiskStall = max(gen.LongestDiskStall, s.To-s.From)
	}

	return gen
}

// shortages describes the resource problems of a run that are not the target's fault.
func shortages(o load.Outcome) []string {
	list := []string{}
	for reason, n := range o.Tally.LocalFailures {
		list = append(list, fmt.Sprintf("%d requests failed because of this machine or the network, not the target: %s",
			n, reason))
	}
	slices.Sort(list)

	if o.ConnectionLimit != "" && o.Tally.Queued > 0 {
		list = append(list, fmt.Sprintf("%d requests waited for a connection: bench opens %s",
			o.Tally.Queued, o.ConnectionLimit))
	}
	if o.Suspended > 0 {
		list = append(list, fmt.Sprintf("this machine was suspended for %v", o.Suspended))
	}

	return append(list, o.Shortages...)
}

// diskStallGrace is how long after a disk stall a request may start and still have its delay attributed to that stall.
const diskStallGrace = 250 * time.Millisecond

// explainedByGenerator reports whether a late request would have met the budget without the generator's own delays.
func explainedByGenerator(stalls []load.Stall, s target.Sample, budget time.Duration) bool {
	if s.Failed && !s.Timeout {
		return false
	}

	// Measure from when the request was sent, because an earlier delay is the generator's fault. But if the request
	// waited for a connection, measure from its scheduled start: the target's slow responses kept the connections busy.
	start := s.Sent
	if s.Queued {
		start = s.Intended
	}

	return s.Done-start-overlap(stalls, start, s.Done) <= budget
}

// explainedByDisk reports whether a request that exceeded the latency budget or got a 503 was in flight during a disk
// stall, or shortly after one.
func explainedByDisk(stalls []load.Stall, s target.Sample) bool {
	if s.Failed && !s.Timeout && s.Status != http.StatusServiceUnavailable {
		return false
	}

	return slices.ContainsFunc(stalls, func(stall load.Stall) bool {
		return s.Intended < stall.To+diskStallGrace && s.Done > stall.From
	})
}

// overlap returns how much of the interval [from, to) lies in stalls, which must be sorted and disjoint.
func overlap(stalls []load.Stall, from, to time.Duration) time.Duration {
	first, _ := slices.BinarySearchFunc(stalls, from, func(s load.Stall, at time.Duration) int {
		return int(s.To - at)
	})

	var total time.Duration
	for _, s := range stalls[first:] {
		if s.From >= to {
			break
		}
		total += max(0, min(s.To, to)-max(s.From, from))
	}

	return total
}
