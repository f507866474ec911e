package fault

import (
	"slices"
	"syscall"
	"time"

	"tandem/bench/cluster"
)

// A stage is a set of steps that run concurrently after a delay.
type stage struct {
	Wait   time.Duration
	Steps  []cluster.Step
	InSync bool // before running the steps, also wait until all shards are in sync
}

// diskPlanners maps each disk trial kind to the function that plans its stages.
var diskPlanners = map[string]func(t Trial, names []string) []stage{
	trialFlipLog:      flipStages,
	trialFlipTable:    flipStages,
	trialFlipManifest: flipStages,
	trialFlipCurrent:  flipStages,
	trialFlipOptions:  flipStages,
	trialOldCopy:      oldCopyStages,
	trialTorn:         tornStages,
	trialIdleHang:     idleHangStages,
	trialLoneLog:      soleCopyStages,
	trialLoneTable:    soleCopyStages,
	trialLoneManifest: soleCopyStages,
	trialLoneCurrent:  soleCopyStages,
	trialLoneCopy:     soleCopyStages,
	trialLoneTorn:     soleCopyStages,
	trialReadError:    ruleStages,
	trialWriteError:   ruleStages,
	trialSyncError:    ruleStages,
	trialShort:        ruleStages,
	trialFull:         ruleStages,
	trialSlowRead:     ruleStages,
	trialSlowSync:     ruleStages,
	trialHangRead:     ruleStages,
	trialHangSync:     ruleStages,
	trialLagSync:      ruleStages,
}

// stopKinds are the ways to stop a process before its files are modified.
var stopKinds = []string{cluster.FaultKill, cluster.FaultTerm}

// lateSyncs delays each WAL sync, so that a simulated power loss usually finds unsynced writes. The delay is too short
// for the node to consider its disk slow.
var lateSyncs = cluster.Rule{
	Ops: cluster.OpsSync, Files: cluster.FilesLog, Action: cluster.ActSlow, Slow: 30 * time.Millisecond,
}

// choose derives a number in [0, n) from the trial's random bits, t.Draw. slot selects which bits are used, so
// independent choices must pass different slots.
func choose(t Trial, slot, n int) int { return int(t.Draw >> (8 * slot) % uint64(n)) }

// single returns a stage with one step.
func single(wait time.Duration, kind, node string) stage {
	return stage{Wait: wait, Steps: []cluster.Step{{Kind: kind, Node: node}}}
}

// inSync makes a stage wait until all shards are in sync before it runs, so that its fault leaves each shard with an
// intact replica.
func inSync(s stage) stage {
	s.InSync = true
	return s
}

// everyNode returns a stage with one step of the given kind per node, in the order of t.Order.
func everyNode(t Trial, wait time.Duration, kind string, names []string) stage {
	all := stage{Wait: wait}
	for _, i := range t.Order {
		all.Steps = append(all.Steps, cluster.Step{Kind: kind, Node: names[i]})
	}

	return all
}

// flipStep returns the step that flips a bit.
func flipStep(t Trial) cluster.Step {
	step := cluster.Step{
		Kind:   cluster.FaultFlip,
		Node:   t.Node,
		File:   flippedFiles[t.Kind],
		Chance: t.Draw >> 16,
		Spare:  !IsSoleCopy(t.Kind),
	}
	if step.File == cluster.FileTable {
		step.Section = cluster.TableSections[choose(t, 1, len(cluster.TableSections))]
	}

	return step
}

// flushStages restarts a node. The restart flushes the node's WAL to SST files and empties its cache.
func flushStages(t Trial) []stage {
	return []stage{
		inSync(single(t.Quiet, cluster.FaultTerm, t.Node)),
		single(0, cluster.FaultStart, t.Node),
	}
}

// saveCopyStages stops a node, copies its data directory and restarts it.
func saveCopyStages(t Trial) []stage {
	return []stage{
		inSync(single(t.Quiet, cluster.FaultTerm, t.Node)),
		single(0, cluster.FaultCopy, t.Node),
		single(0, cluster.FaultStart, t.Node),
	}
}

