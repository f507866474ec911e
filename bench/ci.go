package main

import (
	"fmt"
	"os"
	"time"

	"tandem/bench/report"
	"tandem/bench/verdict"
)

// tellCI writes what came of a run for a CI system, as far as that was asked for, and returns the error that the run
// ends with.
func tellCI(r targetRun) error {
	failed := r.err
	if r.report.Verdict.Summary != "" { // there is a report; its verdict is no failure to make one
		failed = nil
	}
	if r.c.GitHub {
		v := r.report.Verdict
		if failed != nil {
			v = verdict.Verdict{Code: verdict.ExitUsage, Summary: failed.Error()}
		}
		fmt.Println(report.GitHubAnnotation(v))
	}
	if r.c.JUnit == "" {
		return r.err
	}
	text, err := report.JUnitXML(r.plan.Target.URL, report.JUnitCases(r.report, !r.plan.Unbound, failed), r.began,
		time.Since(r.began))
	if err == nil {
		err = os.WriteFile(r.c.JUnit, text, 0o644)
	}
	if err != nil && (r.err == nil || r.report.Verdict.Code != verdict.ExitWrong) {
		return fmt.Errorf("--junit: %w", err)
	}
	return r.err
}
