// Package chaos implements "bench chaos", "bench resize" and "bench upgrade". Each starts a cluster, injects rounds of
// faults under load, and checks after each round that no acknowledged write is lost and that the replicas agree.
package chaos

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/cli/dev"
	"tandem/shard"
)

// Command is "bench chaos": it makes nodes and their disks fail at random moments under load.
type Command struct {
	load.Flags
	Rate          float64  `help:"Operations per second." default:"300"`
	Each          int      `help:"Number of faults of each kind." default:"200"`
	Kinds         []string `help:"Kinds of fault: kill, term, pause, cut (from peers, both ways), oneway, gateway (cut from the gateway), halfway (kill -9 of the gateway while writes wait for a paused node), all (kill -9 of all nodes), none (only the condition of --under); noisy (a neighbour takes the CPUs and the disk, then a kill) and noisy-stall (all disks are slow, then a kill); double-stall, double-wipe and double-witness, or double for all three (a second fault while a backup is away); disk-…, slow-…, hang-… and lag-sync (see above). disk selects all disk faults that hit one of two replicas, disk-lone those that hit the only replica." default:"kill,term,pause,cut,oneway,gateway,all"`
	Round         int      `help:"Faults per round. After each round, all users are read back and their histories checked." default:"20"`
	Nodes         int      `help:"Number of nodes." default:"3"`
	AloneAfter    string   `name:"alone-after" help:"Value of --alone-after to pass to the nodes; 0 turns witnesses off (default: the nodes' own default)."`
	Indexes       string   `help:"Indexes that the cluster starts with: email, group or both, comma-separated." placeholder:"email,group"`
	Unique        bool     `help:"Make emails and the attribute username unique, and race for their values."`
	UniqueOptions bool     `help:"Like --unique, with emails that are unique per group, and usernames that ignore case."`
	UniqueArrays  bool     `help:"Like --unique, with four unique fields, of which one is an array. Combines with --unique-options."`
	rig.BinFlag
	UnderFlag
	SyncTimeout time.Duration `name:"sync-timeout" help:"How long to wait after a fault for all shards to be in sync." default:"60s"`
	Strict      bool          `help:"Also fail if a request exceeds the latency budget, except in a double fault or while the gateway is down. The noisy kinds instead fail if some shard has no in-sync backup for more than 5 % of the time that the disks are slow."`
	Brief       bool          `help:"Shorten each fault to 1.5 times the latency budget, and the pauses between faults to a quarter. Does not affect disk-…, double-… and noisy kinds."`
	Direct      bool          `help:"Send the load straight to the nodes with the Go client, instead of through the gateway."`
	KeepGoing   bool          `name:"keep-going" help:"After a failed check, continue with a new cluster, to see how often each kind of fault fails."`
}

// Help describes the load and the kinds of fault.
func (Command) Help() string {
	return `The load has concurrent patches of attributes, increments and conditional writes. With --unique, a tenth of
it races for values. No two users may then share a value, no free value may be refused, and lookups must agree
with the writes.

A request may be late, but one that fails makes the run exit with 2. Exempt are the faults that stop or cut off
the gateway or all nodes, and the double-… and disk-lone-… kinds. The summary counts those requests.

` + underHelp + "\n\n" + sickHelp + `

These kinds combine two faults, and allow late requests even with --strict:

  noisy           bursts of 12 busy processes per CPU, and syncs of a 200 MiB
                  file; after 10 to 12 s of that, a kill and a restart
  noisy-stall     all syncs hang for 100 to 300 ms at a time, then a kill
  double-stall    the leader is killed as its paused backup resumes
  double-wipe     the backup is dead, then the leader loses its data
  double-witness  the backup is dead, then the witness is killed

Disk faults need a C compiler for a preloaded library, which neither sees Go's own I/O nor undoes directory
changes. Add --size 1000 to make reads reach the disk.

  disk-flip-FILE    a flipped bit in wal, sst, manifest, current or options
  disk-eio-CALL     EIO from read, write or sync
  disk-short-write  partial writes
  disk-full         ENOSPC
  disk-old-copy     the directory is replaced by an earlier copy
  disk-torn         a power loss, on one node or all
  disk-idle-hang    a sync hangs on an idle node; requests miss the budget
  disk-lone-WHAT    wal, sst, manifest, current, copy or torn, on the only
                    current replica and without witnesses
  slow-CALL         a read or sync takes 5 to 300 ms longer
  hang-CALL         a read or sync hangs
  lag-sync          every sync takes 100 to 300 ms longer

A node must report corruption that it read, must report none in unchanged files, and must not exit. The
exceptions are a flipped bit at the very end of the WAL, in a filter or in OPTIONS, and RocksDB's abort on a
failed write of OPTIONS.`
}