// flipStages flips a bit in a stopped or a running node, restarts the node and makes it read all of its data.
func flipStages(t Trial, _ []string) []stage {
	variant := choose(t, 0, 4)
	stop := stopKinds[variant%2]
	flip := flipStep(t)

	var stages []stage
	if flip.File == cluster.FileTable {
		stages = flushStages(t)
	}

	if variant < 2 {
		return append(stages,
			inSync(single(t.Quiet, stop, t.Node)),
			stage{Wait: t.Lasts / 2, Steps: []cluster.Step{flip}},
			single(t.Lasts/2, cluster.FaultStart, t.Node),
			single(200*time.Millisecond, cluster.FaultScrub, t.Node))
	}

	// Stop the node only when the cluster is in sync. Otherwise, after a slow sync on another node, this node could be
	// leading a shard without a backup, and the corruption would hit the only complete replica.
	return append(stages,
		stage{Wait: t.Quiet, Steps: []cluster.Step{flip}, InSync: true},
		single(t.Lasts, cluster.FaultScrub, t.Node),
		inSync(single(100*time.Millisecond, stop, t.Node)),
		single(50*time.Millisecond, cluster.FaultStart, t.Node),
		single(200*time.Millisecond, cluster.FaultScrub, t.Node))
}

// cleanupStages returns the stages that undo a disk trial, at whatever stage it was interrupted. The stages clear all
// disk faults and partitions, and start all stopped nodes.
func cleanupStages(names []string) []stage {
	var cure, revive stage
	for _, name := range names {
		cure.Steps = append(cure.Steps, cluster.Step{Kind: cluster.FaultCure, Node: name})
		revive.Steps = append(revive.Steps, cluster.Step{Kind: cluster.FaultRevive, Node: name})
	}

	return []stage{cure, single(0, cluster.FaultHeal, ""), revive}
}

// oldCopyStages copies a node's data directory, lets the node run for a while, and then replaces the directory with the
// now stale copy. Half of the trials kill all nodes before the restore.
func oldCopyStages(t Trial, names []string) []stage {
	rejoined := inSync(single(0, cluster.FaultLook, t.Node)) // the copy becomes stale once the node has rejoined
	restore := stage{Steps: []cluster.Step{{Kind: cluster.FaultPutBack, Node: t.Node, Spare: true}}}

	stop := single(time.Second+t.Lasts, stopKinds[choose(t, 1, 2)], t.Node)
	start := single(t.Lasts/4, cluster.FaultStart, t.Node)
	if hitsAllNodes(t) {
		stop = everyNode(t, stop.Wait, cluster.FaultKill, names)
		start = everyNode(t, start.Wait, cluster.FaultStart, names)
	}

	return append(saveCopyStages(t), rejoined, inSync(stop), restore, start)
}

// powerLossStages delays the nodes' syncs, kills the nodes together, discards unsynced writes and restarts the nodes.
func powerLossStages(t Trial, quiet, downtime time.Duration, nodes []string) []stage {
	delay := stage{Wait: quiet}
	kill := stage{Wait: 50*time.Millisecond + quiet/4}
	lose := stage{}
	start := stage{Wait: downtime}

	for i, node := range nodes {
		seed := t.Draw>>16 + uint64(i)
		delay.Steps = append(delay.Steps, cluster.Step{Kind: cluster.FaultIll, Node: node, Rule: lateSyncs})
		kill.Steps = append(kill.Steps, cluster.Step{Kind: cluster.FaultKill, Node: node})
		lose.Steps = append(lose.Steps, cluster.Step{Kind: cluster.FaultLose, Node: node, Chance: seed})
		start.Steps = append(start.Steps, cluster.Step{Kind: cluster.FaultStart, Node: node})
	}

	return []stage{delay, kill, lose, start}
}

