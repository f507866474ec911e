package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/verdict"
	"tandem/bench/workload"
	"tandem/shard"
)

// runCommand loads a cluster and judges it.
type runCommand struct {
	load.Flags
	target.AccessFlags
	target.DialectFlags
	Target       string            `help:"URL of the gateway, or of another service with the same REST calls (default: that of TANDEM_GATEWAY, or ${localTarget})."`
	Rate         string            `help:"Operations a second, or max: search the highest that keeps the budget." default:"1000"`
	Duration     time.Duration     `help:"How long the mix runs; of each try with --rate max." default:"60s"`
	Mix          string            `help:"crud, or one of YCSB's core workloads a, b, c, d, e, f." enum:"crud,a,b,c,d,e,f" default:"crud"`
	Phases       string            `help:"Which phases: load, run, or both. Without load give the users' seed and number of the run that has loaded." default:"load,run"`
	Check        bool              `help:"Keep every history, judge it and read all users back." default:"true" negatable:""`
	Shared       bool              `help:"Others write at the same time: counts and lists are not judged."`
	Fault        string            `help:"${faultHelp}" placeholder:"'kill db-1 at 10s; …'"`
	FaultCommand map[string]string `name:"fault-command" help:"Shell command that does a kind of fault, such as kill='docker-compose kill {node}'." mapsep:"none"`
	FaultNodes   []string          `name:"fault-nodes" help:"Nodes that random faults choose from, when commands do them (default: db-0,db-1,db-2)."`
	Cluster      bool              `help:"Start a cluster of its own, and take it away at the end."`
	Nodes        int               `help:"Nodes of the own cluster (default: 3)."`
	Bin          string            `help:"Folder of the binaries node and gateway (default: that of bench)." type:"path"`
	Compare      string            `help:"Print the ratios to an earlier run's report.json." type:"existingfile"`
	Assert       []string          `help:"${assertHelp}" sep:"none" placeholder:"'p99<20ms'"`
	JUnit        string            `name:"junit" help:"Write what was judged to this file, too, as JUnit's XML." type:"path"`
	GitHub       bool              `name:"github" help:"Print the verdict as an annotation for GitHub's workflows, too."`
}

// checkRun returns the rate, 0 for a search, or what is wrong with the settings.
func checkRun(c runCommand) (rate float64, err error) {
	search := c.Rate == "max"
	if !search {
		rate, err = strconv.ParseFloat(c.Rate, 64)
	}
	refuse := func(format string, a ...any) (float64, error) {
		return 0, fmt.Errorf("%w: "+format, append([]any{limits.ErrSettings}, a...)...)
	}
	switch {
	case err != nil || !search && !(rate > 0 && rate <= limits.MaxRate):
		return refuse("--rate: expected a number up to %.0f or max, found %q", limits.MaxRate, c.Rate)
	case !slices.Contains([]string{workload.PhaseLoad, workload.PhaseRun,
		workload.PhaseLoad + "," + workload.PhaseRun}, c.Phases):
		return refuse("--phases: expected load, run or load,run, found %q", c.Phases)
	case c.Duration <= 0 || c.Duration > limits.MaxRunTime:
		return refuse("--duration: expected a time of more than 0 and at most %v, found %v", limits.MaxRunTime, c.Duration)
	case !search && rate*c.Duration.Seconds() < 1:
		return refuse("--rate %s for %v is less than one operation", c.Rate, c.Duration)
	case c.Phases == workload.PhaseRun && c.UsersSeed == 0:
		return refuse("--phases run needs the --users-seed (and --records) of the run that has loaded; its report names them")
	case search && (len(c.Assert) > 0 || c.JUnit != "" || c.GitHub):
		return refuse("--rate max goes with none of --assert, --junit and --github: its verdict is the rate")
	case search && (c.Fault != "" || c.Compare != "" || c.Phases == workload.PhaseLoad):
		return refuse("--rate max goes with neither --fault nor --compare, and needs the run phase")
	}
	if c.Compare != "" {
		_, err = report.Read(c.Compare)
	}
	return rate, err
}

// runPlan is what the settings of a run come to: a rate of 0 is a search for it; Fewer says why there are fewer
// connections than usual.
type runPlan struct {
	Target target.Service
	Rate   float64
	Steps  []cluster.Step
	Fewer  string
	// what must hold beside the budget, or with Unbound in its place
	Assertions []verdict.Assertion
	Unbound    bool
}

// checkCommands tells which step of a timeline nobody could do.
func checkCommands(c runCommand, steps []cluster.Step) error {
	for _, s := range steps {
		if !c.Cluster && c.FaultCommand[s.Kind] == "" {
			return fmt.Errorf("%w: %s needs --cluster or --fault-command %s='…{node}…'", limits.ErrSettings, s.Text(), s.Kind)
		}
	}
	return nil
}

