package verdict

import (
	"fmt"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// GeneratorStats is how well the generator kept its schedule.
type GeneratorStats struct {
	LongestStall     time.Duration `json:"longestStall"`
	Stalls           int           `json:"stalls"`
	Stalled          time.Duration `json:"stalled"` // all of them together
	MaxLag           time.Duration `json:"maxLag"`
	P99Lag           time.Duration `json:"p99Lag"`
	Queued           uint64        `json:"held"`      // requests that waited for one of the connections
	Explained        int           `json:"explained"` // late requests that the generator's own stalls explain
	DiskStalls       int           `json:"diskStalls"`
	LongestDiskStall time.Duration `json:"longestDiskStall"`
	DiskExplained    int           `json:"struck"`              // late requests that stalls of the probed disk explain
	Shortages        []string      `json:"shortages,omitempty"` // what this machine, or the way, lacked
}

// BudgetStats is what the run phase cost against its budget.
type BudgetStats struct {
	Budget   time.Duration `json:"budget"`
	Requests uint64        `json:"requests"`
	Max      time.Duration `json:"max"`
	// late or failed, without those that stalls of the generator or of the probed disk explain
	OverBudget int `json:"beyond"`
	Failed     int `json:"failed"`
}

// explained says that a late request would have kept the budget without own, the time in which the generator itself
// did not run.
func explained(s target.Sample, own, budget time.Duration) bool {
	return (!s.Failed || s.Timeout) && s.Done-s.Intended-own <= budget
}

// CheckBudget sorts the late requests of a run into those of the target and those of the generator.
func CheckBudget(o load.Outcome) (BudgetStats, GeneratorStats) {
	slices.SortFunc(o.Stalls, func(a, b load.Stall) int { return int(a.From - b.From) })
	k, p := BudgetStats{Budget: o.Tally.Budget}, GeneratorStats{Stalls: len(o.Stalls), MaxLag: o.Tally.MaxLag,
		Queued: o.Tally.Queued}
	p.P99Lag = time.Duration(o.Tally.Lag.ValueAtQuantile(99)) * time.Microsecond
	until := o.From + time.Duration(o.Seconds[workload.PhaseRun]*float64(time.Second))
	for _, s := range o.Stalls {
		if s.To <= o.From || s.From >= until { // what is judged was not under way
			p.Stalls--
			continue
		}
		p.LongestStall, p.Stalled = max(p.LongestStall, s.To-s.From), p.Stalled+s.To-s.From
	}
	p.DiskStalls = len(o.DiskStalls)
	for _, s := range o.DiskStalls {
		p.LongestDiskStall = max(p.LongestDiskStall, s.To-s.From)
	}
	for key, g := range o.Tally.Groups {
		if key.Phase == workload.PhaseRun {
			k.Requests += g.Requests
			k.Max = max(k.Max, time.Duration(g.Intended.Max())*time.Microsecond)
		}
	}
	p.Shortages = shortagesOf(o.Tally.LocalFailures)
	if o.ConnectionLimit != "" && p.Queued > 0 {
		p.Shortages = append(p.Shortages, fmt.Sprintf("%d requests waited for one of %s", p.Queued, o.ConnectionLimit))
	}
	if o.Suspended > 0 {
		p.Shortages = append(p.Shortages, fmt.Sprintf("this machine was suspended for %v", o.Suspended))
	}
	p.Shortages = append(p.Shortages, o.Shortages...)
	k.OverBudget = int(o.Tally.Dropped)
	for _, s := range o.Tally.Late {
		if s.Blame != cluster.OfTarget {
			continue
		}
		own := overlap(o.Stalls, s.Intended, s.Done) // while it was under way, and the time that it was sent too late
		if !s.Queued {
			own = overlap(o.Stalls, s.Sent, s.Done) + s.Sent - s.Intended
		}
		if explained(s, own, o.Tally.Budget) {
			p.Explained++
			continue
		}
		if struck(o.DiskStalls, s) {
			p.DiskExplained++
			continue
		}
		k.OverBudget++
		if s.Failed {
			k.Failed++
		}
	}
	return k, p
}

// mostExcused is in how many requests one may be late by stalls that are not the target's.
const mostExcused = 100

// Conclude makes the verdict: wrong answers count first, then a generator that lagged or lacked something, then the
// budget. What could not be judged because the machine lacked something does not count against the target.
func Conclude(k BudgetStats, p GeneratorStats, wrong, unproven []string, mostStall time.Duration) Verdict {
	v := Verdict{Reasons: slices.Concat(wrong, unproven)}
	lagged := slices.Clone(p.Shortages)
	if p.LongestStall > mostStall {
		lagged = append(lagged, fmt.Sprintf("the generator itself stalled for %v, more than %v", load.RoundDuration(p.LongestStall), mostStall))
	}
	if p.MaxLag > mostStall {
		lagged = append(lagged, fmt.Sprintf("a request was sent %v after its time, more than %v", load.RoundDuration(p.MaxLag), mostStall))
	}
	excused := p.Explained + p.DiskExplained
	// more that nothing excuses are a miss by themselves
	if uint64(excused)*mostExcused > k.Requests && excused >= k.OverBudget {
		lagged = append(lagged,
			fmt.Sprintf("%d of %d requests were late while the generator or the disk stood still, more than one in %d",
				excused, k.Requests, mostExcused))
	}
	missed := []string{}
	if k.OverBudget > 0 {
		missed = append(missed,
			fmt.Sprintf("%d of %d requests took longer than %v or failed (%d failed); the longest took %v", k.OverBudget,
				k.Requests, k.Budget, k.Failed, load.RoundDuration(k.Max)))
	}
	v.Reasons = slices.Concat(v.Reasons, lagged, missed)
	switch {
	case len(wrong) > 0, len(unproven) > 0 && len(p.Shortages) == 0:
		v.Code = ExitWrong
	case len(lagged) > 0:
		v.Code = ExitLagged
	case k.OverBudget > 0:
		v.Code = ExitBudget
	}
	v.Summary = Summaries[v.Code]
	if v.Code == ExitLagged && len(p.Shortages) > 0 {
		v.Summary = "NOT JUDGED: it failed for what this machine or the way to the target lacked"
	}
	if v.Code == ExitWrong && len(wrong) == 0 {
		v.Summary = "NOT PROVEN: some answers could not be judged"
	}
	return v
}

// shortagesOf says of which requests the failure is not the target's, by reason.
func shortagesOf(own map[string]uint64) []string {
	list := []string{}
	for why, n := range own {
		list = append(list, fmt.Sprintf("%d requests failed here and not at the target: %s", n, why))
	}
	slices.Sort(list)
	return list
}