// tornStages simulates a power loss on one node or, in a third of the trials, on all nodes.
func tornStages(t Trial, names []string) []stage {
	nodes := []string{t.Node}
	if hitsAllNodes(t) {
		nodes = nil
		for _, i := range t.Order {
			nodes = append(nodes, names[i])
		}
	}

	stages := powerLossStages(t, t.Quiet, t.Lasts, nodes)
	stages[0].InSync = true

	return stages
}

// idleHangStages hangs a leader's disk while the node opens a new WAL segment. A node does that after a few idle
// seconds. To keep the node idle, the gateway is cut off until a sync hangs. Then writes resume, and the node must
// report its disk as slow.
func idleHangStages(t Trial, _ []string) []stage {
	cut := cluster.Step{Kind: cluster.FaultCut, Node: GatewayName, Other: "all"}
	rule := cluster.Rule{Ops: cluster.OpsSync, Files: cluster.FilesLog, Action: cluster.ActHang}
	hang := cluster.Step{Kind: cluster.FaultIll, Node: t.Node, Rule: rule}

	return []stage{
		{Wait: t.Quiet, Steps: []cluster.Step{cut}, InSync: true},
		{Wait: time.Second, Steps: []cluster.Step{hang}}, // the wait lets the last writes complete
		single(0, cluster.FaultAwaitHit, t.Node),
		single(0, cluster.FaultHeal, ""),
		single(t.Lasts, cluster.FaultCure, t.Node),
	}
}

// diskRule returns the rule that makes system calls fail, slow down or hang in a trial.
func diskRule(t Trial) cluster.Rule {
	every := []uint64{1, 1, 3, 10}[choose(t, 1, 4)]
	written := []uint64{
		cluster.FilesAll, cluster.FilesAll, cluster.FilesLog, cluster.FilesTable | cluster.FilesManifest,
	}[choose(t, 2, 4)]
	delay := []time.Duration{5, 20, 80, 300}[choose(t, 3, 4)] * time.Millisecond
	failure := cluster.Rule{Files: written, Action: cluster.ActFail, Error: syscall.EIO, Every: every}

	switch t.Kind {
	case trialReadError:
		failure.Ops = cluster.OpsRead
		failure.Files = []uint64{cluster.FilesAll, cluster.FilesTable, cluster.FilesLog}[choose(t, 2, 3)]
		return failure
	case trialWriteError:
		failure.Ops = cluster.OpsWrite
		return failure
	case trialSyncError:
		failure.Ops = cluster.OpsSync
		return failure
	case trialShort:
		return cluster.Rule{
			Ops:    cluster.OpsWrite,
			Files:  written,
			Action: cluster.ActShort,
			Error:  []syscall.Errno{syscall.EIO, syscall.ENOSPC}[choose(t, 3, 2)],
			Every:  every * 4,
			Most:   uint64(1 + choose(t, 4, 3)),
		}
	case trialFull:
		return cluster.Rule{
			Ops:    cluster.OpsWrite | cluster.OpsAllocate,
			Files:  cluster.FilesAll,
			Action: cluster.ActFail,
			Error:  syscall.ENOSPC,
		}
	case trialLagSync:
		lag := time.Duration(100+choose(t, 3, 201)) * time.Millisecond
		return cluster.Rule{Ops: cluster.OpsSync, Files: cluster.FilesAll, Action: cluster.ActSlow, Slow: lag}
	case trialSlowRead:
		return cluster.Rule{Ops: cluster.OpsRead, Files: cluster.FilesAll, Action: cluster.ActSlow, Slow: delay}
	case trialSlowSync:
		return cluster.Rule{Ops: cluster.OpsSync, Files: cluster.FilesAll, Action: cluster.ActSlow, Slow: delay}
	case trialHangRead:
		return cluster.Rule{Ops: cluster.OpsRead, Files: cluster.FilesAll, Action: cluster.ActHang}
	default: // trialHangSync
		return cluster.Rule{Ops: cluster.OpsSync, Files: cluster.FilesAll, Action: cluster.ActHang}
	}
}

