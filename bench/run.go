package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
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

// runResult is a finished run.
type runResult struct {
	began   time.Time
	outcome load.Outcome
	report  report.Report
}

// Help describes the method.
func (runCommand) Help() string {
	return `With --cluster, all connections go through a proxy in bench. A partition holds the bytes and delivers them
on healing, as TCP does after packet loss. With --indexes, the run ends with "bench verify", and an index
that a node had to rebuild fails it.

With the direct transport, lists have no totals, the client retries by itself until --timeout, and the
report has the statuses that a gateway would have returned. A fault that cuts off the gateway cuts off the
client too. The report of a tandem:// target has no indexes or view changes, which bench reads from a
gateway.`
}

// Run validates all settings, loads the target, and prints and writes the reports. Unless the run passes, it returns
// the verdict as an error.
func (flags runCommand) Run(ctx context.Context) error {
	c, plan, err := planRun(flags)
	if err != nil {
		return err
	}
	if err = checkOutputDirs(c); err != nil {
		return err
	}

	// Remove any HTML page that shows an earlier run's linearizability violation, so that it is not mistaken for a
	// result of this run.
	if err = os.Remove(filepath.Join(c.Out, report.ViolationFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}

	var own rig.Cluster
	inject := fault.ShellCommands(c.FaultCommand)
	if c.Cluster {
		began := time.Now()
		own, err = rig.Start(ctx,
			cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Dir: filepath.Join(c.Out, "cluster"), Indexes: c.Indexes})
		plan.target.URL = own.URL
		if err != nil {
			return reportToCI(c, plan, runResult{began: began}, err)
		}
		defer own.End()
		inject = own.Do
		if c.Direct {
			plan.target.Direct = target.DirectURL(own.Plan)
		}
	}

	job := newJob(c, plan)
	if len(plan.faults) > 0 {
		job.Script = fault.TimelineScript(plan.faults, inject)
	}

	if c.Rate == "max" {
		return publishKnee(c, job, searchKnee(ctx, job, c.MaxStall))
	}

	result, err := measure(ctx, c, plan, job, own)
	if err == nil {
		result.report.Skipped = target.SkippedChecks(c.Without)
		if job.Target.Direct != "" {
			result.report.Skipped = append(result.report.Skipped, target.DirectSkipped)
		}
		result.report.Title = runTitle(c.Mix, plan.rate, plan.faults)
		result.report.Settings = reportedSettings(c, job)
		result.report.Indexes = load.EnabledIndexes(job.Target)
		if c.Indexes != "" && ctx.Err() == nil {
			result.report = withReplicaChecks(result.report, own.Plan, c.Settle)
		}
		err = publishRun(c, result.report)
	}

	return reportToCI(c, plan, result, err)
}

// newJob builds the load.Job for a run. The caller adds the script that injects faults.
func newJob(c runCommand, plan runPlan) load.Job {
	job := load.NewJob(c.Flags, load.NewWorkload(c.Flags, c.Mix), plan.target, plan.rate, c.Duration)
	job.Load = c.Phases != workload.PhaseRun
	job.Mixed = c.Phases != workload.PhaseLoad
	job.Check = c.Check
	job.Shared = c.Shared
	job.ConnectionLimit = plan.connectionLimit
	job.Workload.Fresh = plan.target.Unsupported.Conflict

	// A run that creates no users reuses those of earlier runs. Each written value contains an operation's number, so
	// add a random offset to those numbers to make the values differ from those of earlier runs.
	if !job.Load {
		job.Workload.Numbers = rand.Uint64() >> 28
	}

	job.Show = load.ChooseProgress(c.Quiet, map[string]int64{
		workload.PhaseLoad: int64(job.Workload.Records),
		workload.PhaseRun:  int64(plan.rate * c.Duration.Seconds()),
	})

	return job
}

// measure runs a job and checks its outcome. own is the cluster that bench started for the run, or the zero value
// without --cluster. An error means that the run produced no report.
func measure(ctx context.Context, c runCommand, plan runPlan, job load.Job, own rig.Cluster) (runResult, error) {
	began := time.Now()
	outcome, err := load.Run(ctx, job)
	if errors.Is(err, target.ErrUnreachable) || errors.Is(err, cluster.ErrOwn) {
		return runResult{began: began}, err
	}
	outcome.Shortages = own.Shortages()

	r := report.Assess(ctx, outcome, job, c.Flags, began)
	if r.Histories.Unknown > 0 && ctx.Err() != nil {
		err = dev.ErrInterrupted
	}
	if c.Cluster {
		outcome.Died = own.Died()
	}

	measured := check.MeasureRun(outcome.Tally.Groups)
	r.Assertions = check.Assertions(plan.assertions, measured, outcome.Seconds[workload.PhaseRun])
	r.Verdict = check.WithAssertions(r.Verdict, r.Assertions, !plan.noBudget)
	r.Verdict = amendVerdict(r.Verdict, c, outcome, err)

	return runResult{began: began, outcome: outcome, report: r}, nil
}

