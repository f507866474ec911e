package chaos

import (
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/target"
)

// Each case has two trials. The first begins at 10 and is undone at 25, and the second begins at 40.
func TestOnlyExemptRequestsMayFail(t *testing.T) {
	events := []load.Event{{At: 10}, {At: 12, Heal: true}, {At: 20, Took: 5, Heal: true}, {At: 40}}
	kill, halfway, all := fault.Trial{Kind: "kill"}, fault.Trial{Kind: fault.KindHalfway}, fault.Trial{Kind: "all"}
	upgrade := fault.Trial{Kind: "upgrade gateway", Node: fault.GatewayName}

	for name, c := range map[string]struct {
		round      []fault.Trial
		sent, done time.Duration
		exempt     string
	}{
		"a kill":                         {[]fault.Trial{kill, all}, 11, 15, ""},
		"a noisy neighbour":              {[]fault.Trial{{Kind: fault.KindNoisy}, kill}, 11, 15, ""},
		"a power loss of one node":       {[]fault.Trial{{Kind: "disk-torn", Draw: 1}, kill}, 11, 15, ""},
		"a power loss of all nodes":      {[]fault.Trial{{Kind: "disk-torn"}, kill}, 11, 15, fault.AllNodesDown},
		"a double fault":                 {[]fault.Trial{{Kind: "double-wipe"}, kill}, 11, 15, fault.TwoFaults},
		"before the gateway is killed":   {[]fault.Trial{halfway, kill}, 1, 9, ""},
		"as the gateway is killed":       {[]fault.Trial{halfway, kill}, 9, 12, fault.GatewayDown},
		"as the gateway starts":          {[]fault.Trial{halfway, kill}, 24, 26, fault.GatewayDown},
		"once the gateway is back":       {[]fault.Trial{halfway, kill}, 26, 30, ""},
		"as all nodes recover":           {[]fault.Trial{all, kill}, 26, 30, fault.AllNodesDown},
		"in the fault after that":        {[]fault.Trial{all, kill}, 41, 45, ""},
		"before the gateway is upgraded": {[]fault.Trial{upgrade, kill}, 1, 9, ""},
		"after the gateway is upgraded":  {[]fault.Trial{upgrade, kill}, 26, 30, ""},
	} {
		late := target.Sample{Sent: c.sent, Done: c.done, Blame: cluster.OfTarget}
		failed := late
		failed.Failed = true
		o := load.Outcome{Tally: load.Tally{Late: []target.Sample{late, failed}}}
		exempt := exemptions(c.round, events)
		r := chaosReport{Failures: check.AddFailures(check.Failures{}, o, time.Time{}, exempt)}

		wantCode, wantLine := check.ExitPass, "1 requests failed while "+c.exempt
		if c.exempt == "" {
			wantCode, wantLine = check.ExitBudget, "1 requests failed that had to succeed"
		}
		if v := chaosVerdict(r, false, 0); v.Code != wantCode {
			t.Errorf("%s: got %+v, want the code %d", name, v, wantCode)
		}
		if text := chaosText(r); !strings.Contains(text, wantLine) {
			t.Errorf("%s: got\n%swant %q", name, text, wantLine)
		}
	}
}
