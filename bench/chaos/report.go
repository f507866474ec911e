package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/workload"
)

// chaosReport holds the totals of all rounds of a run. It is written to chaos.json, upgrade.json or
// resize.json.
type chaosReport struct {
	Began      time.Time     `json:"began"`
	Seed       uint64        `json:"seed"`
	UsersSeed  uint64        `json:"usersSeed"`
	Budget     time.Duration `json:"budget"`
	Indexes    string        `json:"indexes"` // the cluster's indexes; see load.EnabledIndexes
	Faults     int           `json:"faults"`
	Requests   uint64        `json:"requests"`
	OverBudget int           `json:"beyond"`
	Failed     int           `json:"failed"`
	Explained  int           `json:"explained"` // slow requests excused by load generator stalls
	// slow requests excused by stalls of the disk that --probe names
	DiskExplained int                      `json:"struck"`
	Max           time.Duration            `json:"max"`
	Stall         time.Duration            `json:"longestStall"`
	Kinds         map[string]faultCost     `json:"kinds"`
	Histories     check.HistoryResult      `json:"histories"`
	Counts        int                      `json:"countsChecked"`
	Users         int                      `json:"users"`
	Digests       string                   `json:"digests"`
	Wrong         []string                 `json:"wrong"`     // failed correctness checks
	Shortages     []string                 `json:"shortages"` // resources that this machine ran out of
	Lagged        []string                 `json:"lagged"`    // why some rounds' latencies could not be judged
	Stopped       bool                     `json:"stopped"`
	Missed        []budgetMiss             `json:"missed"`
	Clusters      int                      `json:"clusters"`
	Disks         map[string]diskFaultCost `json:"disks,omitempty"`
	Trials        []diskTrial              `json:"diskTrials,omitempty"`
	Resizes       []resizeCost             `json:"resizes,omitempty"`

	Under       underReport        `json:"under,omitzero"`
	Failures    check.Failures     `json:"failures"`
	Races       check.Races        `json:"races,omitzero"`
	Replication *load.Replication  `json:"replication,omitempty"` // measured over all rounds, including faults
	UnderNoise  *load.Replication  `json:"underNoise,omitempty"`  // measured while all nodes were slowed down
	Noisy       []load.NoisyResult `json:"noisyTrials,omitempty"`

	uncreated int    // the number of initial users, over all rounds, that could not be created
	ballast   uint64 // the number of extra users outside the workload; see fault.CreateBallast

	lateInDoubles int // requests in OverBudget that occurred during double faults, where the budget does not apply
}

// faultCost holds the effects of the faults of one kind. Outages and Gaps have one element per fault.
type faultCost struct {
	Outages    []time.Duration `json:"outages"` // longest time in which some users got no successful response
	Gaps       []time.Duration `json:"gaps"`    // longest time without any successful response
	Heals      []time.Duration `json:"back"`    // the duration of each step that undid a fault
	OverBudget int             `json:"beyond"`  // the number of requests that failed or exceeded the budget
	Stall      time.Duration   `json:"stall"`   // the load generator's longest stall during these faults
}

// budgetMiss is a fault during which requests failed or exceeded the latency budget. Its times show where to look in
// the processes' logs.
type budgetMiss struct {
	Number     int           `json:"number"` // the fault's position in the run, counted from 1
	Text       string        `json:"text"`
	Began      time.Time     `json:"began"`
	Lasted     time.Duration `json:"lasted"` // the time from injecting the fault until it was healed
	Outage     time.Duration `json:"outage"`
	Gap        time.Duration `json:"gap"`
	OverBudget int           `json:"beyond"`
}

// addRound adds the totals of a round to a report.
func addRound(r chaosReport, round report.Report) chaosReport {
	r.Requests += round.Budget.Requests
	r.OverBudget += round.Budget.OverBudget
	r.Failed += round.Budget.Failed
	r.Explained += round.Generator.Explained
	r.DiskExplained += round.Generator.DiskExplained
	r.Counts += round.Counts
	r.Max = max(r.Max, round.Budget.Max)
	r.Stall = max(r.Stall, round.Generator.LongestStall)
	r.Replication = load.AddReplication(r.Replication, round.Replication)

	r.Histories.Users += round.Histories.Users
	r.Histories.Operations += round.Histories.Operations
	r.Histories.Open += round.Histories.Open
	r.Histories.Unknown += round.Histories.Unknown
	r.Histories.Illegal += round.Histories.Illegal
	r.Histories.First = round.Histories.First
	r.Histories.Page = round.Histories.Page

	r.Shortages = append(r.Shortages, round.Generator.Shortages...)
	switch round.Verdict.Code {
	case check.ExitLagged:
		r.Lagged = append(r.Lagged, round.Verdict.Reasons...)
	case check.ExitWrong:
		r.Wrong = append(r.Wrong, round.Verdict.Reasons...)
	}

	return r
}