// needsRestart reports whether a node must be restarted to make sure that it runs into a disk fault. A running node
// might never read its WAL or write SST files, but a starting node always does both.
func needsRestart(r cluster.Rule) bool {
	readsWAL := r.Ops == cluster.OpsRead && r.Files == cluster.FilesLog
	writesOtherFiles := r.Ops&(cluster.OpsWrite|cluster.OpsSync) != 0 && r.Files&cluster.FilesLog == 0

	return readsWAL || writesOtherFiles
}

// ruleStages injects a disk fault (see diskRule) for a while. A fault that makes system calls fail is injected during
// the node's start-up in at least a quarter of the trials. If the node exits, it is restarted once the fault has ended.
func ruleStages(t Trial, _ []string) []stage {
	rule := diskRule(t)
	injectsErrors := rule.Action != cluster.ActSlow && rule.Action != cluster.ActHang
	variant := choose(t, 0, 4)

	inject := []cluster.Step{{Kind: cluster.FaultIll, Node: t.Node, Rule: rule}}
	recovery := []stage{
		single(t.Lasts, cluster.FaultCure, t.Node),
		single(0, cluster.FaultLook, t.Node),
		single(0, cluster.FaultRevive, t.Node),
	}

	if needsRestart(rule) || variant == 0 && injectsErrors {
		return append([]stage{
			inSync(single(t.Quiet, cluster.FaultTerm, t.Node)),
			{Steps: inject},
			single(50*time.Millisecond, cluster.FaultLaunch, t.Node),
		}, recovery...)
	}

	var stages []stage
	if rule.Ops&cluster.OpsRead != 0 { // reads must miss the cache to reach the disk
		stages = flushStages(t)
	}
	stages = append(stages, stage{Wait: t.Quiet, Steps: inject, InSync: true})
	if injectsErrors { // FaultScrub reads all users, and would not finish on a hanging disk
		stages = append(stages, single(0, cluster.FaultScrub, t.Node))
	}

	// In most trials, follow the failed syncs of a running node with a power loss.
	if t.Kind == trialSyncError && variant < 3 {
		return append(stages,
			single(t.Lasts/2, cluster.FaultKill, t.Node),
			stage{Steps: []cluster.Step{{Kind: cluster.FaultLose, Node: t.Node, Chance: t.Draw >> 16}}},
			single(t.Lasts/2, cluster.FaultStart, t.Node))
	}

	return append(stages, recovery...)
}

// soleCopyStages corrupts the only current replica of a shard. It kills another node, so that t.Node leads without a
// backup. It then corrupts t.Node's data, and only afterwards restarts the killed node, whose replica is by then out of
// date.
func soleCopyStages(t Trial, names []string) []stage {
	distance := 1 + choose(t, 0, len(names)-1)
	other := names[(slices.Index(names, t.Node)+distance)%len(names)]

	var stages []stage
	corrupt := flipStep(t)
	switch t.Kind {
	case trialLoneCopy:
		stages = saveCopyStages(t)
		corrupt = cluster.Step{Kind: cluster.FaultPutBack, Node: t.Node}
	case trialLoneTable:
		stages = flushStages(t)
	}
	stages = append(stages, inSync(single(t.Quiet, cluster.FaultKill, other)))

	if t.Kind == trialLoneTorn {
		stages = append(stages, powerLossStages(t, time.Second+t.Lasts, t.Lasts/2, []string{t.Node})...)
	} else {
		stop := stopKinds[choose(t, 1, 2)]
		stages = append(stages,
			single(time.Second+t.Lasts, stop, t.Node),
			stage{Steps: []cluster.Step{corrupt}},
			single(t.Lasts/2, cluster.FaultStart, t.Node))
	}

	return append(stages, single(t.Lasts, cluster.FaultScrub, t.Node), single(0, cluster.FaultStart, other))
}
