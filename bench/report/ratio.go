package report

import (
	"fmt"
	"slices"

	"tandem/bench/check"
	"tandem/bench/load"
)

// JudgeRatio compares a closed loop with its baseline, round by round. It describes the medians, and holds the median
// ratio of their rates against minRatio.
func JudgeRatio(name string, minRatio float64, baseline, measured []load.Throughput) (string, check.Verdict) {
	var ratios, busy []float64
	var rates, cpus [2][]float64
	for r, base := range baseline {
		ratios = append(ratios, measured[r].Rate/base.Rate)
		busy = append(busy, max(base.Busy, measured[r].Busy))
		for i, t := range []load.Throughput{base, measured[r]} {
			rates[i], cpus[i] = append(rates[i], t.Rate), append(cpus[i], t.CPU)
		}
	}

	ratio := Median(ratios)
	text := fmt.Sprintf("%s: %.3f (%.2f to %.2f by round; target %v); %.0f against %.0f per second, "+
		"%.1f against %.1f µs of server CPU", name, ratio, slices.Min(ratios), slices.Max(ratios), minRatio,
		Median(rates[1]), Median(rates[0]), Median(cpus[1]), Median(cpus[0]))

	switch {
	case Median(busy) > load.MaxBusy:
		return text, check.Verdict{Code: check.ExitLagged, Reasons: []string{name + ": the generator was too busy"}}
	case ratio < minRatio:
		return text, check.Verdict{Code: check.ExitAssert, Reasons: []string{name + ": below the target"}}
	}
	return text, check.Verdict{}
}
