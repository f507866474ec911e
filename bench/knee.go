package main

import (
	"errors"
	"fmt"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/verdict"
	"tandem/bench/workload"
)

// search is a search for the knee, and what broke it off.
type search struct {
	Tries []report.KneeAttempt
	Err   error
}

// The search for the knee.
const (
	kneeFirst  = 500.0
	kneeNarrow = 1.1 // the search ends when what fails is less than so many times what holds
)

// searchKnee looks for the highest rate at which a target keeps the budget: it doubles the rate until a short run
// fails, and halves the way between what holds and what fails until they are near.
func searchKnee(r targetRun) targetRun {
	j, tries := r.job, []report.KneeAttempt{}
	good, bad := 0.0, 0.0
	j.Check = false
	var failed error
	for rate := kneeFirst; rate <= limits.MaxRate && (bad == 0 || bad > kneeNarrow*good); {
		ran := make(chan load.Outcome, 1)
		j.Rate = rate
		go load.Run(j, ran)
		o := <-ran
		j.Workload.Users++ // the next try has users of its own, so that every try has the same work
		k, p := verdict.CheckBudget(o)
		t := tryAt(o, k, p, rate, r.c.MaxStall)
		if failed = o.Err; failed != nil {
			t.Failure = failed.Error()
		}
		tries = append(tries, t)
		cluster.Tell("%8.0f/s  p99 %v  max %v  own stall %v  %s\n", rate, load.RoundDuration(t.P99), load.RoundDuration(t.Max), load.RoundDuration(t.Stall),
			t.Failure)
		if t.Failure == "" {
			good = rate
		} else {
			bad = rate
		}
		switch {
		case failed != nil || t.Wrong != "":
			rate = limits.MaxRate + 1
		case bad == 0:
			rate *= 2
		default:
			rate = (good + bad) / 2
		}
		if bad > 0 && bad < 20 { // not even that holds
			break
		}
	}
	r.found = search{tries, failed}
	return r
}

// judgeKnee returns the highest rate that held, and the verdict of a search: wrong answers count first, then a search
// that was broken off, then a generator that could not do more.
func judgeKnee(s search) (best report.KneeAttempt, v verdict.Verdict) {
	lowest := report.KneeAttempt{} // that did not hold
	for _, k := range s.Tries {
		switch {
		case k.Wrong != "":
			return best, verdict.Verdict{Code: verdict.ExitWrong, Summary: verdict.Summaries[verdict.ExitWrong],
				Reasons: []string{k.Wrong}}
		case k.Failure == "" && k.Rate > best.Rate:
			best = k
		case k.Failure != "" && (lowest.Rate == 0 || k.Rate < lowest.Rate):
			lowest = k
		}
	}
	v.Summary = fmt.Sprintf("knee: %.0f requests/s (%.0f/s done; p99 %v, longest %v)", best.Rate, best.Achieved,
		best.P99.Round(10*time.Microsecond), best.Max.Round(10*time.Microsecond))
	switch {
	case errors.Is(s.Err, cluster.ErrOwn):
		return best, verdict.Verdict{Code: verdict.ExitLagged, Summary: "NOT JUDGED: " + s.Err.Error(), Reasons: nil}
	case s.Err != nil:
		return best, verdict.Verdict{Code: verdict.ExitUsage, Summary: "NOT JUDGED: " + s.Err.Error(), Reasons: nil}
	case lowest.GeneratorLimited:
		return best, verdict.Verdict{Code: verdict.ExitLagged,
			Summary: fmt.Sprintf("NOT JUDGED: %s held, but at %.0f/s the generator lagged: the knee may be higher", v.Summary,
				lowest.Rate), Reasons: nil}
	case best.Rate == 0:
		return best, verdict.Verdict{Code: verdict.ExitBudget, Summary: "no rate keeps the budget", Reasons: nil}
	}
	return best, v
}

// tryAt reads a short run.
func tryAt(o load.Outcome, k verdict.BudgetStats, p verdict.GeneratorStats, rate float64,
	mostStall time.Duration) report.KneeAttempt {
	intended, _ := report.RunHistograms(o.Tally.Groups)
	t := report.KneeAttempt{Rate: rate, P99: load.Microseconds(intended.ValueAtPercentile(99)), Max: k.Max,
		Stall: p.LongestStall}
	if o.Seconds[workload.PhaseRun] > 0 {
		t.Achieved = float64(k.Requests) / o.Seconds[workload.PhaseRun]
	}
	if len(o.Tally.Wrong) > 0 {
		t.Wrong = o.Tally.Wrong[0].Wrong
	}
	switch {
	case len(p.Shortages) > 0:
		t.Failure, t.GeneratorLimited = p.Shortages[0], true
	case p.LongestStall > mostStall || p.MaxLag > mostStall: // whatever else was missed may be its doing
		t.Failure, t.GeneratorLimited = "the generator lagged", true
	case k.OverBudget > 0:
		t.Failure = fmt.Sprintf("%d requests beyond the budget", k.OverBudget)
	case t.Achieved < 0.95*rate:
		t.Failure = fmt.Sprintf("only %.0f/s were done", t.Achieved)
	}
	return t
}
