package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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
	"tandem/shard"
)

// runCommand is "bench run": it loads a cluster and checks the responses.
type runCommand struct {
	load.Flags
	target.AccessFlags
	target.DialectFlags
	Target       string            `help:"URL of the gateway, or of another service with the same REST API (default: TANDEM_GATEWAY, or ${localTarget}). tandem://host:port,… names nodes, to be called with the Go client."`
	Rate         string            `help:"Operations per second, or max to search for the highest rate that meets the latency budget." default:"1000"`
	Duration     time.Duration     `help:"How long the mix of operations runs; with --rate max, the length of each attempt." default:"60s"`
	Mix          string            `help:"Operation mix: crud, attributes (crud with concurrent patches of attributes), credits (also with increments and conditional writes), or one of YCSB's core workloads a, b, c, d, e, f." enum:"crud,attributes,credits,a,b,c,d,e,f" default:"crud"`
	Phases       string            `help:"Phases to execute: load, run, or both. Without load, pass --users-seed and --records of the run that loaded the users." default:"load,run"`
	Check        bool              `help:"Record and check every user's history, and read all users back." default:"true" negatable:""`
	Shared       bool              `help:"Other clients write at the same time, so do not check counts and lists."`
	Fault        string            `help:"${faultHelp}" placeholder:"'kill db-1 at 10s; …'"`
	FaultCommand map[string]string `name:"fault-command" help:"Shell command that injects one kind of fault, such as kill='docker-compose kill {node}'." mapsep:"none"`
	FaultNodes   []string          `name:"fault-nodes" help:"Nodes that random faults choose from, with --fault-command (default: db-0,db-1,db-2)."`
	Cluster      bool              `help:"Start a local cluster for this run, and stop it afterwards."`
	Direct       bool              `help:"With --cluster, call the nodes with the Go client instead of the gateway."`
	Nodes        int               `help:"Number of nodes, with --cluster (default: 3)."`
	Indexes      string            `help:"Indexes that the cluster starts with: email, group or both, comma-separated; needs --cluster." placeholder:"email,group"`
	rig.BinFlag
	Compare string   `help:"Print the ratios to an earlier run's report.json." type:"existingfile"`
	Assert  []string `help:"${assertHelp}" sep:"none" placeholder:"'p99<20ms'"`
	JUnit   string   `name:"junit" help:"Also write the results of the checks to this file, as JUnit XML." type:"path"`
	GitHub  bool     `name:"github" help:"Also print the verdict as a GitHub Actions annotation."`
}

// bothPhases is the value of --phases for a complete run.
const bothPhases = workload.PhaseLoad + "," + workload.PhaseRun

// runPlan holds the parsed settings of a run.
type runPlan struct {
	target          target.Service
	rate            float64 // operations per second; 0 means search for the highest rate
	faults          []cluster.Step
	connectionLimit string // why the run has fewer connections than the default; "" if it does not
	assertions      []check.Assertion
	noBudget        bool // --budget is 0, so only the assertions limit the latency
}

// planRun validates and parses the flags. It returns the flags with their defaults filled in, and the parsed plan.
func planRun(c runCommand) (runCommand, runPlan, error) {
	var plan runPlan

	names := c.FaultNodes
	ownNodes := 0
	var sizeErr error
	switch {
	case c.Cluster:
		c.Nodes = cmp.Or(c.Nodes, rig.DefaultLayout.Nodes)
		ownNodes = min(c.Nodes, shard.MaxShards)
		names = dev.NodeNames(ownNodes)
		sizeErr = rig.CheckNodes(c.Nodes)
	case len(names) == 0:
		names = dev.NodeNames(rig.DefaultLayout.Nodes)
	}

	if c.Budget == 0 && len(c.Assert) > 0 {
		plan.noBudget = true
		c.Budget = c.Timeout
	}

	var assertErr, rateErr, targetErr, faultErr, connectionsErr error
	plan.assertions, assertErr = check.ParseAssertions(c.Assert)
	plan.rate, rateErr = checkRun(c)
	url := cmp.Or(c.Target, target.DefaultURL())
	if strings.HasPrefix(url, target.DirectScheme) && !c.Cluster {
		plan.target = target.Service{URL: url, Direct: url}
	} else {
		plan.target, targetErr = target.NewService("--target", url, c.AccessFlags, c.DialectFlags)
	}
	plan.faults, faultErr = fault.ParseTimeline(c.Fault, c.Seed, names, c.Duration)

	reserved := rig.FilesNeeded(ownNodes)
	c.Connections, plan.connectionLimit, connectionsErr = rig.Connections(c.Connections, reserved)

	memory := rig.MemoryNeeded(plan.rate*c.Duration.Seconds(), c.Records, c.Check && plan.rate > 0)
	memoryErr := rig.CheckMemory(memory, rig.AvailableMemory())

	direct := c.Direct || plan.target.Direct != ""
	err := cmp.Or(checkConflicts(c, direct), checkFaultKinds(c), rateErr, load.CheckFlags(c.Flags), targetErr,
		faultErr, checkCommands(c, plan.faults), sizeErr, assertErr, connectionsErr, memoryErr)

	return c, plan, err
}

