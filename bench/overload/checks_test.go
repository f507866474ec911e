package overload

import (
	"slices"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/httpload"
	"tandem/bench/load"
)

// passingOverload is a run that just meets every target. Its steps are the baseline, 4,000 and 8,000 connections, a
// cold start and the open loop.
func passingOverload() Report {
	step := func(kind string, connections int, goodput uint64) overloadStep {
		return overloadStep{Kind: kind, Connections: connections, Counts: httpload.Counts{Good: goodput},
			Goodput: float64(goodput), Replication: &load.Replication{}}
	}

	open, recovery := step(stepOpen, 16000, 900), time.Second
	open.Rate, open.Offered, open.Recovery = 2000, 2000, &recovery

	return Report{Memory: map[string]uint64{"gateway": 100}, MaxMemory: 100, Steps: []overloadStep{
		step(stepClosed, 256, 1000), step(stepClosed, 4000, 700), step(stepClosed, 8000, 600),
		step(stepCold, 8000, 600), open}}
}

func TestOverloadVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *Report, s []overloadStep)
		want   int
	}{
		"all targets are met":  {func(*Report, []overloadStep) {}, check.ExitPass},
		"low goodput at 4,000": {func(_ *Report, s []overloadStep) { s[1].Goodput-- }, check.ExitAssert},
		"low goodput at 8,000": {func(_ *Report, s []overloadStep) { s[2].Goodput-- }, check.ExitAssert},
		"low cold goodput":     {func(_ *Report, s []overloadStep) { s[3].Goodput-- }, check.ExitAssert},
		"a request is late":    {func(_ *Report, s []overloadStep) { s[4].Late = 1 }, check.ExitBudget},
		"a request times out":  {func(_ *Report, s []overloadStep) { s[4].Failed = 1 }, check.ExitBudget},
		"no recovery":          {func(_ *Report, s []overloadStep) { s[4].Recovery = nil }, check.ExitAssert},
		"a slow recovery":      {func(_ *Report, s []overloadStep) { *s[4].Recovery++ }, check.ExitAssert},
		"a view changes":       {func(_ *Report, s []overloadStep) { s[2].Replication.ViewChanges = 1 }, check.ExitAssert},
		"views are unknown":    {func(_ *Report, s []overloadStep) { s[2].Replication = nil }, check.ExitLagged},
		"too much memory":      {func(r *Report, _ []overloadStep) { r.Memory["db-0"] = 101 }, check.ExitAssert},
		"a user is lost":       {func(r *Report, _ []overloadStep) { r.Wrong = []string{"lost"} }, check.ExitWrong},
		"busy in the baseline": {func(_ *Report, s []overloadStep) { s[0].Busy = 1 }, check.ExitLagged},
		"busy in a later step": {func(_ *Report, s []overloadStep) { s[1].Busy, s[1].Goodput = 1, 5 }, check.ExitLagged},
		"too little is sent":   {func(_ *Report, s []overloadStep) { s[4].Offered = 1700 }, check.ExitLagged},
		"late at a lower rate": {func(_ *Report, s []overloadStep) { s[4].Offered, s[4].Late = 1700, 1 }, check.ExitBudget},
		"the generator lags":   {func(_ *Report, s []overloadStep) { s[4].Delayed = 10 }, check.ExitLagged},
		"a storm of rejections": {func(_ *Report, s []overloadStep) {
			s[1].Busy, s[1].Goodput, s[1].RejectedPercent = 1, 5, 99
		}, check.ExitAssert},
	} {
		r := passingOverload()
		c.change(&r, r.Steps)
		for i := range r.Steps {
			r.Steps[i].Bottleneck = bottleneckOf(r.Steps[i])
		}
		r.Checks = checkTargets(r)

		if v := overloadVerdict(r, nil); v.Code != c.want {
			t.Errorf("%s: got %+v, want code %d", name, v, c.want)
		}
	}
}

func TestRecoveryNeedsASecondOfFullService(t *testing.T) {
	good := func(slots int) []httpload.Counts { return slices.Repeat([]httpload.Counts{{Good: 5}}, slots) }
	bad := []httpload.Counts{{Good: 4, Rejected: 1}}

	if got := recoveryOf(slices.Concat(bad, good(19), bad, good(20), bad)); got == nil || *got != 21*httpload.SlotWidth {
		t.Errorf("got recovery after %v, want 21 slots", got)
	}
	for _, tail := range [][]httpload.Counts{slices.Concat(good(19), bad, good(19)), make([]httpload.Counts, 60)} {
		if got := recoveryOf(tail); got != nil {
			t.Errorf("got recovery after %v for slots %v, want none", *got, tail)
		}
	}
}
