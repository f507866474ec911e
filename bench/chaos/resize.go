package chaos

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/cli/dev"
	"tandem/shard"
)

// maxNodes is the size to which a cluster with the default 24 shards can grow.
const maxNodes = 12

// ResizeCommand is "bench resize": it adds, drains and replaces nodes under load.
type ResizeCommand struct {
	load.Flags
	Rate    float64       `help:"Operations per second." default:"1000"`
	Steps   []string      `help:"Operations to run: add, drain, replace (kill a node permanently, and replace it with a new one), or heal (kill a node, let the cluster heal itself, and start the node again). The default is add,add,drain,drain,replace, or none with --kills."`
	Kills   int           `help:"After --steps, keep adding and draining a node while killing and restarting the nodes involved, until each role (such as leader or learner) has been killed this many times in each phase of the change." default:"0"`
	Rest    time.Duration `help:"How long the load runs before each step, to measure the undisturbed p99 latency. A drained node gets the same time to free its disk space." default:"10s"`
	Nodes   int           `help:"Number of nodes at the start." default:"3"`
	Indexes string        `help:"Indexes that the cluster starts with: email, group or both, comma-separated." placeholder:"email,group"`

	UniqueArrays bool `help:"Make four fields unique, of which one is an array, and race for their values."`
	rig.BinFlag
	SyncTimeout time.Duration `name:"sync-timeout" help:"How long an operation may make no progress, and how long to wait for all shards to be in sync." default:"60s"`
	Direct      bool          `help:"Send the load straight to the nodes with the Go client, instead of through the gateway."`
	Strict      bool          `help:"Also fail if a request exceeds the latency budget, or if a step more than doubles the p99 latency or makes a request touch more than N/2+1 of N nodes."`
}

// Help describes the method.
func (ResizeCommand) Help() string {
	return `No step may move more than 1.5 times the minimum, which is one node's share of all replicas. For --strict, N
includes joining and leaving nodes, and a replacement or a healing may touch more and triple the p99. A healing is
timed from the end of --heal-after, and may take 1.5 times as long as a replacement in the step before it.

With --kills, each operation must still finish by itself. Extra writes raise the latencies, and a kill can
land just after its phase.`
}

// Run treats the operations as the faults of a chaos run, so that the checks of "bench chaos" apply.
func (c ResizeCommand) Run(ctx context.Context) error {
	steps := c.Steps
	if len(steps) == 0 && c.Kills == 0 {
		steps = []string{fault.KindAdd, fault.KindAdd, fault.KindDrain, fault.KindDrain, fault.KindReplace}
	}

	connections, _, connectionsErr := rig.Connections(c.Connections, rig.FilesNeeded(shard.MinNodes))
	if err := cmp.Or(checkResize(c, steps), load.CheckFlags(c.Flags), connectionsErr); err != nil {
		return err
	}
	if err := dev.CheckWritableDir("--out", c.Out); err != nil {
		return err
	}

	chaos := Command{Flags: c.Flags, Rate: c.Rate, Nodes: c.Nodes, Indexes: c.Indexes, BinFlag: c.BinFlag,
		SyncTimeout: c.SyncTimeout, Direct: c.Direct, UniqueArrays: c.UniqueArrays}
	chaos.Connections = connections
	trials := fault.PlanResize(steps, c.Kills, c.Rest, c.Seed)
	total, err := runTrials(ctx, chaos, trials, nil)
	if err != nil {
		return err
	}

	v := resizeVerdict(total, c, len(trials))
	summary := resizesText(total) + killsText(total, c.Kills) + chaosText(total) + racesText(total.Races)

	return publishChaos(total, summary, v, filepath.Join(c.Out, "resize.json"))
}

// checkResize validates the settings that are specific to "bench resize".
func checkResize(c ResizeCommand, steps []string) error {
	err := cmp.Or(
		checkRate(c.Rate),
		rig.CheckNodes(c.Nodes),
		rig.CheckRange("--kills", c.Kills, 0, rig.MaxFaults),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait),
		rig.CheckDuration("--sync-timeout", c.SyncTimeout, time.Nanosecond, rig.MaxWait))
	if err != nil {
		return err
	}

	nodes := c.Nodes
	for i, step := range steps {
		switch {
		case step == fault.KindAdd && nodes < maxNodes:
			nodes++
		case step == fault.KindDrain && nodes > shard.MinNodes:
			nodes--
		case step == fault.KindAdd, step == fault.KindDrain:
			return fmt.Errorf("%w: --steps: step %d cannot %s a node, because the cluster then has %d nodes; expected %d to %d",
				rig.ErrSettings, i+1, step, nodes, shard.MinNodes, maxNodes)
		case step != fault.KindReplace && step != fault.KindHeal:
			return fmt.Errorf("%w: --steps: expected add, drain, replace or heal, found %q", rig.ErrSettings, step)
		}
	}

	if c.Kills > 0 && nodes >= maxNodes {
		return fmt.Errorf("%w: --kills adds a node, but a cluster can grow to at most %d nodes",
			rig.ErrSettings, maxNodes)
	}
	return nil
}

// The performance targets for one operation (adding, draining or replacing a node).
const (
	maxMovedRatio = 1.5 // replicas moved, divided by the fewest that the operation has to move
	maxP99Ratio   = 2   // the p99 latency during the operation, divided by the p99 before it

	maxReplaceP99Ratio = 3 // the same for a replacement, in which the other nodes also do the work of the dead one

	maxHealRatio = 1.5 // the duration of a healing, divided by that of a replacement
)

