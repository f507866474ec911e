package report

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/workload"
)

// ViolationFile is the name of the HTML page that visualizes a history that is not linearizable.
const ViolationFile = "violation.html"

// Assess checks the responses and latencies of a run and returns its report.
func Assess(ctx context.Context, o load.Outcome, job load.Job, flags load.Flags, began time.Time) Report {
	var checked checks
	if job.Check {
		checked = checkConsistency(ctx, o, job, flags)
	}
	wrong := findWrong(o, job, checked)
	unproven := findUnproven(ctx, o.ReadBack, job, checked.histories)

	budget, generator := check.Budget(o)
	intended, _ := RunHistograms(o.Tally.Groups)

	r := Report{
		Began:       began,
		Verdict:     check.Conclude(budget, generator, wrong, unproven, flags.MaxStall),
		Budget:      budget,
		Generator:   generator,
		Seconds:     o.Seconds,
		Operations:  OperationsOf(o.Tally.Groups),
		Width:       o.Tally.Width,
		Timeline:    timelineOf(o.Tally, o.From),
		Curve:       CurveOf(o.Tally.Groups),
		Faults:      faultsOf(o),
		Stalls:      o.Stalls,
		Histories:   checked.histories,
		Counts:      checked.counts,
		ReadBack:    describeReadBack(o.ReadBack),
		Touched:     touchedOf(o.Tally.Touched),
		From:        o.From,
		Histogram:   intended.Export(),
		Replication: o.Replication,
	}
	if seconds := o.Seconds[workload.PhaseRun]; seconds > 0 {
		r.Rate = float64(budget.Requests) / seconds
	}

	return r
}

// checks is the result of the consistency checks.
type checks struct {
	histories check.HistoryResult
	counts    int      // the number of counts and list totals that were checked
	badCounts []string // one message for each count or total that was out of bounds
	badValues []string // violations of the unique constraints
}

// checkConsistency checks the histories, and meanwhile the counts and the unique values.
func checkConsistency(ctx context.Context, o load.Outcome, job load.Job, flags load.Flags) checks {
	initial := check.UserState{Known: job.Load}
	page := filepath.Join(flags.Out, ViolationFile)
	var c checks
	var histories sync.WaitGroup
	histories.Go(func() { c.histories = check.Histories(ctx, o.Samples, initial, flags.CheckTimeout, page) })
	if !job.Shared {
		c.badCounts, c.counts = check.Counts(o.Samples, o.Base)
	}
	if workload.Has(job.Workload.Mix, workload.OpRace) {
		c.badValues = check.Unique(o.Samples)
	}
	histories.Wait()

	return c
}

// findWrong describes the incorrect responses of a run.
func findWrong(o load.Outcome, job load.Job, checked checks) []string {
	var wrong []string

	// Report one incorrect response per operation kind, because further ones usually have the same cause.
	shown := map[string]bool{}
	for _, s := range o.Tally.Wrong {
		if shown[s.Op.Kind] {
			continue
		}

		shown[s.Op.Kind] = true
		at := load.RoundDuration(s.Sent - o.From)
		wrong = append(wrong, fmt.Sprintf("%s %s of %s at %v: %s", s.Phase, s.Op.Kind, s.Op.User.ID, at, s.Wrong))
	}
	if n := len(o.Tally.Wrong) - len(wrong); n > 0 {
		wrong = append(wrong, fmt.Sprintf("%d more incorrect responses are not shown", n))
	}

	if h := checked.histories; h.Illegal > 0 {
		wrong = append(wrong,
			fmt.Sprintf("the histories of %s are not linearizable; the first, of user %s, is drawn in %s",
				workload.UsersText(h.Illegal), h.First, h.Page))
	}
	wrong = append(wrong, checked.badCounts...)
	wrong = append(wrong, checked.badValues...)

	if back := o.ReadBack; back.Counted && job.Load {
		if back.Count != o.Base+back.Present {
			wrong = append(wrong, fmt.Sprintf("the final COUNT is %d; expected %d users of this run plus %d others",
				back.Count, back.Present, o.Base))
		}
		if back.ListMismatch != "" {
			wrong = append(wrong, back.ListMismatch)
		}
	}

	return wrong
}

// findUnproven describes the checks that could not be completed.
func findUnproven(ctx context.Context, back load.ReadBack, job load.Job, histories check.HistoryResult) []string {
	if ctx.Err() != nil {
		return nil // an interrupted run has no time to complete its checks, and never passes anyway
	}

	var unproven []string
	if histories.Unknown > 0 {
		unproven = append(unproven,
			fmt.Sprintf("checking the histories of %s timed out (--check-timeout)", workload.UsersText(histories.Unknown)))
	}
	if back.Attempted && back.Unreadable > 0 && !job.Partial {
		unproven = append(unproven,
			fmt.Sprintf("%s could not be read back within %v", workload.UsersText(back.Unreadable), job.Settle))
	}
	if back.Attempted && back.Unreadable == 0 && back.CountErr != nil {
		unproven = append(unproven, "the final COUNT failed: "+back.CountErr.Error())
	}

	return unproven
}

// describeReadBack summarizes the final read of all users. It omits checks that were not made, such as COUNT on a
// shared target.
func describeReadBack(back load.ReadBack) string {
	switch {
	case !back.Attempted:
		return ""
	case back.ListMismatch != "" || back.Unreadable > 0:
		return fmt.Sprintf("%s could not be read back; %s", workload.UsersText(back.Unreadable), back.ListMismatch)
	}

	text := workload.UsersText(back.Present) + " of this run"
	if back.Counted {
		text += fmt.Sprintf(", COUNT is %d", back.Count)
	}
	if back.Walked {
		text += ", each is listed once"
	}

	return text
}

// Beside runs a load.BackgroundJob for as long as some work takes. It prints the latencies, and returns their verdict.
func Beside(ctx context.Context, name string, job load.Job, work func(context.Context) error) (
	load.Outcome, check.Verdict, error) {
	job.Script = load.Meanwhile(work)
	began := time.Now()
	o, err := load.Run(ctx, job)
	if err != nil {
		return o, check.Verdict{}, fmt.Errorf("%s: %w", name, err)
	}

	flags := load.BackgroundFlags
	flags.Out = os.TempDir() // for ViolationFile
	r := Assess(ctx, o, job, flags, began)
	fmt.Printf("%-12s %.1f s; %d requests meanwhile: p99 %v, max %v, %d over %v or failed\n", name,
		o.Seconds[workload.PhaseRun], r.Budget.Requests, load.RoundDuration(RunP99(o)), load.RoundDuration(r.Budget.Max),
		r.Budget.OverBudget, r.Budget.Budget)
	return o, r.Verdict, nil
}
