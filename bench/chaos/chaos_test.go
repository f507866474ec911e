package chaos

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/cli/dev"
)

func TestSoleCopyTrialsRunInSeparateRounds(t *testing.T) {
	kinds, err := fault.ExpandKinds([]string{"disk", "disk-lone", "slow", "hang", "lag"})
	if err != nil {
		t.Fatal(err)
	}

	list := fault.PlanTrials(7, kinds, 60, dev.NodeNames(3))
	first := slices.IndexFunc(list, func(one fault.Trial) bool { return fault.IsSoleCopy(one.Kind) })
	before := nextRound(list, len(list))
	sole := nextRound(list[first:], len(list))
	if len(before) != first || len(sole) != 1 || len(nextRound(list, 20)) != 20 {
		t.Errorf("got %d trials before the first sole-copy trial and %d in its round, want %d and 1",
			len(before), len(sole), first)
	}
}

func TestAnInterruptedRunDoesNotPass(t *testing.T) {
	if v := chaosVerdict(chaosReport{Faults: 1, Stopped: true}, false, 1); v.Code != check.ExitUsage {
		t.Errorf("run interrupted after its last fault: got %+v, want ExitUsage", v)
	}
}

func TestDoubleFaultsNeedWitnesses(t *testing.T) {
	for _, c := range []struct{ aloneAfter, kinds, want string }{
		{"", "kill", ""},
		{"0", "kill", ""},
		{"1s", "double", ""},
		{"never", "double-wipe", ""},
		{"", "double", ""},
		{"0s", "kill double-wipe", "double-wipe needs witnesses"},
		{"0", "double-witness", "double-witness needs witnesses"},
		{"soon", "kill", `found "soon"`},
		{"-1s", "double", `found "-1s"`},
	} {
		kinds, err := fault.ExpandKinds(strings.Fields(c.kinds))
		if err != nil {
			t.Fatal(err)
		}

		err = checkAloneAfter(c.aloneAfter, kinds)
		refused := errors.Is(err, rig.ErrSettings) && strings.Contains(err.Error(), c.want)
		if c.want == "" && err != nil || c.want != "" && !refused {
			t.Errorf("--alone-after %q --kinds %s: got error %v, want %q", c.aloneAfter, c.kinds, err, c.want)
		}
	}
}

func TestTheBudgetDoesNotApplyToDoubleFaults(t *testing.T) {
	for otherLate, want := range []int{check.ExitPass, check.ExitBudget} {
		round := report.Report{Budget: check.BudgetStats{OverBudget: 30 + otherLate}, Faults: []report.Fault{
			{Event: load.Event{Kind: "double-wipe"}, OverBudget: 20},
			{Event: load.Event{Kind: "double-wipe", Heal: true}, OverBudget: 10},
			{Event: load.Event{Kind: "kill"}, OverBudget: otherLate},
		}}
		r := addFaults(addRound(chaosReport{Kinds: map[string]faultCost{}}, round), round, nil)

		if v := chaosVerdict(r, true, 2); v.Code != want || len(r.Missed) != otherLate {
			t.Errorf("%d late requests in a kill: got %+v and misses %+v, want code %d", otherLate, v, r.Missed, want)
		}
	}
}
