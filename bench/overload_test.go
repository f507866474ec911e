package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/httpload"
)

// passingOverload is a run that just meets every target. Its steps are the baseline, 4,000 and 8,000 connections, a
// cold start and the open loop.
func passingOverload() overloadReport {
	step := func(kind string, connections int, goodput uint64) overloadStep {
		return overloadStep{Kind: kind, Connections: connections, Counts: httpload.Counts{Good: goodput},
			Goodput: float64(goodput), Replication: &replication{}}
	}

	open, recovery := step(stepOpen, 16000, 900), time.Second
	open.Rate, open.Offered, open.Recovery = 2000, 2000, &recovery

	return overloadReport{Memory: map[string]uint64{"gateway": 100}, MaxMemory: 100, Steps: []overloadStep{
		step(stepClosed, 256, 1000), step(stepClosed, 4000, 800), step(stepClosed, 8000, 600), step(stepCold, 8000, 600), open}}
}

func TestOverloadIsJudged(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *overloadReport, s []overloadStep)
		want   int
	}{
		"all targets are met":  {func(*overloadReport, []overloadStep) {}, exitPass},
		"4,000 are too slow":   {func(_ *overloadReport, s []overloadStep) { s[1].Goodput-- }, exitAssert},
		"8,000 are too slow":   {func(_ *overloadReport, s []overloadStep) { s[2].Goodput-- }, exitAssert},
		"a cold start is":      {func(_ *overloadReport, s []overloadStep) { s[3].Goodput-- }, exitAssert},
		"a request is late":    {func(_ *overloadReport, s []overloadStep) { s[4].Late = 1 }, exitBudget},
		"a request times out":  {func(_ *overloadReport, s []overloadStep) { s[4].Failed = 1 }, exitBudget},
		"no recovery":          {func(_ *overloadReport, s []overloadStep) { s[4].Recovery = nil }, exitAssert},
		"a slow recovery":      {func(_ *overloadReport, s []overloadStep) { *s[4].Recovery++ }, exitAssert},
		"a view changes":       {func(_ *overloadReport, s []overloadStep) { s[2].Replication.ViewChanges = 1 }, exitAssert},
		"views are unknown":    {func(_ *overloadReport, s []overloadStep) { s[2].Replication = nil }, exitLagged},
		"too much memory":      {func(r *overloadReport, _ []overloadStep) { r.Memory["db-0"] = 101 }, exitAssert},
		"a user is lost":       {func(r *overloadReport, _ []overloadStep) { r.Wrong = []string{"lost"} }, exitWrong},
		"a limited baseline":   {func(_ *overloadReport, s []overloadStep) { s[0].Busy = 1 }, exitLagged},
		"a limited step":       {func(_ *overloadReport, s []overloadStep) { s[1].Busy, s[1].Goodput = 1, 5 }, exitLagged},
		"too little is sent":   {func(_ *overloadReport, s []overloadStep) { s[4].Offered = 1700 }, exitLagged},
		"late at a lower rate": {func(_ *overloadReport, s []overloadStep) { s[4].Offered, s[4].Late = 1700, 1 }, exitBudget},
		"the generator lags":   {func(_ *overloadReport, s []overloadStep) { s[4].Delayed = 10 }, exitLagged},
		"a storm of rejections": {func(_ *overloadReport, s []overloadStep) {
			s[1].Busy, s[1].Goodput, s[1].RejectedPercent = 1, 5, 99
		}, exitAssert},
	} {
		r := passingOverload()
		c.change(&r, r.Steps)
		for i := range r.Steps {
			r.Steps[i].Bottleneck = bottleneckOf(r.Steps[i])
		}
		r.Checks = judgeOverload(r)

		if v := overloadVerdict(r, nil); v.Code != c.want {
			t.Errorf("%s: %+v, want code %d", name, v, c.want)
		}
	}
}

func TestRecoveryNeedsASecondOfFullService(t *testing.T) {
	good := func(slots int) []httpload.Counts { return slices.Repeat([]httpload.Counts{{Good: 5}}, slots) }
	bad := []httpload.Counts{{Good: 4, Rejected: 1}}

	if got := recoveryOf(slices.Concat(bad, good(19), bad, good(20), bad)); got == nil || *got != 21*httpload.SlotWidth {
		t.Errorf("recovery after %v, want 21 slots", got)
	}
	for _, tail := range [][]httpload.Counts{slices.Concat(good(19), bad, good(19)), make([]httpload.Counts, 60)} {
		if got := recoveryOf(tail); got != nil {
			t.Errorf("recovery after %v in %v", *got, tail)
		}
	}
}

// TestOverloadOnItsOwnCluster checks the reports, not the verdict, which depends on the machine.
func TestOverloadOnItsOwnCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()

	code, out := runBench(t, "overload", "--bin", binaries, "--out", dir, "--connections", "2,4", "--duration", "300ms",
		"--rate", "100", "--open-connections", "50", "--timeout", "20s")
	if code == exitUsage || code == exitWrong {
		t.Fatalf("code %d: %s", code, out)
	}

	var r overloadReport
	text, err := os.ReadFile(filepath.Join(dir, "overload.json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Steps) != 3 || r.Verdict.Code != code || len(r.Memory) != 4 || r.Memory["gateway"] < 1<<20 {
		t.Fatalf("%v: %s", err, out)
	}
	if !slices.ContainsFunc(r.Steps[2].Timeline, func(c httpload.Counts) bool { return c.Good > 0 }) {
		t.Errorf("no create succeeded: %s", out)
	}

	page, err := os.ReadFile(filepath.Join(dir, "overload.html"))
	if err != nil || strings.Count(string(page), "<svg") != 3 || strings.Contains(string(page), "NaN") {
		t.Errorf("%v: %s", err, page)
	}
	if left := cluster.Running(filepath.Join(dir, "cluster")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
