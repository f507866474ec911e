package chaos

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestImpossibleStepsAreRejected(t *testing.T) {
	for steps, want := range map[string]string{
		"add grow":                 `expected add, drain, replace or heal, found "grow"`,
		"add drain replace drain":  "step 4 cannot drain a node, because the cluster then has 3",
		strings.Repeat("add ", 10): "step 10 cannot add a node, because the cluster then has 12",
		strings.Repeat("add ", 9):  "--kills adds a node",
	} {
		err := checkResize(ResizeCommand{Rate: 1, Nodes: 3, Kills: 1, SyncTimeout: 1}, strings.Fields(steps))
		if !errors.Is(err, rig.ErrSettings) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrSettings with %q", steps, err, want)
		}
	}
}

func TestRequestsAreAttributedToTheirOperation(t *testing.T) {
	request := func(at, took time.Duration, touched int, failed bool) target.Sample {
		return target.Sample{Phase: workload.PhaseRun, Intended: at, Done: at + took, Touched: touched, Failed: failed}
	}
	o := load.Outcome{
		Tally: load.Tally{Budget: 10},
		Events: []load.Event{{At: 100}, {At: 300, Resize: &load.ResizeResult{At: 100, End: 200}},
			{At: 600, Resize: &load.ResizeResult{At: 400, End: 500}}},
		Samples: []target.Sample{request(50, 1, 1, false), request(100, 11, 3, false), request(199, 2, 0, true),
			request(250, 90, 9, false), request(350, 4, 2, false), {Phase: workload.PhaseLoad, Intended: 450}},
	}

	got := addResizes(chaosReport{}, o).Resizes
	want := [][2]report.Window{
		{{Requests: 1, P99: 1, Max: 1, Touched: 1}, {Requests: 2, Failed: 1, Late: 1, P99: 2, Max: 11, Touched: 3}},
		{{Requests: 1, P99: 4, Max: 4, Touched: 2}, {}},
	}
	for i := range want {
		if pair := [2]report.Window{got[i].Before, got[i].During}; pair != want[i] {
			t.Errorf("operation %d: got %+v, want %+v", i, pair, want[i])
		}
	}
}

func TestResizeVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		flags ResizeCommand
		spoil func(cost *resizeCost)
		want  int
	}{
		"at the limits":    {ResizeCommand{Strict: true, Kills: 1}, func(*resizeCost) {}, check.ExitPass},
		"many moves":       {ResizeCommand{}, func(c *resizeCost) { c.Moved++ }, check.ExitAssert},
		"slow":             {ResizeCommand{Strict: true}, func(c *resizeCost) { c.During.P99++ }, check.ExitAssert},
		"replace":          {ResizeCommand{Strict: true}, func(c *resizeCost) { c.Kind, c.During.P99 = fault.KindReplace, 15 }, check.ExitPass},
		"slow replace":     {ResizeCommand{Strict: true}, func(c *resizeCost) { c.Kind, c.During.P99 = fault.KindReplace, 16 }, check.ExitAssert},
		"slow, not strict": {ResizeCommand{}, func(c *resizeCost) { c.During.P99++ }, check.ExitPass},
		"many nodes":       {ResizeCommand{Strict: true}, func(c *resizeCost) { c.During.Touched++ }, check.ExitAssert},
		"a missing kill":   {ResizeCommand{Kills: 1}, func(c *resizeCost) { c.Kills = c.Kills[1:] }, check.ExitUsage},
	} {
		cost := resizeCost{Kind: fault.KindAdd, Before: report.Window{Requests: 1, P99: 5},
			During:       report.Window{P99: 10, Touched: 3},
			ResizeResult: load.ResizeResult{Nodes: 4, Moved: 18, Minimum: 12, Kills: fault.KillTargets}}
		c.spoil(&cost)

		if v := resizeVerdict(chaosReport{Faults: 1, Resizes: []resizeCost{cost}}, c.flags, 1); v.Code != c.want {
			t.Errorf("%s: got %+v, want exit code %d", name, v, c.want)
		}
	}
}
