package chaos

import (
	"fmt"
	"slices"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
)

// failedWithoutGateway counts the requests that failed between the beginning of a halfway trial and the moment at which
// the new gateway was ready. The budget applies to all others, so a value that the old gateway left blocked misses it.
func failedWithoutGateway(o load.Outcome) (n int) {
	var trials []load.Stall
	for _, e := range o.Events {
		switch {
		case e.Kind == fault.KindHalfway && !e.Heal:
			trials = append(trials, load.Stall{From: e.At})
		case e.Kind == fault.KindHalfway:
			trials[len(trials)-1].To = e.At + e.Took
		}
	}

	for _, s := range o.Tally.Late {
		during := func(t load.Stall) bool { return s.Done > t.From && s.Sent < t.To }
		if s.Failed && !s.Timeout && s.Blame == cluster.OfTarget && slices.ContainsFunc(trials, during) {
			n++
		}
	}
	return n
}

// racesText describes the races for unique values, if there were any.
func racesText(r check.Races) string {
	if r == (check.Races{}) {
		return ""
	}
	return fmt.Sprintf("unique      %d writes refused, %d lookups found a user and %d none; slowest create or lookup %v\n",
		r.Refused, r.Found, r.Free, load.RoundDuration(r.Slowest))
}