// Run injects the faults into a new cluster, one at a time, and reports their effects.
func (flags Command) Run(ctx context.Context) error {
	c := flags
	nodes := min(max(c.Nodes, 1), shard.MaxShards)
	connections, _, connectionsErr := rig.Connections(c.Connections, rig.FilesNeeded(nodes))
	kinds, kindsErr := fault.ExpandKinds(c.Kinds)
	sizeErr := rig.CheckNodes(c.Nodes)

	// Faults that hit a shard's only replica need a leader that stores writes on its own disk only, so turn witnesses
	// off.
	if slices.ContainsFunc(kinds, fault.IsSoleCopy) {
		c.AloneAfter = cmp.Or(c.AloneAfter, "0")
	}

	err := cmp.Or(checkChaos(c), load.CheckFlags(c.Flags), sizeErr, connectionsErr, kindsErr,
		checkAloneAfter(c.AloneAfter, kinds), checkUnder(c))
	if err != nil {
		return err
	}
	if err = dev.CheckWritableDir("--out", c.Out); err != nil {
		return err
	}
	c.Connections = connections

	trials := fault.PlanTrials(c.Seed, kinds, c.Each, dev.NodeNames(nodes))
	if c.Brief {
		trials = fault.ShortenTrials(trials, c.Budget)
	}
	if c.Under != "" {
		trials, err = fault.PlanUnder(trials)
		if err != nil {
			return err
		}
	}

	total, err := runTrials(ctx, c, trials, nil)
	if err != nil {
		return err
	}

	v := chaosVerdict(total, c.Strict, len(trials))
	summary := chaosText(total) + racesText(total.Races) + disksText(total) + noisyText(total)

	return publishChaos(total, summary, v, filepath.Join(c.Out, "chaos.json"))
}

// checkChaos validates the settings that are specific to a chaos run.
func checkChaos(c Command) error {
	err := cmp.Or(
		rig.CheckRange("--each", c.Each, 1, rig.MaxFaults),
		rig.CheckRange("--round", c.Round, 1, rig.MaxFaults),
		rig.CheckDuration("--sync-timeout", c.SyncTimeout, time.Nanosecond, rig.MaxWait),
		checkRate(c.Rate))
	if err == nil && len(c.Kinds) == 0 {
		return fmt.Errorf("%w: --kinds: expected comma-separated kinds of fault, found none", rig.ErrSettings)
	}
	if err == nil && c.Direct && slices.Contains(c.Kinds, fault.KindHalfway) {
		return fmt.Errorf("%w: --kinds halfway kills the gateway, which --direct does not use", rig.ErrSettings)
	}

	return err
}

// checkRate validates --rate.
func checkRate(rate float64) error {
	if rate > 0 && rate <= rig.MaxRate {
		return nil
	}

	return fmt.Errorf("%w: --rate: expected a number above 0 and up to %.0f, found %v",
		rig.ErrSettings, rig.MaxRate, rate)
}

