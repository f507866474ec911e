package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

func TestInvalidRunSettings(t *testing.T) {
	good := runCommand{Rate: "500", Duration: time.Minute, Phases: "load,run", Cluster: true}
	if rate, err := checkRun(good); rate != 500 || err != nil {
		t.Errorf("got rate %v, error %v; want 500", rate, err)
	}
	for name, change := range map[string]func(*runCommand){
		"rate is a word":                 func(c *runCommand) { c.Rate = "fast" },
		"rate is NaN":                    func(c *runCommand) { c.Rate = "NaN" },
		"infinite rate":                  func(c *runCommand) { c.Rate = "Inf" },
		"less than one operation":        func(c *runCommand) { c.Rate, c.Duration = "1", 500*time.Millisecond },
		"unknown phase":                  func(c *runCommand) { c.Phases = "rnu" },
		"run phase without --users-seed": func(c *runCommand) { c.Phases = "run" },
		"faults and max":                 func(c *runCommand) { c.Rate, c.Fault = "max", "kill db-1 at 1s" },
		"missing report to compare with": func(c *runCommand) { c.Compare = "pure_test.go" },
	} {
		c := good
		change(&c)
		if _, err := checkRun(c); err == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}

func TestEveryStepNeedsACommand(t *testing.T) {
	steps, err := fault.ParseTimeline("kill db-1 at 1s; start db-1 at 2s", 1, nil, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	c := runCommand{FaultCommand: map[string]string{"kill": "x"}}
	if err = checkCommands(c, steps); !errors.Is(err, rig.ErrSettings) {
		t.Errorf("start without a command: got error %v, want ErrSettings", err)
	}
	c.FaultCommand["start"] = "x"
	if err = checkCommands(c, steps); err != nil {
		t.Error(err)
	}
}

// If a run is invalid, that replaces its verdict, unless the verdict reports incorrect responses.
func TestInvalidRunOverridesVerdict(t *testing.T) {
	loaded := func(outcome string, n, failed uint64) load.Tally {
		return load.Tally{Groups: map[load.GroupKey]load.Group{{Phase: workload.PhaseLoad, Kind: workload.OpCreate}: {Requests: 100, Failed: failed,
			Outcomes: map[string]uint64{outcome: n}}}}
	}
	for name, c := range map[string]struct {
		c    runCommand
		o    load.Outcome
		err  error
		was  int
		want int
	}{
		"nothing":          {runCommand{}, load.Outcome{Tally: loaded("status 201", 100, 0)}, nil, check.ExitPass, check.ExitPass},
		"a failed fault":   {runCommand{}, load.Outcome{}, cluster.ErrFault, check.ExitPass, check.ExitUsage},
		"Ctrl-C":           {runCommand{}, load.Outcome{}, dev.ErrInterrupted, check.ExitBudget, check.ExitUsage},
		"wrong and failed": {runCommand{}, load.Outcome{}, cluster.ErrFault, check.ExitWrong, check.ExitWrong},
		"a crash":          {runCommand{}, load.Outcome{Died: dev.ErrProcess}, nil, check.ExitPass, check.ExitWrong},
		"known users": {runCommand{Flags: load.Flags{UsersSeed: 7}}, load.Outcome{Tally: loaded("status 409", 3, 0)}, nil,
			check.ExitWrong, check.ExitUsage},
		"unknown users": {runCommand{}, load.Outcome{Tally: loaded("status 409", 3, 0)}, nil, check.ExitWrong, check.ExitWrong},
		"retries": {runCommand{Flags: load.Flags{UsersSeed: 7}}, load.Outcome{Tally: loaded("status 409", 3, 3)}, nil,
			check.ExitPass, check.ExitPass},
		"incomplete load": {runCommand{}, load.Outcome{Missing: 1, Tally: loaded("status 503", 50, 50)}, nil, check.ExitPass, check.ExitUsage},
	} {
		if v := amendVerdict(check.Verdict{Code: c.was}, c.c, c.o, c.err); v.Code != c.want {
			t.Errorf("%s: got %+v, want code %d", name, v, c.want)
		}
	}
}

func TestLoadThatRanOutOfFilesIsInconclusive(t *testing.T) {
	failed := target.Sample{Op: workload.Operation{Kind: workload.OpGet}, Phase: workload.PhaseRun, Done: time.Second, Failed: true,
		Blame: cluster.OfGenerator, Err: "socket: too many open files"}
	o := load.Outcome{Missing: 1, Tally: load.AddSample(load.NewTally(time.Second, time.Second), failed)}
	if v := amendVerdict(check.Verdict{Code: check.ExitLagged}, runCommand{}, o, nil); v.Code != check.ExitLagged {
		t.Errorf("got %+v, want ExitLagged", v)
	}
}

func TestKneeVerdict(t *testing.T) {
	lost := fmt.Errorf("%w: gone", cluster.ErrFault)
	for _, c := range []struct {
		name string
		s    kneeSearch
		code int
		best float64
	}{
		{"a knee", kneeSearch{attempts: []report.KneeAttempt{{Rate: 500}, {Rate: 1000}, {Rate: 2000, Failure: "late"},
			{Rate: 1500, Failure: "late"}}}, check.ExitPass, 1000},
		{"limited by the generator", kneeSearch{attempts: []report.KneeAttempt{{Rate: 500}, {Rate: 1000, Failure: "late"},
			{Rate: 750, Failure: "lagged", GeneratorLimited: true}}}, check.ExitLagged, 500},
		{"none", kneeSearch{attempts: []report.KneeAttempt{{Rate: 500, Failure: "late"}}}, check.ExitBudget, 0},
		{"aborted", kneeSearch{attempts: []report.KneeAttempt{{Rate: 500}, {Rate: 1000, Failure: "gone"}}, err: lost},
			check.ExitUsage, 500},
		{"incorrect responses", kneeSearch{attempts: []report.KneeAttempt{{Rate: 500, Wrong: "status 400"}}, err: lost},
			check.ExitWrong, 0},
	} {
		if best, v := kneeVerdict(c.s); v.Code != c.code || best.Rate != c.best {
			t.Errorf("%s: got best attempt %+v and verdict %+v, want rate %v and code %d",
				c.name, best, v, c.best, c.code)
		}
	}
}