// resizeCost is one operation (adding, draining or replacing a node) and its effect on requests.
type resizeCost struct {
	load.ResizeResult
	Kind   string        `json:"kind"` // the trial's kind: add, drain, replace, heal or kills
	Before report.Window `json:"before"`
	During report.Window `json:"during"`
}

// addResizes adds a round's operations (adding, draining or replacing a node) to a report. Each is compared with the
// quiet period before it, which begins where the previous operation ended.
func addResizes(r chaosReport, o load.Outcome) chaosReport {
	quietSince := o.From

	for _, event := range o.Events {
		if result := event.Resize; result != nil {
			r.Resizes = append(r.Resizes, resizeCost{ResizeResult: *result, Kind: event.Kind,
				Before: report.WindowOf(o, quietSince, result.At), During: report.WindowOf(o, result.At, result.End)})
			quietSince = event.At
		}
	}

	return r
}

// resizeVerdict is like chaosVerdict, but also checks the performance targets of "bench resize" and the number of
// kills.
func resizeVerdict(r chaosReport, c ResizeCommand, planned int) check.Verdict {
	v := chaosVerdict(r, c.Strict, planned)
	if v.Code != check.ExitPass {
		return v
	}

	var missed []string
	var previous resizeCost
	for _, cost := range r.Resizes {
		oneDead := cost.Kind == fault.KindReplace || cost.Kind == fault.KindHeal
		timed := c.Strict && cost.Kind != fault.KindKills
		if float64(cost.Moved) > maxMovedRatio*cost.Minimum {
			missed = append(missed, fmt.Sprintf("%s moved more than %v times the minimum number of replicas",
				cost.Text, maxMovedRatio))
		}

		compared := cost.Kind == fault.KindHeal && previous.Kind == fault.KindReplace
		if timed && compared && cost.Took.Seconds() > maxHealRatio*previous.Took.Seconds() {
			missed = append(missed, fmt.Sprintf("%s took over %v times as long as %s", cost.Text, maxHealRatio, previous.Text))
		}
		previous = cost

		limit := time.Duration(maxP99Ratio)
		if oneDead {
			limit = maxReplaceP99Ratio
		}
		if timed && cost.Before.Requests > 0 && cost.During.P99 > limit*cost.Before.P99 {
			missed = append(missed, fmt.Sprintf("%s raised the p99 latency by a factor of more than %d", cost.Text, limit))
		}
		// A request may touch at most N/2+1 nodes. With one node dead, counting the users may need one more.
		if timed && !oneDead && cost.During.Touched > cost.Nodes/2+1 {
			missed = append(missed, fmt.Sprintf("a request touched %d nodes during %s, more than N/2+1",
				cost.During.Touched, cost.Text))
		}
	}
	if len(missed) > 0 {
		return check.Verdict{Code: check.ExitAssert, Summary: "FAIL: " + strings.Join(missed, "; "), Reasons: missed}
	}

	kills := countKills(r)
	missed = slices.DeleteFunc(slices.Clone(fault.KillTargets), func(t string) bool { return kills[t] >= c.Kills })
	if len(missed) > 0 {
		return check.Verdict{Code: check.ExitUsage, Reasons: missed,
			Summary: "no check failed, but some phases ended too quickly to kill nodes --kills times; raise --records"}
	}

	return v
}

// countKills returns how often each entry of fault.KillTargets (a role in a phase of an operation) was killed.
func countKills(r chaosReport) map[string]int {
	kills := map[string]int{}
	for _, cost := range r.Resizes {
		for _, target := range cost.Kills {
			kills[target]++
		}
	}

	return kills
}

// resizesText formats a table of a run's operations, or returns "" if it had none.
func resizesText(r chaosReport) string {
	if len(r.Resizes) == 0 {
		return ""
	}

	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(table, "\noperation\tseconds\tkills\t| moved\tminimum\t| failed\tlate\t| max (ms)\tp99\tp99 before\t"+
		"| touched\tN/2+1\t| drained (MB)\t\n")

	for _, c := range r.Resizes {
		disk, before := "-", "-"
		if c.Before.Requests > 0 {
			before = report.Millis(c.Before.P99)
		}
		if c.Kind == fault.KindDrain {
			disk = fmt.Sprintf("%.1f to %.1f", float64(c.DiskBefore)/1e6, float64(c.DiskAfter)/1e6)
		}

		fmt.Fprintf(table, "%s\t%.1f\t%d\t| %d\t%.1f\t| %d\t%d\t| %s\t%s\t%s\t| %d\t%d\t| %s\t\n", c.Text, c.Took.Seconds(),
			len(c.Kills), c.Moved, c.Minimum, c.During.Failed, c.During.Late, report.Millis(c.During.Max),
			report.Millis(c.During.P99), before, c.During.Touched, c.Nodes/2+1, disk)
	}
	_ = table.Flush() // a strings.Builder never fails

	return b.String()
}

// killsText lists how many kills hit each role in each phase of an operation, or returns "" if --kills is 0.
func killsText(r chaosReport, wanted int) string {
	if wanted == 0 {
		return ""
	}

	text := "\n"
	kills := countKills(r)
	for _, target := range fault.KillTargets {
		text += fmt.Sprintf("killed      %-22s %d of %d\n", target, kills[target], wanted)
	}

	return text
}
