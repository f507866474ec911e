package overload

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
)

// The kinds of load in an overload run.
const (
	stepCold   = "cold" // like stepClosed, but on a cluster that has just started
	stepWarmUp = "warm-up"
	stepClosed = "closed" // each connection sends its next request as soon as it has a response
	stepOpen   = "open"   // requests are sent at a fixed rate, regardless of responses
)

const (
	maxRecovery    = time.Second // the time allowed from the end of the overload until full service
	fullServiceFor = time.Second // full service means no rejected, failed or late request for this long
	minOffered     = 0.9         // share of the planned requests that must be sent for a conclusive result
	saturated      = 0.9         // a generator that is busy for more than this share of the time is saturated
	negligible     = 0.01        // a share of the requests that is small enough to ignore
)

// Report is the result of an overload run, as in overload.json. Durations are in nanoseconds.
type Report struct {
	Began     time.Time         `json:"began"`
	Target    string            `json:"target,omitempty"` // empty for bench's own cluster
	Indexes   string            `json:"indexes"`          // the cluster's indexes; see load.EnabledIndexes
	Duration  time.Duration     `json:"duration"`         // the duration of each step
	Budget    time.Duration     `json:"budget"`
	Steps     []overloadStep    `json:"steps"`
	Memory    map[string]uint64 `json:"peakMemory,omitempty"` // peak resident bytes, by process name
	MaxMemory uint64            `json:"maxMemory"`
	Wrong     []string          `json:"wrong,omitempty"` // failed correctness checks
	Notes     []string          `json:"notes,omitempty"` // caveats for interpreting the figures
	Checks    []overloadCheck   `json:"checks"`
	Verdict   check.Verdict     `json:"verdict"`
}

// overloadStep is one phase of a run: the load that was applied, and its results.
type overloadStep struct {
	Name        string  `json:"name"`
	Kind        string  `json:"kind"`
	Connections int     `json:"connections"`
	Rate        float64 `json:"rate,omitempty"`     // planned requests per second; open loop only
	TailRate    float64 `json:"tailRate,omitempty"` // requests per second of the normal load after the overload

	httpload.Counts
	Connected       int               `json:"connected"`
	Goodput         float64           `json:"goodput"`         // successful requests per second
	Offered         float64           `json:"offered"`         // requests sent per second
	RejectedPercent float64           `json:"rejectedPercent"` // percentage of the requests sent
	Latency         report.Latency    `json:"latency"`         // latency of the successful requests
	Failure         string            `json:"firstFailure,omitempty"`
	Replication     *load.Replication `json:"replication,omitempty"`
	GeneratorCPU    float64           `json:"generatorCPU"`  // share of one CPU that the load generator used
	Busy            float64           `json:"generatorBusy"` // share of the time in which the generator was not waiting
	Bottleneck      string            `json:"generatorBottleneck,omitempty"`

	Recovery *time.Duration    `json:"recovery,omitempty"` // time from overload end to full service; nil if never
	Timeline []httpload.Counts `json:"timeline,omitempty"` // outcomes per 50 ms; open loop only
}

// overloadCheck is a performance goal and the run's result for it.
type overloadCheck struct {
	Target string `json:"target"`
	Found  string `json:"found"`
	Code   int    `json:"code"` // bench's exit code for this result
}

// Outcome is the check's result in a word.
func (c overloadCheck) Outcome() string {
	switch c.Code {
	case check.ExitPass:
		return "ok"
	case check.ExitLagged:
		return "not judged"
	}

	return "FAILED"
}

// measuredStep returns step s with the counts and rates from its load result filled in.
func measuredStep(s overloadStep, load httpload.Load, r httpload.Result) overloadStep {
	s.Counts = r.Counts
	s.Connected = r.Connected
	s.Goodput = float64(r.Good) / load.Duration.Seconds()
	s.Offered = float64(r.Sent()) / load.Duration.Seconds()
	s.RejectedPercent = 100 * float64(r.Rejected) / float64(max(1, r.Sent()))
	s.Failure = r.Failure
	s.GeneratorCPU, s.Busy = r.CPU, r.Busy

	return s
}

