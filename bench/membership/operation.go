package membership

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
	"tandem/bench/shutdown"
	"tandem/bench/workload"
	"tandem/wire/resize"
)

// The kinds of operation.
const (
	Add     = "add"
	Drain   = "drain"
	Replace = "replace" // the old node is first killed for good
)

// ErrStuck means that an operation did not finish by itself.
var ErrStuck = errors.New("the operation makes no progress")

// How often a running operation is observed. A cutover lasts about 130 ms, so aiming a kill needs a short interval.
const (
	pollInterval = 250 * time.Millisecond
	aimInterval  = 5 * time.Millisecond
)

// Operation describes an operation to run.
type Operation struct {
	Kind   string
	Site   cluster.Site   // its Limit also bounds the time between two steps of the operation
	Bin    string         // the directory of the new node's binary; "" for that of the cluster
	Linger time.Duration  // how long a drained node keeps running before its disk usage is measured
	Kills  map[string]int // how many kills each of Targets still needs; at most one of each is made
	Random *rand.Rand     // chooses the node to remove, and how long a killed node stays down
	Start  time.Time      // the origin of the times in the result
	Quit   <-chan struct{}

	Ballast [][]workload.User // the result of Ballast, if there are Kills; the cluster must have these users
}

// Run carries out an operation, and returns when the cluster is in sync and a drained node has been stopped.
func Run(o Operation) (load.ResizeResult, error) {
	result := load.ResizeResult{Text: o.Kind, At: time.Since(o.Start)}
	listed, err := cluster.ListNodes(o.Site.Plan)
	if err != nil {
		return result, err
	}
	if len(listed.Nodes) == 0 {
		return result, fmt.Errorf("%w: the gateway lists no nodes", cluster.ErrFault)
	}
	before, problem := cluster.AskSync(listed.Nodes[0].Address)
	if len(before) == 0 {
		return result, fmt.Errorf("%w: %s", cluster.ErrFault, problem)
	}

	change := cluster.Change{Action: o.Kind}
	result.Nodes = len(listed.Nodes)
	if o.Kind != Add {
		change.Node = listed.Nodes[o.Random.IntN(len(listed.Nodes))].Name
	}
	if o.Kind != Drain {
		result.Nodes++
		change.Name, change.Address, err = cluster.StartJoining(o.Site, o.Bin, listed.Nodes)
	}
	result.Text = strings.Join(strings.Fields(o.Kind+" "+change.Node+" "+change.Name), " ")
	if err != nil {
		return result, err
	}

	// The node that joins or leaves has its share of the replicas in the larger of the two clusters.
	result.Minimum = float64(2*len(before)) / float64(len(listed.Nodes))
	oldData := filepath.Join(o.Site.Plan.Dir, change.Node)
	switch o.Kind {
	case Add:
		result.Minimum = float64(2*len(before)) / float64(result.Nodes)
	case Drain:
		result.DiskBefore, _, err = cluster.DiskUsage(oldData)
	case Replace:
		err = o.Site.Do(cluster.Step{Kind: cluster.FaultKill, Node: change.Node})
	}
	if err != nil {
		return result, err
	}

	if err = cluster.ChangeNodes(o.Site.Plan, change); err != nil {
		return result, err
	}
	began := time.Now()
	result.Kills, err = supervise(o, change, listed.Nodes)
	result.Took = time.Since(began)
	result.End = time.Since(o.Start)
	if err != nil {
		return result, err
	}

	addrs := cluster.Addresses(o.Site.Plan)
	if err = cluster.AwaitSync(addrs, o.Site.Limit); err != nil {
		return result, err
	}
	after, _ := cluster.AskSync(addrs[0])
	result.Moved = countMoved(before, after)

	if o.Kind == Drain {
		result.DiskAfter, err = retire(o, change.Node, oldData)
	}
	return result, err
}

// supervise waits until an operation has finished, and returns the targets that it killed meanwhile. former lists the
// nodes from before the operation.
func supervise(o Operation, change cluster.Change, former []resize.Node) (killed []string, err error) {
	var staying []string
	for _, node := range former {
		if node.Name != change.Node {
			staying = append(staying, node.Address)
		}
	}

	var revision uint64
	for deadline := time.Now().Add(o.Site.Limit); !shutdown.Requested(o.Quit); {
		listed, err := cluster.ListNodes(o.Site.Plan)
		if err == nil && hasFinished(listed, change) {
			return killed, nil
		}

		if listed.Revision > revision {
			revision = listed.Revision
			deadline = time.Now().Add(o.Site.Limit)
		}
		if died := o.Site.Do(cluster.Step{Kind: cluster.FaultLook}); died != nil {
			return killed, died
		}
		if time.Now().After(deadline) {
			return killed, fmt.Errorf("%w for %v (--sync-timeout): %+v, error: %v", ErrStuck, o.Site.Limit,
				listed.Operation, err)
		}

		if len(o.Kills) == 0 {
			time.Sleep(pollInterval)
			continue
		}

		for until := time.Now().Add(pollInterval); time.Now().Before(until); time.Sleep(aimInterval) {
			available, move := observe(staying[0])
			target, victim := choose(available, o.Kills, killed)
			if target == "" && move.Phase == "snapshot" && needsLogPhase(o.Kills, killed) {
				_, _ = writeBallast(o.Site.Plan, "update", o.Ballast[move.Shard]) // on failure, the next move is tried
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

	return killed, cluster.ErrInterrupted
}

// hasFinished reports whether a list of nodes shows the end of a change. The absence of an operation is not enough,
// because the list may come from a node that has not learned of the change yet.
func hasFinished(listed resize.Nodes, change cluster.Change) bool {
	added := slices.ContainsFunc(listed.Nodes, func(n resize.Node) bool { return n.Name == change.Name })
	removed := !slices.ContainsFunc(listed.Nodes, func(n resize.Node) bool { return n.Name == change.Node })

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

// retire gives a drained node time to free its space, measures its data directory, and stops it.
func retire(o Operation, name, dir string) (bytes uint64, err error) {
	select {
	case <-time.After(o.Linger):
	case <-o.Quit:
	}

	bytes, _, err = cluster.DiskUsage(dir)
	return bytes, errors.Join(err, o.Site.Do(cluster.Step{Kind: cluster.FaultTerm, Node: name}))
}
