package fault

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/wire/textapi"
)

// KindKills is the kind of trial that kills nodes during changes of the cluster. It alternately adds and drains a node,
// until each role has been killed Trial.Kills times in each phase (see KillTargets).
const KindKills = "kills"

// maxMisses is the number of consecutive operations without a kill after which a KindKills trial gives up. In a cluster
// with little data, some phases of an operation are too short to be hit.
const maxMisses = 10

// IsResize reports whether a kind of trial changes the cluster's nodes.
func IsResize(kind string) bool {
	return kind == KindAdd || kind == KindDrain || kind == KindReplace || kind == KindHeal || kind == KindKills
}

// PlanResize returns one round of trials: one for each entry of kinds, followed by a KindKills trial if kills is not 0.
// rest is the pause before each operation, and also the time that a drained node gets to free its space.
func PlanResize(kinds []string, kills int, rest time.Duration, seed uint64) []Trial {
	random := rand.New(rand.NewPCG(seed, 0x2e51))

	var trials []Trial
	for _, kind := range kinds {
		trials = append(trials, Trial{Kind: kind, Quiet: rest, Lasts: rest, Draw: random.Uint64()})
	}
	if kills > 0 {
		trials = append(trials, Trial{Kind: KindKills, Quiet: rest, Kills: kills, Draw: random.Uint64()})
	}

	trials[len(trials)-1].EndRound = true
	return trials
}

// runResizeTrial adds, drains or replaces a node, repeatedly in a KindKills trial. After each operation it sends an
// event with the result.
func runResizeTrial(r trialRun) error {
	t := r.trial
	if rig.Sleep(r.ctx, t.Quiet) != nil {
		return nil
	}
	r.events <- load.Event{Kind: t.Kind, Text: t.Kind, At: time.Since(r.begin)}

	o := operation{trialRun: r, kind: t.Kind, kills: map[string]int{}, random: rand.New(rand.NewPCG(t.Draw, 0))}
	if t.Kind == KindKills {
		o.kind = KindAdd
		o.ballast = ballast()
		for _, target := range KillTargets {
			o.kills[target] = t.Kills
		}
	}

	for misses := 1; ; misses++ {
		c, err := beginChange(o)
		if err == nil {
			began := time.Now()
			c.result.Kills, err = supervise(o, c, func(listed textapi.Nodes) bool { return HasFinished(listed, c.request) })
			c.result.Took, c.result.End = time.Since(began), time.Since(r.begin)
		}
		result := c.result
		if err == nil {
			result, err = finishChange(o, c)
		}
		if errors.Is(err, dev.ErrInterrupted) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s (kills: %q): %w", result.Text, result.Kills, err)
		}

		r.events <- load.Event{Kind: t.Kind, Text: result.Text + " finished", Heal: true, At: time.Since(r.begin),
			Resize: &result}

		for _, target := range result.Kills {
			misses = 0
			o.kills[target]--
			if o.kills[target] == 0 {
				delete(o.kills, target)
			}
		}
		if len(o.kills) == 0 || misses == maxMisses {
			return nil
		}

		o.kind = map[string]string{KindAdd: KindDrain, KindDrain: KindAdd}[o.kind]
	}
}

// The kinds of operation that change a cluster's nodes.
const (
	KindAdd     = "add"
	KindDrain   = "drain"
	KindReplace = "replace" // kills the old node permanently, then replaces it with a new one
)

// errStuck means that an operation made no progress for longer than Site.Limit.
var errStuck = errors.New("the operation that changes the nodes makes no progress")

// How often a running operation is polled: aimInterval while a kill is pending, and otherwise pollInterval. aimInterval
// is short because the cutover phase of a move lasts only about 130 ms.
const (
	pollInterval = 250 * time.Millisecond
	aimInterval  = 5 * time.Millisecond
)

// operation describes how a trial adds, drains or replaces one node. site.Limit is also how long the operation may go
// without progress.
type operation struct {
	trialRun
	kind    string
	kills   map[string]int    // outstanding kills for each entry of KillTargets; an operation makes at most one of each
	random  *rand.Rand        // chooses the node to remove, and how long a killed node stays down
	ballast [][]workload.User // needed only with kills, and these users must exist
}

// change is an operation that has begun.
type change struct {
	request cluster.Change
	former  []textapi.Node // the nodes before the operation
	before  []cluster.View // their views
	result  load.ResizeResult
}