// bottleneckOf explains how the load generator, rather than the cluster, limited the result of a step, or returns "" if
// it did not.
func bottleneckOf(s overloadStep) string {
	if s.Kind != stepOpen {
		// If the server rejects requests, it is overloaded, so the generator was not the limit however busy it was.
		if s.Busy > saturated && s.RejectedPercent < 100*negligible {
			return fmt.Sprintf("the generator was busy %.0f %% of the time", 100*s.Busy)
		}
		return ""
	}

	if s.Offered < minOffered*s.Rate {
		return fmt.Sprintf("the generator sent only %.0f of %.0f requests/s: %d found no free connection, and %d were "+
			"skipped because it was behind", s.Offered, s.Rate, s.Blocked, s.Skipped)
	}
	if float64(s.Delayed) > negligible*float64(s.Good) {
		return fmt.Sprintf("the generator's own lag may have made %d of %d admitted requests late", s.Delayed, s.Good)
	}

	return ""
}

// recoveryOf returns the time from the end of an overload until full service resumed, or nil if it did not. tail holds
// the counts for each time slot after the overload.
func recoveryOf(tail []httpload.Counts) *time.Duration {
	start, good := 0, uint64(0)

	for i, slot := range tail {
		good += slot.Good
		if slot.Rejected+slot.Failed+slot.Late+slot.Blocked > 0 {
			start, good = i+1, 0
		}

		if good > 0 && time.Duration(i+1-start)*httpload.SlotWidth >= fullServiceFor {
			return new(time.Duration(start) * httpload.SlotWidth)
		}
	}

	return nil
}

// stepsOfKind returns the steps of one kind, in order.
func stepsOfKind(r Report, kind string) []overloadStep {
	return slices.DeleteFunc(slices.Clone(r.Steps), func(s overloadStep) bool { return s.Kind != kind })
}

// kneeOf returns the peak goodput (successful requests per second) over the steps with different numbers of
// connections.
func kneeOf(r Report) float64 {
	knee := 0.0
	for _, s := range r.Steps {
		if s.Kind == stepClosed {
			knee = max(knee, s.Goodput)
		}
	}

	return knee
}

// minGoodputShare returns the goodput required at a number of connections, as a share of the goodput at the lowest
// number of connections (the baseline). There is no requirement above 8,000 connections.
func minGoodputShare(connections int) float64 {
	switch {
	case connections <= 4000:
		return 0.7
	case connections <= 8000:
		return 0.6
	}

	return 0
}

// checkTargets compares a run with the performance goals.
func checkTargets(r Report) []overloadCheck {
	var checks []overloadCheck

	if curve := stepsOfKind(r, stepClosed); len(curve) > 0 {
		for _, s := range slices.Concat(curve[1:], stepsOfKind(r, stepCold)) {
			if minGoodputShare(s.Connections) > 0 {
				checks = append(checks, checkGoodput(s, curve[0]))
			}
		}
	}
	for _, s := range stepsOfKind(r, stepOpen) {
		checks = append(checks, checkAdmitted(s, r.Budget), checkRecovery(s))
	}

	checks = append(checks, checkViewChanges(r.Steps)...)
	if len(r.Memory) > 0 {
		checks = append(checks, checkPeakMemory(r.Memory, r.MaxMemory))
	}

	return checks
}

// checkGoodput compares the goodput of a closed-loop step with the baseline. A saturated load generator makes goodput
// look too low. So a failure is inconclusive if the generator was saturated during the step, and a pass is inconclusive
// if it was saturated during the baseline.
func checkGoodput(s, baseline overloadStep) overloadCheck {
	want, share := minGoodputShare(s.Connections), s.Goodput/max(1, baseline.Goodput)
	c := overloadCheck{
		Target: fmt.Sprintf("goodput with %s: at least %.1f of the baseline", s.Name, want),
		Found:  fmt.Sprintf("%.2f", share),
	}

	switch {
	case baseline.Good == 0:
		c.Code, c.Found = check.ExitAssert, "no request succeeded in the baseline step (the lowest --connections), "+
			"so there is nothing to compare with"
	case share < want && s.Bottleneck != "":
		c.Code, c.Found = check.ExitLagged, c.Found+", but "+s.Bottleneck
	case share < want:
		c.Code = check.ExitAssert
	case baseline.Bottleneck != "":
		c.Code, c.Found = check.ExitLagged, c.Found+", but in the baseline "+baseline.Bottleneck
	}

	return c
}

