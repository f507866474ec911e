package measure

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"tandem/bench/peers/loop"
)

// The direct client's process must stay below maxClientMiB with memoryCallers.
const (
	maxClientMiB  = 64
	memoryCallers = 256
)

// Target compares a figure of the direct transport with its goal.
type Target struct {
	Name     string  `json:"name"`
	Callers  int     `json:"callers"`
	Goal     float64 `json:"goal"`
	Measured float64 `json:"measured"`
	Met      bool    `json:"met"`
}

// goalKey identifies a ratio that has a goal.
type goalKey struct {
	peer    string
	reads   bool
	callers int
}

// goals has the least ratios of the direct transport's rate to a peer's.
var goals = map[goalKey]float64{
	{"nats", true, 64}: 3, {"nats", true, 256}: 3, {"etcd", true, 64}: 5, {"etcd", true, 256}: 5,
	{"nats", false, 64}: 1.5, {"nats", false, 256}: 2, {"etcd", false, 64}: 2.5,
}

// targetsOf returns the targets for which a comparison has measurements.
func targetsOf(rows []ThroughputSummary) []Target {
	var targets []Target
	peak := 0.0
	for _, t := range rows {
		goal := goals[goalKey{t.System.Name, t.Operation == loop.Read, t.Callers}]
		if ratio := t.DirectRatio.Median; goal > 0 && t.DirectRatio.Max > 0 {
			targets = append(targets, Target{t.Operation + "s, ratio to " + t.System.Name, t.Callers, goal, ratio,
				ratio >= goal})
		}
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

func targetsTable(targets []Target) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "\tcallers\ttarget\tmeasured\t\t")

	verdicts := map[bool]string{true: "met", false: "MISSED"}
	for _, t := range targets {
		fmt.Fprintf(w, "%s\t%d\t%g\t%.2f\t%s\t\n", t.Name, t.Callers, t.Goal, t.Measured, verdicts[t.Met])
	}

	_ = w.Flush() // writing to a string cannot fail
	return b.String()
}
