package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

// kneeSearch is the result of a search for the knee: the highest rate at which a target meets the latency budget.
type kneeSearch struct {
	attempts []report.KneeAttempt
	err      error // why the search was aborted; nil if it was not
}

const (
	kneeFirstRate = 500.0
	kneeMinRate   = 20.0 // operations per second; the search gives up once a lower rate fails
	kneePrecision = 1.1  // the search ends once the lowest failing rate is at most this times the best passing rate
)

// searchKnee finds the highest rate that meets the latency budget. It doubles the rate until an attempt fails, then
// bisects.
func searchKnee(ctx context.Context, job load.Job, maxStall time.Duration) kneeSearch {
	var s kneeSearch
	var passing, failing float64
	job.Check = false

	for rate := kneeFirstRate; rate <= rig.MaxRate && (failing == 0 || failing > kneePrecision*passing); {
		job.Rate = rate
		outcome, err := load.Run(ctx, job)
		job.Workload.Users++ // change the seed of the users, so that each attempt starts with new ones

		attempt := kneeAttempt(outcome, rate, maxStall)
		if err != nil {
			attempt.Failure = err.Error()
		}
		s.attempts = append(s.attempts, attempt)
		s.err = err
		dev.Tell("%8.0f/s  p99 %v  max %v  generator stall %v  %s\n", rate, load.RoundDuration(attempt.P99),
			load.RoundDuration(attempt.Max), load.RoundDuration(attempt.Stall), attempt.Failure)

		if attempt.Failure == "" {
			passing = rate
		} else {
			failing = rate
		}

		switch {
		case s.err != nil || attempt.Wrong != "" || failing > 0 && failing < kneeMinRate:
			return s
		case failing == 0:
			rate *= 2
		default:
			rate = (passing + failing) / 2
		}
	}

	return s
}

// kneeAttempt evaluates a run at one rate.
func kneeAttempt(o load.Outcome, rate float64, maxStall time.Duration) report.KneeAttempt {
	budget, generator := check.Budget(o)

	a := report.KneeAttempt{Rate: rate, P99: report.RunP99(o), Max: budget.Max, Stall: generator.LongestStall}
	if seconds := o.Seconds[workload.PhaseRun]; seconds > 0 {
		a.Achieved = float64(budget.Requests) / seconds
	}
	if len(o.Tally.Wrong) > 0 {
		a.Wrong = o.Tally.Wrong[0].Wrong
	}

	// Check for problems of the load generator first, because they may have caused the other failures.
	switch {
	case len(generator.Shortages) > 0:
		a.Failure, a.GeneratorLimited = generator.Shortages[0], true
	case generator.LongestStall > maxStall || generator.MaxLag > maxStall:
		a.Failure, a.GeneratorLimited = "the load generator fell behind", true
	case budget.OverBudget > 0:
		a.Failure = fmt.Sprintf("%d requests over budget", budget.OverBudget)
	case a.Achieved < 0.95*rate:
		a.Failure = fmt.Sprintf("only %.0f/s completed", a.Achieved)
	}

	return a
}

// kneeVerdict returns the fastest attempt that passed, and the verdict of the search. In order of precedence, the
// verdict reports incorrect responses, an aborted search, or a load generator that could not keep up.
func kneeVerdict(s kneeSearch) (best report.KneeAttempt, v check.Verdict) {
	var lowestFailed report.KneeAttempt
	for _, a := range s.attempts {
		switch {
		case a.Wrong != "":
			return best, check.Verdict{Code: check.ExitWrong, Summary: check.Summaries[check.ExitWrong],
				Reasons: []string{a.Wrong}}
		case a.Failure == "" && a.Rate > best.Rate:
			best = a
		case a.Failure != "" && (lowestFailed.Rate == 0 || a.Rate < lowestFailed.Rate):
			lowestFailed = a
		}
	}

	v.Summary = fmt.Sprintf("knee: %.0f requests/s (%.0f/s completed; p99 %v, max %v)", best.Rate, best.Achieved,
		best.P99.Round(10*time.Microsecond), best.Max.Round(10*time.Microsecond))

	switch {
	case errors.Is(s.err, cluster.ErrOwn):
		v.Code, v.Summary = check.ExitLagged, "NOT JUDGED: "+s.err.Error()
	case s.err != nil:
		v.Code, v.Summary = check.ExitUsage, "NOT JUDGED: "+s.err.Error()
	case lowestFailed.GeneratorLimited:
		v.Code = check.ExitLagged
		v.Summary = fmt.Sprintf("NOT JUDGED: %s; the highest rate within the budget may be higher: the load generator "+
			"fell behind at %.0f/s",
			v.Summary, lowestFailed.Rate)
	case best.Rate == 0:
		v.Code, v.Summary = check.ExitBudget, "no rate meets the latency budget"
	}

	return best, v
}

// publishKnee prints the result of a search and writes knee.json.
func publishKnee(c runCommand, job load.Job, s kneeSearch) error {
	if errors.Is(s.err, target.ErrUnreachable) || errors.Is(s.err, cluster.ErrOwn) && len(s.attempts) <= 1 {
		return s.err
	}

	r := report.Report{Title: "highest rate within the budget, mix " + c.Mix, Began: time.Now(),
		Settings: reportedSettings(c, job), Indexes: load.EnabledIndexes(job.Target), Knee: s.attempts}
	_, r.Verdict = kneeVerdict(s)

	err := report.WriteJSON(filepath.Join(c.Out, "knee.json"), r)
	fmt.Printf("indexes: %s\n%s\n", r.Indexes, r.Verdict.Summary)
	return cmp.Or(err, check.ErrorOf(r.Verdict, nil))
}
