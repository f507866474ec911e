package chaos

import (
	"slices"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/target"
)

// Each node is sick for 12 s, so 200 requests are judged.
func TestVerdictBesideASickNode(t *testing.T) {
	const s = time.Second
	requests := func(n int, at, took time.Duration) []target.Sample {
		return slices.Repeat([]target.Sample{{Intended: at, Sent: at, Done: at + took}}, n)
	}
	stall := []load.Stall{{From: 5 * s, To: 7 * s}}

	for name, c := range map[string]struct {
		kind   string
		late   []target.Sample
		stalls []load.Stall
		back   time.Duration
		want   int
	}{
		"1 % late":          {fault.KindNone, requests(2, 5*s, s/2), nil, s, check.ExitPass},
		"more":              {fault.KindNone, requests(3, 5*s, s/2), nil, s, check.ExitBudget},
		"one over a second": {fault.KindNone, requests(1, 5*s, 2*s), nil, s, check.ExitBudget},
		"at the onset":      {fault.KindNone, requests(3, s, 2*s), nil, s, check.ExitPass},
		"during a stall":    {fault.KindNone, requests(3, 5*s, 2*s), stall, s, check.ExitPass},
		"a second fault":    {"kill", requests(3, 5*s, 2*s), nil, s, check.ExitPass},
		"a slow return":     {"kill", nil, nil, 11 * s, check.ExitAssert},
	} {
		o := load.Outcome{Stalls: c.stalls, Tally: load.Tally{Budget: s / 4, Late: c.late},
			Events: []load.Event{{Kind: c.kind}, {Kind: fault.EventCure, At: 12 * s, Took: c.back}}}
		r := chaosReport{Under: addSick(underReport{}, o, Command{Rate: 20})}

		if v := chaosVerdict(r, false, 0); v.Code != c.want {
			t.Errorf("%s: got %+v, want the code %d", name, v, c.want)
		}
	}
}
