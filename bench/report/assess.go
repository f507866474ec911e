package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tandem/bench/consistency"
	"tandem/bench/load"
	"tandem/bench/shutdown"
	"tandem/bench/verdict"
)

// ViolationFile is the file that shows the first history that is not linearizable.
const ViolationFile = "violation.html"

// assessment is what the stages of judging a run know so far.
type assessment struct {
	ran       load.Outcome
	job       load.Job
	flags     load.Flags
	began     time.Time
	histories consistency.Result
	counts    int      // how many were checked
	badCounts []string // what is wrong with them
	wrong     []string
	unproven  []string // what could not be judged
	report    Report
}

// assessStages judge a run. The list never changes.
var assessStages = []func(assessment) assessment{checkAnswers, findWrong, makeReport}

// Assess checks the responses of a run and returns its report.
func Assess(ran load.Outcome, j load.Job, flags load.Flags, began time.Time) Report {
	a := assessment{ran: ran, job: j, flags: flags, began: began}
	for _, stage := range assessStages {
		a = stage(a)
	}
	return a.report
}

// checkAnswers checks the histories and, beside that, the counts.
func checkAnswers(a assessment) assessment {
	j, f := a.job, a.flags
	if !j.Check {
		return a
	}
	done, initial := make(chan consistency.Result, 1), consistency.State{Known: j.Load}
	go func() {
		done <- consistency.CheckHistories(a.ran.Samples, initial, f.CheckTimeout,
			filepath.Join(f.Out, ViolationFile), j.Early)
	}()
	if !j.Shared {
		a.badCounts, a.counts = consistency.CheckCounts(a.ran.Samples, a.ran.Base)
	}
	a.histories = <-done
	return a
}

// findWrong lists what a run shows to be wrong, and what could not be judged.
func findWrong(a assessment) assessment {
	o, j, h := a.ran, a.job, a.histories
	wrong, unproven := []string(nil), []string(nil)
	shown := map[string]bool{} // one of each kind: what is wrong with many of them is mostly one thing
	for _, s := range o.Tally.Wrong {
		if !shown[s.Op.Kind] {
			shown[s.Op.Kind] = true
			wrong = append(wrong, fmt.Sprintf("%s %s of %s at %v: %s", s.Phase, s.Op.Kind, s.Op.User.ID,
				load.RoundDuration(s.Sent-o.From), s.Wrong))
		}
	}
	if n := len(o.Tally.Wrong) - len(wrong); n > 0 {
		wrong = append(wrong, fmt.Sprintf("%d more answers that cannot be", n))
	}
	if h.Illegal > 0 {
		wrong = append(wrong,
			fmt.Sprintf("the histories of %d users are not linearizable; the first is %s, drawn in %s", h.Illegal,
				h.First, h.Page))
	}
	wrong = append(wrong, a.badCounts...)
	if h.Unknown > 0 {
		unproven = append(unproven,
			fmt.Sprintf("the histories of %d users could not be decided in time (--check-timeout)", h.Unknown))
	}
	b := o.ReadBack
	if b.Attempted && b.Unreadable > 0 && !j.Partial {
		unproven = append(unproven, fmt.Sprintf("%d users could not be read back within %v", b.Unreadable, j.Settle))
	}
	if b.Attempted && b.Unreadable == 0 && b.CountErr != nil {
		unproven = append(unproven, "in the end COUNT was not answered: "+b.CountErr.Error())
	}
	if b.Counted && j.Load {
		if b.Count != o.Base+b.Present {
			wrong = append(wrong, fmt.Sprintf("in the end COUNT says %d; %d users of this run are there and %d others",
				b.Count, b.Present, o.Base))
		}
		if b.ListMismatch != "" {
			wrong = append(wrong, b.ListMismatch)
		}
	}
	if shutdown.Requested(j.Early) {
		unproven = nil // there was no time for it, and nothing passes
	}
	a.wrong, a.unproven = wrong, unproven
	return a
}

// WriteJSON writes a report for other programs and returns its verdict.
func WriteJSON(r Report, path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = os.WriteFile(path, append(text, '\n'), 0o644)
	}
	if err == nil && r.Verdict.Code != verdict.ExitPass {
		return r.Verdict
	}
	return err
}
