package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
)

// Exemption is a time in which requests may fail, because the cluster does not promise to survive what happens then.
type Exemption struct {
	While    string        // completes the phrase "requests failed while"
	From, To time.Duration // relative to the start of the run
}

// ExemptionOf returns the index of the first exemption that overlaps a time, or -1.
func ExemptionOf(exemptions []Exemption, from, to time.Duration) int {
	return slices.IndexFunc(exemptions, func(e Exemption) bool { return to > e.From && from < e.To })
}

// Failures counts the failed requests of a load that does not judge latency. Unlike Budget, it excuses none by a stall
// of the machine, which may only make a request late.
type Failures struct {
	Forbidden int            `json:"forbidden"`
	First     []string       `json:"first,omitempty"`  // describes the first maxDescribed forbidden ones
	Exempt    map[string]int `json:"exempt,omitempty"` // by Exemption.While, including those that excused nothing
}

const maxDescribed = 5

// AddFailures adds the failed requests of a run's mix to f, which must not be used afterwards. A request is exempt if
// it was in flight during an exemption.
func AddFailures(f Failures, o load.Outcome, began time.Time, exemptions []Exemption) Failures {
	if f.Exempt == nil {
		f.Exempt = map[string]int{}
	}
	for _, e := range exemptions {
		f.Exempt[e.While] += 0
	}

	for _, s := range o.Tally.Late {
		if !s.Failed || s.Blame != cluster.OfTarget { // the others are reported as shortages
			continue
		}
		if i := ExemptionOf(exemptions, s.Sent, s.Done); i >= 0 {
			f.Exempt[exemptions[i].While]++
			continue
		}

		f.Forbidden++
		if len(f.First) < maxDescribed {
			sent := began.Add(s.Sent).Format("15:04:05.000")
			f.First = append(f.First, fmt.Sprintf("%s sent at %s failed after %v: %s%s", s.Op.Kind, sent,
				load.RoundDuration(s.Done-s.Sent), s.Err, s.Detail))
		}
	}
	return f
}

// FailuresText describes the failed requests for a terminal, with every exemption that was in force.
func FailuresText(f Failures) string {
	var b strings.Builder
	fmt.Fprintf(&b, "failures    %d requests failed that had to succeed\n", f.Forbidden)
	for _, text := range f.First {
		fmt.Fprintf(&b, "            %s\n", text)
	}
	for _, while := range slices.Sorted(maps.Keys(f.Exempt)) {
		fmt.Fprintf(&b, "exempt      %d requests failed while %s\n", f.Exempt[while], while)
	}
	return b.String()
}

// FailuresVerdict returns the verdict of a run with forbidden failures. A failed request also misses the budget.
func FailuresVerdict(f Failures) Verdict {
	summary := fmt.Sprintf("FAIL: %d requests failed during faults that the cluster must survive", f.Forbidden)
	return Verdict{Code: ExitBudget, Summary: summary, Reasons: f.First}
}
