package chaos

import (
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/target"
)

// Each round has 200 requests, and its fault begins at 10 s.
func TestVerdictUnderACondition(t *testing.T) {
	const s = time.Second
	kill, all := fault.Trial{Kind: "kill"}, fault.Trial{Kind: "all"}
	late := target.Sample{Sent: 11 * s, Done: 13 * s}
	failed := target.Sample{Sent: 11 * s, Done: 13 * s, Failed: true}
	early := target.Sample{Sent: 1 * s, Done: 3 * s, Failed: true}
	alone := []fault.Sighting{{At: 12 * s}}

	for name, c := range map[string]struct {
		trial     fault.Trial
		slowDisks bool
		samples   []target.Sample
		alone     []fault.Sighting
		want      int
	}{
		"a late request":                {kill, false, []target.Sample{late}, nil, check.ExitBudget},
		"a failed request":              {kill, false, []target.Sample{failed}, nil, check.ExitBudget},
		"a shard on one disk":           {kill, true, nil, alone, check.ExitAssert},
		"all nodes down":                {all, false, []target.Sample{late, failed}, alone, check.ExitPass},
		"1 % on slow disks":             {kill, true, []target.Sample{failed, failed}, nil, check.ExitPass},
		"more on slow disks":            {kill, true, []target.Sample{failed, failed, failed}, nil, check.ExitBudget},
		"slow disks, but no fault, yet": {kill, true, []target.Sample{early}, nil, check.ExitBudget},
	} {
		var round roundResult
		round.outcome = load.Outcome{Events: []load.Event{{At: 10 * s}}, Tally: load.Tally{Budget: s, Late: c.samples}}
		round.report.Budget.Requests = 200

		exempt := exemptions([]fault.Trial{c.trial}, round.outcome.Events)
		r := chaosReport{Under: addAlone(addLate(underReport{}, round, exempt), round, c.alone, exempt)}
		if c.slowDisks {
			exempt = withSlowDisks(exempt, round)
		}
		r.Failures = check.AddFailures(r.Failures, round.outcome, time.Time{}, exempt)

		if v := chaosVerdict(r, false, 0); v.Code != c.want {
			t.Errorf("%s: got %+v, want the code %d", name, v, c.want)
		}
	}
}