// checkRun validates the rate, duration and phases. It returns the rate, or 0 for --rate max.
func checkRun(c runCommand) (rate float64, err error) {
	search := c.Rate == "max"
	if !search {
		rate, err = strconv.ParseFloat(c.Rate, 64)
	}

	problem := ""
	switch {
	case err != nil || !search && !(rate > 0 && rate <= rig.MaxRate):
		problem = fmt.Sprintf("--rate: expected a number up to %.0f or max, found %q", rig.MaxRate, c.Rate)
	case !slices.Contains([]string{workload.PhaseLoad, workload.PhaseRun, bothPhases}, c.Phases):
		problem = fmt.Sprintf("--phases: expected load, run or load,run, found %q", c.Phases)
	case c.Duration <= 0 || c.Duration > rig.MaxRunTime:
		problem = fmt.Sprintf("--duration: expected more than 0 and at most %v, found %v", rig.MaxRunTime, c.Duration)
	case !search && rate*c.Duration.Seconds() < 1:
		problem = fmt.Sprintf("--rate %s for %v is less than one operation; raise --rate or --duration",
			c.Rate, c.Duration)
	case c.Phases == workload.PhaseRun && c.UsersSeed == 0:
		problem = "--phases run needs the --users-seed (and --records) of the run that loaded the users; see its report"
	case search && (len(c.Assert) > 0 || c.JUnit != "" || c.GitHub):
		problem = "--rate max cannot be combined with --assert, --junit or --github: its only result is the rate"
	case search && (c.Fault != "" || c.Compare != "" || c.Phases == workload.PhaseLoad):
		problem = "--rate max cannot be combined with --fault or --compare, and needs the run phase"
	}
	if problem != "" {
		return 0, fmt.Errorf("%w: %s", rig.ErrSettings, problem)
	}

	if c.Compare != "" {
		_, err = report.Read(c.Compare)
	}

	return rate, err
}

// checkConflicts rejects flags that cannot be combined.
func checkConflicts(c runCommand, direct bool) error {
	conflict := ""
	describesREST := len(c.Header)+len(c.Without) > 0 || c.Token+c.CA+c.Fields != ""
	switch {
	case c.Cluster && c.Target != "":
		conflict = "--cluster and --target: a run has only one target"
	case c.Cluster && describesREST:
		conflict = "--cluster and --header, --token, --ca, --fields or --without: bench's own cluster needs none of them"
	case c.Cluster && len(c.FaultCommand) > 0:
		conflict = "--cluster and --fault-command: bench injects the faults into its own cluster itself"
	case c.Cluster && len(c.FaultNodes) > 0:
		conflict = "--cluster and --fault-nodes: bench knows the nodes of its own cluster"
	case c.Cluster && c.Phases == workload.PhaseRun:
		conflict = "--cluster and --phases run: a new cluster has no users"
	case c.Cluster && c.Shared:
		conflict = "--cluster and --shared: bench's own cluster has no other clients"
	case !c.Cluster && c.Direct:
		conflict = "--direct requires --cluster; for another cluster, use --target tandem://host:port,…"
	case direct && (describesREST || !c.KeepAlive):
		conflict = "--header, --token, --ca, --fields, --without and --no-keep-alive need a gateway"
	case !c.Cluster && c.Nodes != 0:
		conflict = "--nodes requires --cluster"
	case !c.Cluster && c.Indexes != "":
		conflict = "--indexes requires --cluster"
	case !c.Cluster && c.Bin != "":
		conflict = "--bin requires --cluster"
	case workload.Has(workload.Mixes[c.Mix], workload.OpPatch) && c.Fields != "":
		conflict = "--mix " + c.Mix + " and --fields: attributes are not translated"
	case c.Phases == workload.PhaseLoad && c.Fault != "":
		conflict = "--fault and --phases load: faults are injected in the run phase"
	case len(c.FaultCommand) > 0 && c.Fault == "":
		conflict = "--fault-command requires --fault"
	}
	if conflict != "" {
		return fmt.Errorf("%w: conflicting flags: %s", rig.ErrSettings, conflict)
	}

	return nil
}