// beginChange starts the node that joins, if any, and has the cluster begin an operation.
func beginChange(o operation) (change, error) {
	c := change{request: cluster.Change{Action: o.kind}}
	c.result = load.ResizeResult{Text: o.kind, At: time.Since(o.begin)}

	listed, err := cluster.ListNodes(o.site.Plan)
	if err != nil {
		return c, err
	}
	if len(listed.Nodes) == 0 {
		return c, fmt.Errorf("%w: the gateway lists no nodes", cluster.ErrFault)
	}
	before, problem := cluster.AskSync(listed.Nodes[0].Address)
	if len(before) == 0 {
		return c, fmt.Errorf("%w: %s", cluster.ErrFault, problem)
	}
	c.former, c.before = listed.Nodes, before

	c.result.Nodes = len(c.former)
	if o.kind != KindAdd {
		c.request.Node = c.former[o.random.IntN(len(c.former))].Name
	}
	if o.kind == KindAdd || o.kind == KindReplace {
		c.result.Nodes++
		c.request.Name, c.request.Address, err = cluster.StartJoining(o.site, o.trial.Bin, c.former)
	}
	c.result.Text = strings.Join(strings.Fields(o.kind+" "+c.request.Node+" "+c.request.Name), " ")
	if err != nil {
		return c, err
	}

	// At least one node's share of the replicas must move. That share is all replicas (two per shard) divided by the
	// number of nodes, including the one that joins or leaves.
	c.result.Minimum = float64(2*len(before)) / float64(len(c.former))
	switch o.kind {
	case KindAdd:
		c.result.Minimum = float64(2*len(before)) / float64(c.result.Nodes)
	case KindDrain:
		c.result.DiskBefore, err = cluster.DiskUsage(filepath.Join(o.site.Plan.Dir, c.request.Node))
	case KindReplace, KindHeal:
		err = o.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: c.request.Node})
	}
	if err != nil || o.kind == KindHeal {
		return c, err
	}
	return c, cluster.ChangeNodes(o.site.Plan, c.request)
}

// finishChange waits until the cluster is in sync after an operation, and completes the result. It gives a drained node
// time to free its space, measures its data directory, and stops it.
func finishChange(o operation, c change) (load.ResizeResult, error) {
	addrs := cluster.Addresses(o.site.Plan)
	err := cluster.AwaitSync(addrs, o.site.Limit)
	if err != nil {
		return c.result, err
	}
	after, _ := cluster.AskSync(addrs[0])
	c.result.Moved = countMoved(c.before, after)
	if o.kind != KindDrain {
		return c.result, nil
	}

	_ = rig.Sleep(o.ctx, o.trial.Lasts)
	c.result.DiskAfter, err = cluster.DiskUsage(filepath.Join(o.site.Plan.Dir, c.request.Node))
	return c.result, errors.Join(err, o.site.Do(cluster.Step{Kind: cluster.FaultTerm, Node: c.request.Node}))
}

// supervise waits until the nodes satisfy done, and meanwhile makes the kills in o.kills. It returns the entries of
// KillTargets that it hit.
func supervise(o operation, c change, done func(textapi.Nodes) bool) (killed []string, err error) {
	var staying []string
	for _, node := range c.former {
		if node.Name != c.request.Node {
			staying = append(staying, node.Address)
		}
	}

	var revision uint64
	for deadline := time.Now().Add(o.site.Limit); o.ctx.Err() == nil; {
		listed, err := cluster.ListNodes(o.site.Plan)
		if err == nil && done(listed) {
			return killed, nil
		}

		if listed.Revision > revision {
			revision = listed.Revision
			deadline = time.Now().Add(o.site.Limit)
		}
		if died := o.site.Do(cluster.Step{Kind: cluster.FaultLook}); died != nil {
			return killed, died
		}
		if time.Now().After(deadline) {
			return killed, fmt.Errorf("%w for %v (--sync-timeout): %+v, error: %v", errStuck, o.site.Limit,
				listed.Operation, err)
		}

		if len(o.kills) == 0 {
			time.Sleep(pollInterval)
			continue
		}

		for until := time.Now().Add(pollInterval); time.Now().Before(until); time.Sleep(aimInterval) {
			available, move := observe(staying[0])
			target, victim := chooseVictim(available, o.kills, killed)
			if target == "" && move.Phase == "snapshot" && needsLogPhase(o.kills, killed) {
				// Write enough during the snapshot that the move needs a log phase. If the writes fail, try again in a
				// later move.
				_, _ = writeBallast(o.site.Plan, "update", o.ballast[move.Shard])
			}
			if target == "" {
				continue
			}

			killed = append(killed, target)
			if err := killAndRestart(o, victim, staying); err != nil {
				return killed, fmt.Errorf("kill %s as %s: %w", victim.Name, target, err)
			}
		}
	}

	return killed, dev.ErrInterrupted
}

// HasFinished reports whether a list of nodes shows that a change is complete. It checks the nodes as well as the
// absence of a running operation, because the list may come from a node that has not learned of the change yet.
func HasFinished(listed textapi.Nodes, change cluster.Change) bool {
	added := slices.ContainsFunc(listed.Nodes, func(n textapi.Node) bool { return n.Name == change.Name })
	removed := !slices.ContainsFunc(listed.Nodes, func(n textapi.Node) bool { return n.Name == change.Node })

	return listed.Operation == nil && (added || change.Name == "") && removed
}

// countMoved returns how many replicas are on a node that did not hold their shard before.
func countMoved(before, after []cluster.View) (moved int) {
	for s := range min(len(before), len(after)) {
		for _, node := range []string{after[s].Leader, after[s].Backup} {
			if node != before[s].Leader && node != before[s].Backup {
				moved++
			}
		}
	}

	return moved
}