// Run makes the run, prints what came of it, writes the reports, and returns its verdict. What is wrong with the
// settings is told before anything is done.
func (asked runCommand) Run(e shutdown.Notice) error {
	c, names, own := asked, asked.FaultNodes, 0
	switch {
	case c.Cluster:
		c.Nodes = cmp.Or(c.Nodes, load.DefaultLayout.Nodes)
		own, names = min(c.Nodes, shard.MaxShards), cluster.NodeNames(min(c.Nodes, shard.MaxShards))
	case len(names) == 0:
		names = cluster.NodeNames(load.DefaultLayout.Nodes)
	}
	p, wrong := runPlan{}, [6]error{}
	if p.Assertions, wrong[5] = verdict.ParseAssertions(c.Assert); c.Budget == 0 && len(c.Assert) > 0 {
		p.Unbound, c.Budget = true, c.Timeout
	}
	p.Rate, wrong[0] = checkRun(c)
	p.Target, wrong[1] = target.NewService("--target", cmp.Or(c.Target, target.DefaultURL()), c.AccessFlags,
		c.DialectFlags)
	p.Steps, wrong[2] = fault.ParseTimeline(c.Fault, c.Seed, names, c.Duration)
	files, unknown := limits.MaxOpenFiles()
	c.Connections, p.Fewer, wrong[3] = limits.Connections(c.Connections, limits.FilesNeeded(own), files)
	if c.Cluster {
		wrong[4] = limits.CheckClusterSize("--nodes", c.Nodes, load.DefaultLayout.Shards)
	}
	need := limits.MemoryNeeded(p.Rate*c.Duration.Seconds(), c.Records, c.Check && p.Rate > 0)
	err := cmp.Or(checkTogether(c), wrong[0], load.CheckFlags(c.Flags), wrong[1], wrong[2], checkCommands(c, p.Steps),
		wrong[4], wrong[5], unknown, wrong[3], limits.CheckMemory(need, limits.AvailableMemory()))
	if err == nil {
		junit := filepath.Dir(cmp.Or(c.JUnit, filepath.Join(c.Out, "none")))
		err = cmp.Or(limits.CheckWritableDir("--out", c.Out),
			limits.CheckWritableDir("--probe", cmp.Or(c.Probe, c.Out)), limits.CheckWritableDir("--junit", junit))
	}
	if err != nil {
		return err
	}
	// of an earlier run
	if err = os.Remove(filepath.Join(c.Out, report.ViolationFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, r := cluster.Own{End: func() {}}, targetRun{c: c, plan: p, early: e.Early, do: fault.ShellCommands(c.FaultCommand)}
	if c.Cluster {
		folder := filepath.Join(c.Out, "cluster")
		l = cluster.OpenOwn(cluster.OwnSettings{Nodes: c.Nodes, Shards: load.DefaultLayout.Shards, Bin: c.Bin, Dir: folder,
			Early: e.Early, Running: e.Clusters})
		r.plan.Target.URL, r.do, r.lacked = "http://"+l.Plan.HTTP, cluster.PerformBy(l.Orders), l.Short
	}
	defer l.End()
	r.err = l.Err
	stages := runStages
	if c.Rate == "max" {
		stages = searchStages
	}
	for _, stage := range stages {
		if r.err == nil {
			r = stage(r)
		}
	}
	return tellCI(r)
}

// targetRun is a run against a target that is there.
type targetRun struct {
	c      runCommand
	plan   runPlan
	early  <-chan struct{}
	do     cluster.Perform // does the faults
	lacked <-chan error    // what the proxies of an own cluster lacked
	job    load.Job
	began  time.Time
	ran    load.Outcome
	found  search
	report report.Report
	err    error // ends the run; in the end its verdict
}

// runStages make a run and judge it, searchStages look for the highest rate instead. The lists never change.
var (
	runStages    = []func(targetRun) targetRun{planJob, loadTarget, judgeRun, publishRun}
	searchStages = []func(targetRun) targetRun{planJob, searchKnee, printKnee}
)

// planJob makes the job of a run.
func planJob(r targetRun) targetRun {
	c, p := r.c, r.plan
	j := load.NewJob(c.Flags, load.NewWorkload(c.Flags, c.Mix), p.Target, p.Rate, c.Duration)
	j.Load, j.Mixed = c.Phases != workload.PhaseRun, c.Phases != workload.PhaseLoad
	j.Check, j.Shared, j.Workload.Fresh = c.Check, c.Shared, p.Target.Unsupported.Conflict
	if j.Early, j.ConnectionLimit = r.early, p.Fewer; !j.Load {
		j.Workload.Numbers = rand.Uint64() >> 28
	}
	j.Show = load.ChooseProgress(c.Quiet, map[string]int64{workload.PhaseLoad: int64(j.Workload.Records),
		workload.PhaseRun: int64(p.Rate * c.Duration.Seconds())})
	if len(p.Steps) > 0 {
		j.Script = fault.TimelineScript(p.Steps, r.do)
	}
	r.job = j
	return r
}

// loadTarget makes the run.
func loadTarget(r targetRun) targetRun {
	ran := make(chan load.Outcome, 1)
	r.began = time.Now()
	go load.Run(r.job, ran)
	r.ran = <-ran
	if errors.Is(r.ran.Err, target.ErrUnreachable) || errors.Is(r.ran.Err, cluster.ErrOwn) {
		r.err = r.ran.Err
	}
	for r.err == nil && len(r.lacked) > 0 {
		r.ran.Shortages = append(r.ran.Shortages, (<-r.lacked).Error())
	}
	return r
}

// judgeRun judges the answers.
func judgeRun(r targetRun) targetRun {
	r.report = report.Assess(r.ran, r.job, r.c.Flags, r.began)
	if r.report.Histories.Unknown > 0 && shutdown.Requested(r.early) {
		r.ran.Err = cluster.ErrInterrupted
	}
	if r.c.Cluster {
		r.ran.Died = r.do(cluster.Step{Kind: cluster.FaultLook})
	}
	r.report.Assertions = verdict.CheckAssertions(r.plan.Assertions, verdict.MeasureRun(r.ran.Tally.Groups),
		r.ran.Seconds[workload.PhaseRun])
	v := verdict.WithAssertions(r.report.Verdict, r.report.Assertions, !r.plan.Unbound)
	r.report.Verdict = amend(v, r.c, r.ran)
	return r
}

// publishRun prints what came of the run and writes the reports.
func publishRun(r targetRun) targetRun {
	r.report.Skipped = target.SkippedChecks(r.c.Without)
	r.report.Title = titleOf(r.c.Mix, r.plan.Rate, r.plan.Steps)
	r.report.Settings = settingsOf(r.c, r.plan.Target.URL, r.job.Workload)
	text, failed := report.Text(r.report), error(nil)
	if r.c.Compare != "" {
		compared, err := report.CompareWith(r.report, r.c.Compare)
		text, failed = text+compared, err
	}
	r.err = report.Publish(r.report, r.c.Out, text, failed)
	return r
}

// amend returns the verdict of a run with what spoilt it.
func amend(v verdict.Verdict, c runCommand, o load.Outcome) verdict.Verdict {
	early := errors.Is(o.Err, cluster.ErrInterrupted)
	failure, short := loadFailure(c, o), len(o.Tally.LocalFailures)+len(o.Shortages) > 0 || o.Suspended > 0
	switch {
	case o.Died != nil:
		return verdict.Verdict{Code: verdict.ExitWrong, Summary: "FAIL: a process of the cluster died by itself", Reasons: append(v.Reasons, o.Died.Error())}
	case early && v.Code != verdict.ExitWrong:
		return verdict.Verdict{Code: verdict.ExitUsage, Summary: "NOT JUDGED: it was ended early", Reasons: v.Reasons}
	case failure != "" && v.Code == verdict.ExitLagged && short:
		return verdict.Verdict{Code: v.Code, Summary: v.Summary, Reasons: append(v.Reasons, failure)}
	case failure != "":
		return verdict.Verdict{Code: verdict.ExitUsage, Summary: "NOT JUDGED: " + failure, Reasons: v.Reasons}
	case v.Code == verdict.ExitWrong || o.Err == nil:
		return v
	}
	return verdict.Verdict{Code: verdict.ExitUsage, Summary: "NOT JUDGED: " + o.Err.Error(), Reasons: v.Reasons}
}

// loadFailure says why the users of a load are not what the run was to begin with, "" if they are.
func loadFailure(c runCommand, o load.Outcome) string {
	load := o.Tally.Groups[load.GroupKey{Phase: workload.PhaseLoad, Kind: workload.OpCreate}]
	there := load.Outcomes["status 409"] // each create that failed may be one: it was done, and found at the next try
	switch {
	case there > load.Failed && c.UsersSeed != 0:
		return fmt.Sprintf("%d users of --users-seed %d were there before; give another one, or --phases run", there,
			c.UsersSeed)
	case o.Missing > 0:
		return fmt.Sprintf("%d users of the load could not be created within %v", o.Missing, c.Settle)
	}
	return ""
}

// printKnee prints and writes what a search has found.
func printKnee(r targetRun) targetRun {
	s := r.found
	if errors.Is(s.Err, target.ErrUnreachable) || errors.Is(s.Err, cluster.ErrOwn) && len(s.Tries) <= 1 {
		r.err = s.Err
		return r
	}
	made := report.Report{Title: "highest rate within the budget, mix " + r.c.Mix, Began: time.Now(),
		Settings: settingsOf(r.c, r.job.Target.URL, r.job.Workload), Knee: s.Tries}
	_, made.Verdict = judgeKnee(s)
	r.err = report.WriteJSON(made, filepath.Join(r.c.Out, "knee.json"))
	fmt.Println(made.Verdict.Summary)
	return r
}

// titleOf names a run.
func titleOf(mixName string, rate float64, steps []cluster.Step) string {
	title := fmt.Sprintf("%s at %.0f operations/s", workload.Mixes[mixName].Description, rate)
	if len(steps) > 0 {
		title += fmt.Sprintf(" with %d faults", len(steps))
	}
	return title
}

// settingsOf are the settings that a run can be repeated with.
func settingsOf(c runCommand, target string, w workload.Workload) map[string]string {
	all := map[string]string{"target": target, "rate": c.Rate, "duration": c.Duration.String(), "mix": c.Mix,
		"records": strconv.FormatUint(w.Records, 10),
		"keys":    w.Keys, "size": strconv.Itoa(w.Size), "seed": strconv.FormatUint(w.Seed, 10),
		"users-seed":  strconv.FormatUint(w.Users, 10),
		"connections": strconv.Itoa(c.Connections), "keep-alive": strconv.FormatBool(c.KeepAlive),
		"timeout": c.Timeout.String(), "budget": c.Budget.String(), "fault": c.Fault, "phases": c.Phases,
		"assert": strings.Join(c.Assert, "; "),
		"check":  strconv.FormatBool(c.Check), "shared": strconv.FormatBool(c.Shared),
		"most-stall": c.MaxStall.String(), "probe": c.Probe, "most-sync": c.MaxSync.String(),
		"settle": c.Settle.String(), "check-timeout": c.CheckTimeout.String(), "cluster": strconv.FormatBool(c.Cluster),
		"fields": c.Fields, "without": strings.Join(c.Without, ",")} // headers and token may be secrets
	if c.Cluster {
		all["nodes"] = strconv.Itoa(c.Nodes)
	}
	for _, kind := range slices.Collect(maps.Keys(c.FaultCommand)) {
		all["fault-command "+kind] = c.FaultCommand[kind]
	}
	return all
}

// checkTogether tells which flags of a run do not go together.
func checkTogether(c runCommand) error {
	for _, pair := range []struct {
		both bool
		what string
	}{
		{c.Cluster && c.Target != "", "--cluster and --target: the run is against one of the two"},
		{c.Cluster && (len(c.Header)+len(c.Without) > 0 || c.Token+c.CA+c.Fields != ""),
			"--cluster and --header, --token, --ca, --fields or --without: the own cluster needs none of them"},
		{c.Cluster && len(c.FaultCommand) > 0,
			"--cluster and --fault-command: bench itself does the faults of its own cluster"},
		{c.Cluster && len(c.FaultNodes) > 0, "--cluster and --fault-nodes: the nodes of the own cluster are known"},
		{c.Cluster && c.Phases == workload.PhaseRun,
			"--cluster and --phases run: there are no users in a cluster that was just started"},
		{c.Cluster && c.Shared, "--cluster and --shared: nobody else knows the own cluster"},
		{!c.Cluster && c.Nodes != 0, "--nodes without --cluster"},
		{!c.Cluster && c.Bin != "", "--bin without --cluster"},
		{c.Phases == workload.PhaseLoad && c.Fault != "", "--fault and --phases load: faults happen in the run phase"},
		{len(c.FaultCommand) > 0 && c.Fault == "", "--fault-command without --fault"},
	} {
		if pair.both {
			return fmt.Errorf("%w: they do not go together: %s", limits.ErrSettings, pair.what)
		}
	}
	kinds := []string{cluster.FaultKill, cluster.FaultTerm, cluster.FaultStart, cluster.FaultPause,
		cluster.FaultResume, cluster.FaultCut, cluster.FaultRefuse, cluster.FaultHeal}
	for kind := range c.FaultCommand {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("%w: --fault-command: expected one of %v before '=', found %q", limits.ErrSettings, kinds, kind)
		}
	}
	return nil
}