// checkFaultKinds rejects unknown kinds in --fault-command.
func checkFaultKinds(c runCommand) error {
	kinds := []string{cluster.FaultKill, cluster.FaultTerm, cluster.FaultStart, cluster.FaultPause,
		cluster.FaultResume, cluster.FaultCut, cluster.FaultRefuse, cluster.FaultHeal}
	for kind := range c.FaultCommand {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("%w: --fault-command: expected one of %v before '=', found %q",
				rig.ErrSettings, kinds, kind)
		}
	}

	return nil
}

// checkCommands rejects faults that bench has no way to inject. Each fault needs either --cluster or a --fault-command
// for its kind.
func checkCommands(c runCommand, faults []cluster.Step) error {
	for _, step := range faults {
		if !c.Cluster && c.FaultCommand[step.Kind] == "" {
			return fmt.Errorf("%w: %s needs --cluster or --fault-command %s='…{node}…'",
				rig.ErrSettings, step.Text(), step.Kind)
		}
	}

	return nil
}

// checkOutputDirs creates the directories that a run writes to, and checks that they are writable.
func checkOutputDirs(c runCommand) error {
	junitDir := c.Out
	if c.JUnit != "" {
		junitDir = filepath.Dir(c.JUnit)
	}

	return cmp.Or(
		dev.CheckWritableDir("--out", c.Out),
		dev.CheckWritableDir("--probe", cmp.Or(c.Probe, c.Out)),
		dev.CheckWritableDir("--junit", junitDir))
}

// reportedSettings returns the settings needed to repeat a run. It omits headers and the token, which may be secret.
// The keys are part of the JSON report, so they keep the former names of renamed flags.
func reportedSettings(c runCommand, job load.Job) map[string]string {
	w := job.Workload
	all := map[string]string{
		"target":        cmp.Or(job.Target.Direct, job.Target.URL),
		"rate":          c.Rate,
		"duration":      c.Duration.String(),
		"mix":           c.Mix,
		"records":       strconv.FormatUint(w.Records, 10),
		"keys":          w.Keys,
		"size":          strconv.Itoa(w.Size),
		"accounts":      strconv.FormatBool(w.Accounts),
		"seed":          strconv.FormatUint(w.Seed, 10),
		"users-seed":    strconv.FormatUint(w.Users, 10),
		"connections":   strconv.Itoa(c.Connections),
		"keep-alive":    strconv.FormatBool(c.KeepAlive),
		"timeout":       c.Timeout.String(),
		"budget":        c.Budget.String(),
		"fault":         c.Fault,
		"phases":        c.Phases,
		"assert":        strings.Join(c.Assert, "; "),
		"check":         strconv.FormatBool(c.Check),
		"shared":        strconv.FormatBool(c.Shared),
		"most-stall":    c.MaxStall.String(),
		"probe":         c.Probe,
		"most-sync":     c.MaxSync.String(),
		"settle":        c.Settle.String(),
		"check-timeout": c.CheckTimeout.String(),
		"cluster":       strconv.FormatBool(c.Cluster),
		"fields":        c.Fields,
		"without":       strings.Join(c.Without, ","),
	}

	if c.Cluster {
		all["nodes"] = strconv.Itoa(c.Nodes)
	}
	for kind, command := range c.FaultCommand {
		all["fault-command "+kind] = command
	}

	return all
}