// checkAdmitted checks the latency of the requests accepted during the open-loop step. Exceeding the budget fails the
// check even if less than the intended load was sent.
func checkAdmitted(s overloadStep, budget time.Duration) overloadCheck {
	c := overloadCheck{
		Target: fmt.Sprintf("open loop: admitted requests within %v", budget),
		Found: fmt.Sprintf("%d of %d late, %d failed; max %v; %.0f %% rejected", s.Late, s.Good, s.Failed,
			s.Latency.Max.Round(time.Millisecond), s.RejectedPercent),
	}
	if s.Delayed > 0 {
		c.Found += fmt.Sprintf("; %d more were late, possibly because of the generator's own lag", s.Delayed)
	}

	switch {
	case s.Late+s.Failed > 0 || s.Good == 0 && s.Rejected > 0:
		c.Code = check.ExitBudget
	case s.Bottleneck != "":
		c.Code, c.Found = check.ExitLagged, c.Found+"; but "+s.Bottleneck
	}

	return c
}

// checkRecovery checks the time from the end of the open loop to full service.
func checkRecovery(s overloadStep) overloadCheck {
	c := overloadCheck{Target: fmt.Sprintf("full service within %v after the overload", maxRecovery),
		Code: check.ExitAssert}
	if s.Recovery == nil {
		c.Found = fmt.Sprintf("no recovery within %v under a load of %.0f requests/s",
			recoveryTail-fullServiceFor, s.TailRate)
		return c
	}

	c.Found = fmt.Sprintf("after %v, at %.0f requests/s", *s.Recovery, s.TailRate)
	if *s.Recovery <= maxRecovery {
		c.Code = check.ExitPass
	}

	return c
}

// checkViewChanges checks the number of view changes. It returns no check if the gateway never reported its views.
func checkViewChanges(steps []overloadStep) []overloadCheck {
	changes, unknown := uint64(0), 0
	for _, s := range steps {
		if s.Replication == nil {
			unknown++
			continue
		}
		changes += s.Replication.ViewChanges
	}

	c := overloadCheck{Target: "no view changes", Found: fmt.Sprint(changes)}
	switch {
	case unknown == len(steps):
		return nil
	case changes > 0:
		c.Code = check.ExitAssert
	case unknown > 0:
		c.Code, c.Found = check.ExitLagged, fmt.Sprintf("/status could not be read for %d steps", unknown)
	}

	return []overloadCheck{c}
}

// checkPeakMemory checks the peak memory of each process.
func checkPeakMemory(peaks map[string]uint64, limit uint64) overloadCheck {
	c := overloadCheck{Target: fmt.Sprintf("peak memory of each process: at most %d MiB", limit>>20)}

	for i, name := range slices.Sorted(maps.Keys(peaks)) {
		if i > 0 {
			c.Found += ", "
		}
		c.Found += fmt.Sprintf("%s %d", name, peaks[name]>>20)
		if peaks[name] > limit {
			c.Code = check.ExitAssert
		}
	}

	return c
}

// overloadVerdict returns the verdict of a run; err is the error that ended it early, if any. Each check already
// accounts for the generator's limits, so a failed check takes precedence over an inconclusive one.
func overloadVerdict(r Report, err error) check.Verdict {
	switch {
	case len(r.Wrong) > 0:
		return check.Verdict{Code: check.ExitWrong, Summary: "FAIL: a correctness check failed", Reasons: r.Wrong}
	case errors.Is(err, cluster.ErrOwn):
		return check.Verdict{Code: check.ExitLagged, Summary: "NOT JUDGED: " + err.Error()}
	case err != nil:
		return check.Verdict{Code: check.ExitUsage, Summary: "NOT JUDGED: " + err.Error()}
	}

	for _, v := range []check.Verdict{
		{Code: check.ExitBudget, Summary: check.Summaries[check.ExitBudget]},
		{Code: check.ExitAssert, Summary: "FAIL: a performance target was missed"},
		{Code: check.ExitLagged, Summary: "NOT JUDGED: some performance targets could not be checked"},
	} {
		if !slices.ContainsFunc(r.Checks, func(c overloadCheck) bool { return c.Code == v.Code }) {
			continue
		}

		for _, c := range r.Checks {
			if c.Code != check.ExitPass {
				v.Reasons = append(v.Reasons, c.Target+": "+c.Found)
			}
		}
		return v
	}

	return check.Verdict{Summary: check.Summaries[check.ExitPass]}
}
