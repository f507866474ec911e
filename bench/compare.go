package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/verdict"
	"tandem/bench/workload"
)

// mostRounds is how many rounds a comparison may have.
const mostRounds = 1000

// secondFlags are the access to the second service of a comparison, and how it differs; nothing of that is taken from
// the first, so that no token goes to the wrong one.
type secondFlags struct {
	SecondHeader  []string `name:"second-header" help:"As --header, for URL2." sep:"none" placeholder:"'NAME: VALUE'"`
	SecondToken   string   `name:"second-token" help:"As --token, for URL2." placeholder:"TOKEN"`
	SecondCA      string   `name:"second-ca" help:"As --ca, for URL2." type:"existingfile"`
	SecondFields  string   `name:"second-fields" help:"As --fields, for URL2." type:"existingfile"`
	SecondWithout []string `name:"second-without" help:"As --without, for URL2." placeholder:"NAME"`
}

// compareCommand loads two services in turn and shows how they stand to each other.
type compareCommand struct {
	load.Flags
	target.AccessFlags
	target.DialectFlags
	secondFlags
	First    string        `arg:"" name:"url1" help:"URL of a service, for which --header, --token, --ca, --fields and --without are."`
	Second   string        `arg:"" name:"url2" help:"URL of another one."`
	Rate     float64       `help:"Operations a second." default:"500"`
	Duration time.Duration `help:"How long the mix runs in each round." default:"10s"`
	Rounds   int           `help:"How often each has its turn." default:"3"`
	Mix      string        `help:"crud, or one of YCSB's core workloads a, b, c, d, e, f." enum:"crud,a,b,c,d,e,f" default:"crud"`
}

// turn is one service's part of a round: its report, and when its mix began, since the begin of the comparison.
type turn struct {
	report report.Report
	at     time.Duration
}

// contender is a service that is compared: its turns, and what they counted together.
type contender struct {
	Name   string
	at     target.Service
	turns  []turn
	groups map[load.GroupKey]load.Group
}

// comparing is what the stages of a comparison know so far.
type comparing struct {
	c     compareCommand
	fewer string // why there are fewer connections than usual
	early <-chan struct{}
	began time.Time
	both  []contender
	whole [2]report.Report // of both, all rounds together
	rows  []ratioRow
	err   error // ends it
}

// comparisonStages compare two services. The list never changes.
var comparisonStages = []func(comparing) comparing{playRounds, printRatios, writeComparison, judgeComparison}

// Run lets both have their turns, prints the ratios and writes the page.
func (asked compareCommand) Run(e shutdown.Notice) error {
	c := asked
	first, wrong := target.NewService("URL1", c.First, c.AccessFlags, c.DialectFlags)
	second, bad := target.NewService("URL2", c.Second,
		target.AccessFlags{Header: c.SecondHeader, Token: c.SecondToken, CA: c.SecondCA},
		target.DialectFlags{Fields: c.SecondFields, Without: c.SecondWithout})
	files, unknown := limits.MaxOpenFiles()
	connections, fewer, tooMany := limits.Connections(c.Connections, limits.BaseFiles, files)
	c.Connections = connections
	err := cmp.Or(wrong, bad, load.CheckFlags(c.Flags), unknown, tooMany,
		limits.CheckRange("--rate", c.Rate, 1, limits.MaxRate),
		limits.CheckRange("--rounds", float64(c.Rounds), 1, mostRounds),
		limits.CheckDuration("--duration", c.Duration, time.Second, limits.MaxRunTime))
	if err == nil {
		err = limits.CheckWritableDir("--out", c.Out)
	}
	if err != nil {
		return err
	}
	r := comparing{c: c, fewer: fewer, early: e.Early, began: time.Now(),
		both: []contender{{Name: first.URL, at: first}, {Name: second.URL, at: second}}}
	for _, stage := range comparisonStages {
		if r.err == nil {
			r = stage(r)
		}
	}
	return r.err
}

// turnStages are what a service's part of a round consists of. The list never changes.
var turnStages = []func(targetRun) targetRun{planJob, loadTarget, judgeRun}

// playRounds loads both in turn. Another one begins each round, since whoever is first has the machine as the round
// before has left it. The operations of a round are the same for both.
func playRounds(r comparing) comparing {
	for n := range r.c.Rounds * len(r.both) {
		round := n / len(r.both)
		who := (round + n) % len(r.both)
		load := r.c.Flags
		load.Seed += uint64(round)
		run := targetRun{early: r.early, plan: runPlan{Target: r.both[who].at, Rate: r.c.Rate, Fewer: r.fewer},
			c: runCommand{Flags: load, Mix: r.c.Mix, Duration: r.c.Duration, Check: true,
				Phases: workload.PhaseLoad + "," + workload.PhaseRun}}
		for _, stage := range turnStages {
			if run.err == nil {
				run = stage(run)
			}
		}
		if r.err = run.err; r.err == nil && shutdown.Requested(r.early) {
			r.err = cluster.ErrInterrupted
		}
		if r.err != nil {
			return r
		}
		r.both[who] = addTurn(r.both[who], run, r.began)
		fmt.Printf("round %d  %s: %s\n", round+1, r.both[who].Name, run.report.Verdict.Summary)
	}
	return r
}

