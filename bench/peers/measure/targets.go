package measure

import (
	"fmt"
	"io"
	"time"

	"tandem/bench/peers/loop"
)

// The direct client's process must stay below maxClientMiB with memoryCallers.
const (
	maxClientMiB  = 64
	memoryCallers = 256
)

// Target compares a figure with its goal.
type Target struct {
	Name     string  `json:"name"`
	Callers  int     `json:"callers"`
	Goal     float64 `json:"goal"`
	Measured float64 `json:"measured"`
	Met      bool    `json:"met"`
}

// goals has the least ratios of Tandem's rates to each peer's, with 64 or 256 callers.
var goals = map[string]struct{ rest, directWrites, directReads float64 }{
	"etcd": {1.05, 2, 4.8},
	"nats": {0.63, 1.1, 2.6},
}

// targetsOf returns the targets for which a comparison has measurements.
func targetsOf(rows []ThroughputSummary) []Target {
	var targets []Target
	peak := 0.0
	for _, t := range rows {
		goal, isPeer := goals[t.System.Name]
		published := isPeer && (t.Callers == 64 || t.Callers == 256)
		add := func(what string, ratio Spread, least float64) {
			if published && ratio.Max > 0 {
				name := what + ", ratio to " + t.System.Name
				targets = append(targets, Target{name, t.Callers, least, ratio.Median, ratio.Median >= least})
			}
		}

		direct := goal.directWrites
		if t.Operation == loop.Read {
			direct = goal.directReads
		}
		add(t.Operation+"s", t.DirectRatio, direct)
		add(t.Operation+"s over REST", t.Ratio, goal.rest)

		if t.System.Name == Direct && t.Callers == memoryCallers {
			peak = max(peak, t.ClientMemory)
		}
	}

	if peak > 0 {
		targets = append(targets, Target{"client's peak memory, MiB", memoryCallers, maxClientMiB, peak,
			peak < maxClientMiB})
	}
	return targets
}

// CounterCallers is how many callers increment one account.
const CounterCallers = 16

// counterGoals has the least ratio of Tandem's increments to PostgreSQL's, by the time that is added to each sync.
var counterGoals = map[time.Duration]float64{0: 3, 2 * time.Millisecond: 8}

// counterTargets returns the targets for which the counter has measurements.
func counterTargets(rows []ThroughputSummary, syncDelay string) (targets []Target) {
	delay, _ := time.ParseDuration(syncDelay) // 0 for ""
	budget := milliseconds(probeTimeout)

	for _, t := range rows {
		if t.System.Name == Baseline {
			targets = append(targets,
				Target{"failed increments over REST", t.Callers, 0, float64(t.Failed), t.Failed == 0},
				Target{"slowest increment over REST, ms", t.Callers, budget, t.Max, t.Max <= budget})
		} else if least := counterGoals[delay]; least > 0 && t.Ratio.Max > 0 {
			name := "increments over REST, ratio to " + t.System.Name
			targets = append(targets, Target{name, t.Callers, least, t.Ratio.Median, t.Ratio.Median >= least})
		}
	}
	return targets
}

func writeTargets(w io.Writer, targets []Target) {
	fmt.Fprintln(w, "\tcallers\ttarget\tmeasured\t\t")

	verdicts := map[bool]string{true: "met", false: "MISSED"}
	for _, t := range targets {
		fmt.Fprintf(w, "%s\t%d\t%g\t%.2f\t%s\t\n", t.Name, t.Callers, t.Goal, t.Measured, verdicts[t.Met])
	}
}
