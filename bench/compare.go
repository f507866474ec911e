package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/cli/dev"
)

const maxRounds = 1000

// secondFlags configure the second service of a comparison. Nothing is inherited from the first service, so that a
// token is never sent to the wrong service.
type secondFlags struct {
	SecondHeader  []string `name:"second-header" help:"Like --header, for URL2." sep:"none" placeholder:"'NAME: VALUE'"`
	SecondToken   string   `name:"second-token" help:"Like --token, for URL2." placeholder:"TOKEN"`
	SecondCA      string   `name:"second-ca" help:"Like --ca, for URL2." type:"existingfile"`
	SecondFields  string   `name:"second-fields" help:"Like --fields, for URL2." type:"existingfile"`
	SecondWithout []string `name:"second-without" help:"Like --without, for URL2." placeholder:"NAME"`
}

// compareCommand is "bench compare": it loads two services alternately and compares their latencies.
type compareCommand struct {
	load.Flags
	target.AccessFlags
	target.DialectFlags
	secondFlags
	First    string        `arg:"" name:"url1" help:"URL of the first service; --header, --token, --ca, --fields and --without apply to it."`
	Second   string        `arg:"" name:"url2" help:"URL of the second service."`
	Rate     float64       `help:"Operations per second." default:"500"`
	Duration time.Duration `help:"How long the mix of operations runs against each service in each round." default:"10s"`
	Rounds   int           `help:"Number of rounds; each loads both services once." default:"3"`
	Mix      string        `help:"Operation mix: crud, or one of YCSB's core workloads a, b, c, d, e, f." enum:"crud,a,b,c,d,e,f" default:"crud"`
}

// contender is one of the two services being compared, with its results so far.
type contender struct {
	plan   runPlan
	turns  []turn
	groups map[load.GroupKey]load.Group // statistics by phase and kind of operation, merged over all turns
	total  report.Report                // the latency figures computed from groups; set after the last round
}

// turn is one service's run in one round.
type turn struct {
	report report.Report
	start  time.Duration // when the measured operations began, relative to the start of the comparison
}

// Run loads both services, prints the ratios and writes compare.html.
func (flags compareCommand) Run(ctx context.Context) error {
	c, both, err := planComparison(flags)
	if err != nil {
		return err
	}

	began := time.Now()
	for round := range c.Rounds {
		run := runCommand{Flags: c.Flags, Mix: c.Mix, Duration: c.Duration, Check: true, Phases: bothPhases}
		run.Seed += uint64(round) // both services get the same operations

		// Alternate which service goes first, because each run leaves the machine in a state that affects the next run.
		for _, i := range []int{round % 2, (round + 1) % 2} {
			plan := both[i].plan
			result, err := measure(ctx, run, plan, newJob(run, plan), rig.Cluster{})
			if err = cmp.Or(err, rig.Interrupted(ctx)); err != nil {
				return err
			}

			both[i] = addTurn(both[i], result, began)
			fmt.Printf("round %d  %s: %s\n", round+1, plan.target.URL, result.report.Verdict.Summary)
		}
	}

	for i, one := range both {
		both[i].total = report.Report{Operations: report.OperationsOf(one.groups), Curve: report.CurveOf(one.groups)}
	}
	rows := ratioRows(both)
	if err = printComparison(both, rows); err != nil {
		return err
	}

	page := comparisonPage{Mix: runTitle(c.Mix, c.Rate, nil), Began: began, Rounds: c.Rounds, Duration: c.Duration,
		First: both[0].plan.target.URL, Second: both[1].plan.target.URL, Charts: comparisonCharts(both), Rows: rows}
	path := filepath.Join(c.Out, "compare.html")
	if err = report.WritePage(path, comparisonTemplate, page); err != nil {
		return err
	}
	fmt.Printf("report: %s\n", path)

	return checkComparison(both)
}

// planComparison validates and parses the flags. It returns a copy of the flags in which Connections has its final
// value, and the two services to compare.
func planComparison(c compareCommand) (compareCommand, [2]contender, error) {
	first, firstErr := target.NewService("URL1", c.First, c.AccessFlags, c.DialectFlags)
	second, secondErr := target.NewService("URL2", c.Second,
		target.AccessFlags{Header: c.SecondHeader, Token: c.SecondToken, CA: c.SecondCA},
		target.DialectFlags{Fields: c.SecondFields, Without: c.SecondWithout})

	connections, limited, connectionsErr := rig.Connections(c.Connections, rig.BaseFiles)
	c.Connections = connections

	err := cmp.Or(firstErr, secondErr, load.CheckFlags(c.Flags), connectionsErr,
		rig.CheckRange("--rate", c.Rate, 1, rig.MaxRate),
		rig.CheckRange("--rounds", c.Rounds, 1, maxRounds),
		rig.CheckDuration("--duration", c.Duration, time.Second, rig.MaxRunTime))
	if err != nil {
		return c, [2]contender{}, err
	}

	both := [2]contender{
		{plan: runPlan{target: first, rate: c.Rate, connectionLimit: limited}},
		{plan: runPlan{target: second, rate: c.Rate, connectionLimit: limited}},
	}

	return c, both, dev.CheckWritableDir("--out", c.Out)
}

// addTurn adds a run to a service's results. began is the start of the comparison.
func addTurn(c contender, result runResult, began time.Time) contender {
	c.turns = append(c.turns, turn{report: result.report, start: result.began.Sub(began) + result.outcome.From})
	if c.groups == nil {
		c.groups = map[load.GroupKey]load.Group{}
	}

	for key, group := range result.outcome.Tally.Groups {
		sum, ok := c.groups[key]
		if !ok {
			c.groups[key] = group
			continue
		}

		sum.Intended.Merge(group.Intended)
		sum.Service.Merge(group.Service)
		sum.Requests += group.Requests
		sum.Failed += group.Failed
		c.groups[key] = sum
	}

	return c
}

// checkComparison looks for a verdict that makes the comparison meaningless: incorrect responses, an invalid run or a
// load generator that fell behind its schedule, in that order. It prints and returns the first such verdict. Missing
// the latency budget does not invalidate a comparison.
func checkComparison(both [2]contender) error {
	for _, code := range []int{check.ExitWrong, check.ExitUsage, check.ExitLagged} {
		for _, one := range both {
			for i, t := range one.turns {
				v := t.report.Verdict
				if v.Code != code {
					continue
				}

				v.Summary = fmt.Sprintf("round %d, %s: %s", i+1, one.plan.target.URL, v.Summary)
				dev.Tell("%s\n  %s\n", v.Summary, strings.Join(v.Reasons, "\n  "))
				return v
			}
		}
	}

	return nil
}