// addTurn adds a run to a service's turns.
func addTurn(c contender, r targetRun, began time.Time) contender {
	c.turns = append(c.turns, turn{r.report, r.began.Add(r.ran.From).Sub(began)})
	if c.groups == nil {
		c.groups = r.ran.Tally.Groups
		return c
	}
	for key, g := range r.ran.Tally.Groups {
		sum, known := c.groups[key]
		if !known {
			c.groups[key] = g
			continue
		}
		sum.Intended.Merge(g.Intended)
		sum.Service.Merge(g.Service)
		sum.Requests, sum.Failed = sum.Requests+g.Requests, sum.Failed+g.Failed
		c.groups[key] = sum
	}
	return c
}

// ratioRow is a line of the table: a latency of both in ms, their ratio, and the least and greatest ratio of a round.
type ratioRow struct{ Name, First, Second, Ratio, Least, Most string }

// measure is a latency that a report has.
type measure struct {
	Name string
	Of   func(r report.Report) time.Duration
}

// measuresOf lists what is compared: percentiles of all operations, and of each kind.
func measuresOf(whole report.Report) []measure {
	list := []measure{}
	for k, p := range whole.Curve {
		if slices.Contains([]float64{50, 90, 99, 99.9, 100}, p.At) {
			name := strings.Replace(fmt.Sprintf("p%g", p.At), "p100", "max", 1)
			list = append(list, measure{"all " + name, func(r report.Report) time.Duration { return r.Curve[k].Intended }})
		}
	}
	for _, o := range whole.Operations {
		if o.Phase != workload.PhaseRun {
			continue
		}
		of := func(r report.Report) report.Latency {
			for _, other := range r.Operations {
				if other.Phase == o.Phase && other.Kind == o.Kind {
					return other.Intended
				}
			}
			return report.Latency{}
		}
		list = append(list, measure{o.Kind + " p50", func(r report.Report) time.Duration { return of(r).P50 }},
			measure{o.Kind + " p99", func(r report.Report) time.Duration { return of(r).P99 }})
	}
	return list
}

// printRatios makes the table of ratios and prints it.
func printRatios(r comparing) comparing {
	for i, one := range r.both {
		r.whole[i] = report.Report{Operations: report.OperationsOf(one.groups), Curve: report.CurveOf(one.groups)}
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\nlatency (ms)\t1\t2\t2 : 1\tin the rounds\t\n")
	for _, m := range measuresOf(r.whole[0]) {
		a, b, ratios := m.Of(r.whole[0]), m.Of(r.whole[1]), []float64{}
		for i := range r.both[0].turns {
			if was := m.Of(r.both[0].turns[i].report); was > 0 {
				ratios = append(ratios, float64(m.Of(r.both[1].turns[i].report))/float64(was))
			}
		}
		row := ratioRow{Name: m.Name, First: report.Millis(a), Second: report.Millis(b),
			Ratio: report.Ratio(float64(b), float64(a))}
		if len(ratios) > 0 {
			row.Least, row.Most = fmt.Sprintf("%.2f", slices.Min(ratios)), fmt.Sprintf("%.2f", slices.Max(ratios))
		}
		r.rows = append(r.rows, row)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s to %s\t\n", row.Name, row.First, row.Second, row.Ratio, row.Least,
			row.Most)
	}
	r.err = table.Flush()
	for i, one := range r.both {
		beyond, requests, rate := 0, uint64(0), 0.0
		for _, t := range one.turns {
			beyond, requests = beyond+t.report.Budget.OverBudget, requests+t.report.Budget.Requests
			rate += t.report.Rate / float64(len(one.turns))
		}
		fmt.Printf("%d  %s: %.0f requests/s, %d of %d beyond the budget or failed\n", i+1, one.Name, rate, beyond, requests)
	}
	return r
}

// judgeComparison ends a comparison: one with wrong answers, or whose generator lagged, says little of speed. A budget
// that was missed is for the reader.
func judgeComparison(r comparing) comparing {
	for _, code := range []int{verdict.ExitWrong, verdict.ExitUsage, verdict.ExitLagged} {
		for _, one := range r.both {
			for i, t := range one.turns {
				if v := t.report.Verdict; v.Code == code {
					v.Summary = fmt.Sprintf("round %d, %s: %s", i+1, one.Name, v.Summary)
					cluster.Tell("%s\n  %s\n", v.Summary, strings.Join(v.Reasons, "\n  "))
					r.err = v
					return r
				}
			}
		}
	}
	return r
}