// withReplicaChecks adds the checks of "bench verify" to a report. If the cluster does not get in sync within timeout,
// as after a fault that was not undone, it lists these checks as skipped.
func withReplicaChecks(r report.Report, plan dev.Plan, timeout time.Duration) report.Report {
	if err := cluster.AwaitSync(plan.Addrs, timeout); err != nil {
		r.Skipped = append(r.Skipped, "the replicas and their indexes: "+err.Error())
		return r
	}

	compared := check.Replicas(plan.Addrs, timeout)
	r.Digests = check.ReplicaText(compared)
	if failures := check.ReplicaFailures(compared); len(failures) > 0 {
		r.Verdict = check.Verdict{Code: check.ExitWrong, Summary: check.Summaries[check.ExitWrong],
			Reasons: append(failures, r.Verdict.Reasons...)}
	}

	return r
}

// amendVerdict overrides a verdict if the run was invalid: a process crashed, the run was interrupted, its users could
// not be loaded, or a fault could not be injected. err is the error of load.Run.
func amendVerdict(v check.Verdict, c runCommand, o load.Outcome, err error) check.Verdict {
	// A create that failed may still have been applied, and its retry then gets a 409. So users existed before the run
	// only if there are more 409s than failed creates.
	creates := o.Tally.Groups[load.GroupKey{Phase: workload.PhaseLoad, Kind: workload.OpCreate}]
	conflicts := creates.Outcomes["status 409"]

	loadFailure := ""
	switch {
	case conflicts > creates.Failed && c.UsersSeed != 0:
		loadFailure = fmt.Sprintf("%s of --users-seed %d already existed; use another seed, or --phases run",
			workload.UsersText(conflicts), c.UsersSeed)
	case o.Missing > 0:
		loadFailure = fmt.Sprintf("%s of the load phase could not be created within %v",
			workload.UsersText(o.Missing), c.Settle)
	}

	starved := len(o.Tally.LocalFailures)+len(o.Shortages) > 0 || o.Suspended > 0
	switch {
	case o.Died != nil:
		v.Code, v.Summary = check.ExitWrong, "FAIL: a process of the cluster exited unexpectedly"
		v.Reasons = append(v.Reasons, o.Died.Error())
	case errors.Is(err, dev.ErrInterrupted) && v.Code != check.ExitWrong:
		v.Code, v.Summary = check.ExitUsage, "NOT JUDGED: the run ended early"
	case loadFailure != "" && v.Code == check.ExitLagged && starved:
		v.Reasons = append(v.Reasons, loadFailure)
	case loadFailure != "":
		v.Code, v.Summary = check.ExitUsage, "NOT JUDGED: "+loadFailure
	case err != nil && v.Code != check.ExitWrong:
		v.Code, v.Summary = check.ExitUsage, "NOT JUDGED: "+err.Error()
	}

	return v
}

// publishRun prints a report and writes its files.
func publishRun(c runCommand, r report.Report) error {
	text := report.Text(r)
	if c.Compare == "" {
		return report.Publish(r, c.Out, text, nil)
	}

	ratios, err := report.CompareWith(r, c.Compare)
	return report.Publish(r, c.Out, text+ratios, err)
}

// runTitle describes a run in one line.
func runTitle(mix string, rate float64, faults []cluster.Step) string {
	title := fmt.Sprintf("%s at %.0f operations/s", workload.Mixes[mix].Description, rate)
	if len(faults) > 0 {
		title += fmt.Sprintf(" with %d faults", len(faults))
	}

	return title
}

// reportToCI writes the outputs that --github and --junit request. runErr is the run's error or failed verdict, and is
// normally returned unchanged. If the JUnit file cannot be written, the write error is returned instead, unless the run
// found incorrect responses.
func reportToCI(c runCommand, plan runPlan, result runResult, runErr error) error {
	// A run that has a verdict was not aborted: runErr then only repeats the verdict.
	aborted := runErr
	if result.report.Verdict.Summary != "" {
		aborted = nil
	}

	if c.GitHub {
		v := result.report.Verdict
		if aborted != nil {
			v = check.Verdict{Code: check.ExitUsage, Summary: aborted.Error()}
		}
		fmt.Println(report.GitHubAnnotation(v))
	}
	if c.JUnit == "" {
		return runErr
	}

	cases := report.JUnitCases(result.report, !plan.noBudget, aborted)
	text, err := report.JUnitXML(plan.target.URL, cases, result.began, time.Since(result.began))
	if err == nil {
		err = os.WriteFile(c.JUnit, text, 0o644)
	}
	if err != nil && (runErr == nil || result.report.Verdict.Code != check.ExitWrong) {
		return fmt.Errorf("--junit: %w", err)
	}

	return runErr
}