// addFaults adds the effects of a round's faults to a report. Everything that happens between one fault and the next,
// including the steps that undo the first, is attributed to the first.
func addFaults(r chaosReport, round report.Report, stalls []load.Stall) chaosReport {
	for i, f := range round.Faults {
		if f.Heal {
			continue
		}
		r.Faults++

		cost := r.Kinds[f.Kind]
		start := round.From + f.At
		end := time.Duration(check.Never)
		effect := budgetMiss{Number: r.Faults, Text: f.Text, Began: round.Began.Add(start), Outage: f.Outage, Gap: f.Gap,
			OverBudget: f.OverBudget}

		for _, next := range round.Faults[i+1:] {
			if !next.Heal {
				end = round.From + next.At
				break
			}

			effect.Outage = max(effect.Outage, next.Outage)
			effect.Gap = max(effect.Gap, next.Gap)
			effect.OverBudget += next.OverBudget
			effect.Lasted = next.At + next.Took - f.At
			cost.Heals = append(cost.Heals, next.Took)
		}

		for _, s := range stalls {
			if s.To > start && s.From < end {
				cost.Stall = max(cost.Stall, s.To-s.From)
			}
		}

		cost.Outages = append(cost.Outages, effect.Outage)
		cost.Gaps = append(cost.Gaps, effect.Gap)
		cost.OverBudget += effect.OverBudget
		r.Kinds[f.Kind] = cost

		if fault.IsDouble(f.Kind) {
			r.lateInDoubles += effect.OverBudget
		} else if effect.OverBudget > 0 && f.Kind != fault.KindHalfway {
			r.Missed = append(r.Missed, effect)
		}
	}

	return r
}

// quantileCells formats the median, p99 and max of some durations as three table cells, in milliseconds.
func quantileCells(times []time.Duration) string {
	sorted := slices.Sorted(slices.Values(times))
	at := func(p float64) string { return report.Millis(report.Quantile(sorted, p)) }
	return at(0.5) + "\t" + at(0.99) + "\t" + at(1)
}

// chaosText describes a run for a terminal.
func chaosText(r chaosReport) string {
	var b strings.Builder

	table := tabwriter.NewWriter(&b, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\nfault\tcount\t| partial outage (ms): p50\tp99\tmax\t| total outage: p50\tp99\tmax\t"+
		"| over %v\tgenerator stall\t\n", r.Budget)
	for _, kind := range slices.Sorted(maps.Keys(r.Kinds)) {
		c := r.Kinds[kind]
		fmt.Fprintf(table, "%s\t%d\t| %s\t| %s\t| %d\t%s\t\n", kind, len(c.Outages), quantileCells(c.Outages),
			quantileCells(c.Gaps), c.OverBudget, report.Millis(c.Stall))
	}
	_ = table.Flush() // a strings.Builder never fails

	for _, m := range r.Missed {
		fmt.Fprintf(&b, "missed      fault %d, %s at %s for %v: %d over budget, partial outage %v, total outage %v\n",
			m.Number, m.Text, m.Began.Format("15:04:05.000"), load.RoundDuration(m.Lasted), m.OverBudget,
			load.RoundDuration(m.Outage), load.RoundDuration(m.Gap))
	}

	fmt.Fprintf(&b, "\nrequests    %d; %d over %v (%d of them failed, max %v); %d more explained by generator stalls "+
		"(max %v), and %d by stalls of the probed disk\n", r.Requests, r.OverBudget, r.Budget, r.Failed,
		load.RoundDuration(r.Max), r.Explained, load.RoundDuration(r.Stall), r.DiskExplained)
	b.WriteString(check.FailuresText(r.Failures))
	b.WriteString(underText(r))

	fmt.Fprintf(&b, "indexes     %s\n", r.Indexes)
	b.WriteString(report.HistoriesText(r.Histories, r.Counts))
	if r.Replication != nil {
		fmt.Fprintf(&b, "replicas    %v\n", r.Replication)
	}

	writes := "every acknowledged write is present"
	if len(r.Wrong) > 0 || r.Stopped {
		writes = "not verified against all acknowledged writes"
	}
	fmt.Fprintf(&b, "final state %s, %s\n%s", workload.UsersText(r.Users), writes, r.Digests)
	for _, reason := range r.Wrong {
		fmt.Fprintf(&b, "  wrong: %s\n", reason)
	}

	return b.String()
}