// chaosVerdict returns the verdict of a run. planned is the number of faults that the run should have injected.
func chaosVerdict(r chaosReport, strict bool, planned int) check.Verdict {
	lateUnder := r.Under.Late > 0 || slices.ContainsFunc(r.Under.Sick, wasWaitedFor)

	switch {
	case len(r.Wrong) > 0:
		return check.Verdict{Code: check.ExitWrong, Summary: "FAIL: a correctness check failed", Reasons: r.Wrong}
	case len(r.Shortages) > 0:
		summary := "NOT JUDGED: this machine ran short of resources: " + r.Shortages[0]
		return check.Verdict{Code: check.ExitLagged, Summary: summary, Reasons: r.Shortages}
	case r.Faults < planned || r.Stopped:
		return check.Verdict{Code: check.ExitUsage, Summary: "the run ended early; no check had failed until then"}
	case r.Failures.Forbidden > 0:
		return check.FailuresVerdict(r.Failures)
	case len(r.Under.Alone) > 0:
		summary := "FAIL: shards continued on one disk, although their witnesses were only slow"
		return check.Verdict{Code: check.ExitAssert, Summary: summary, Reasons: r.Under.Alone}
	case (strict || lateUnder) && len(r.Lagged) > 0:
		summary := check.Summaries[check.ExitLagged] + ": " + r.Lagged[0]
		return check.Verdict{Code: check.ExitLagged, Summary: summary, Reasons: r.Lagged}
	case lateUnder, strict && r.OverBudget > lateUnderNoise(r)+r.lateInDoubles+r.Failures.Exempt[fault.GatewayDown]:
		return check.Verdict{Code: check.ExitBudget, Summary: check.Summaries[check.ExitBudget]}
	case slices.ContainsFunc(r.Under.Sick, func(s sickRound) bool { return s.Back > s.MaxBack }):
		return check.Verdict{Code: check.ExitAssert, Summary: "FAIL: a cured node took too long to get back in sync"}
	case strict && r.UnderNoise != nil && r.UnderNoise.Percent() > maxOneReplicaPercent:
		return check.Verdict{Code: check.ExitAssert,
			Summary: "FAIL: shards had no in-sync backup for too long while the disks were slow"}
	}

	return check.Verdict{Summary: "PASS: nothing acknowledged was lost, and every history is linearizable"}
}

// publishChaos writes a report to a file and prints its summary. Unless the run passed, it returns the verdict as an
// error.
func publishChaos(total chaosReport, summary string, v check.Verdict, path string) error {
	// Write the file first, so that the results are kept even if nothing reads stdout any more.
	err := report.WriteJSON(path, total)
	fmt.Print(summary, v.Summary, "\n")
	return check.ErrorOf(v, err)
}

// checkAloneAfter validates --alone-after, and rejects double faults if it leaves the nodes without witnesses. The
// nodes check its minimum themselves.
func checkAloneAfter(aloneAfter string, kinds []string) error {
	if aloneAfter == "never" {
		return nil
	}

	d, err := time.ParseDuration(cmp.Or(aloneAfter, "1s"))
	if err != nil || d < 0 {
		return fmt.Errorf("%w: --alone-after: expected 0, never, or a duration such as 1s, found %q",
			rig.ErrSettings, aloneAfter)
	}
	if i := slices.IndexFunc(kinds, fault.IsDouble); i >= 0 && d == 0 {
		return fmt.Errorf("%w: --kinds %s needs witnesses, which --alone-after 0 turns off",
			rig.ErrSettings, kinds[i])
	}

	return nil
}

// nodeFlags returns the flags that a run adds to each node's command line.
func nodeFlags(c Command, trials []fault.Trial) (flags []string) {
	if c.AloneAfter != "" {
		flags = append(flags, "--alone-after", c.AloneAfter)
	}
	if slices.ContainsFunc(trials, func(t fault.Trial) bool { return t.Kind == fault.KindHeal }) {
		flags = append(flags, "--heal-after", fault.HealAfter)
	}

	return flags
}
