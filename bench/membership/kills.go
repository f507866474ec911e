package membership

import (
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/cluster/textport"
	"tandem/wire/resize"
)

// Targets lists the roles to kill, each with the phase in which to kill it. The table never changes.
var Targets = []string{
	"join: node", "join: Raft leader",
	"snapshot: leader", "snapshot: old backup", "snapshot: learner", "snapshot: Raft leader",
	"log: leader", "log: old backup", "log: learner", "log: Raft leader",
	"cutover: leader", "cutover: old backup", "cutover: learner", "cutover: Raft leader",
	"removal: node", "removal: Raft leader",
}

// The range of times for which a killed node stays down. It includes restarts before and after a takeover.
const (
	minDowntime = 20 * time.Millisecond
	maxDowntime = 700 * time.Millisecond
)

// observe returns the node that each of Targets refers to right now, as seen from the node at addr. It omits the
// targets of other phases. A failed query yields no targets. move is the zero value unless a shard is moving.
func observe(addr string) (targets map[string]resize.Node, move resize.Progress) {
	status, _ := textport.QueryJSON[struct{ Raft struct{ Leader string } }](addr, "STATUS")
	listed, _ := textport.QueryJSON[resize.Nodes](addr, "NODES")
	op := listed.Operation
	if op == nil {
		return nil, move
	}

	nodes := map[string]resize.Node{}
	for _, node := range listed.Nodes {
		nodes[node.Name] = node
	}
	raftLeader := nodes[status.Raft.Leader]

	if joining := nodes[op.Joining]; op.Joining != "" && !joining.Member {
		return map[string]resize.Node{"join: node": joining, "join: Raft leader": raftLeader}, move
	}
	if op.Leaving != "" && len(op.Moves) == 0 {
		return map[string]resize.Node{"removal: node": nodes[op.Leaving], "removal: Raft leader": raftLeader}, move
	}

	// Only a shard's leader reports its move. The kill follows this query at once.
	for _, leader := range listed.Nodes {
		moves, _ := textport.QueryJSON[[]resize.Progress](leader.Address, "MOVES")
		if len(moves) > 0 {
			m := moves[0]
			return map[string]resize.Node{m.Phase + ": leader": leader, m.Phase + ": old backup": nodes[m.From],
				m.Phase + ": learner": nodes[m.To], m.Phase + ": Raft leader": raftLeader}, m
		}
	}

	return nil, move
}

// needsLogPhase reports whether a target of the phase "log" needs a kill and is not among those already killed.
func needsLogPhase(needed map[string]int, killed []string) bool {
	return slices.ContainsFunc(Targets, func(target string) bool {
		return strings.HasPrefix(target, "log:") && needed[target] > 0 && !slices.Contains(killed, target)
	})
}

// choose returns the available target that needs the most kills, except those already killed, or "" if none needs any.
func choose(available map[string]resize.Node, needed map[string]int, killed []string) (string, resize.Node) {
	best := ""
	for _, target := range Targets {
		if available[target].Name != "" && needed[target] > needed[best] && !slices.Contains(killed, target) {
			best = target
		}
	}

	return best, available[best]
}

// killAndRestart returns when the nodes at the addresses staying are in sync again, so that faults do not overlap.
func killAndRestart(o Operation, victim resize.Node, staying []string) error {
	if err := o.Site.Do(cluster.Step{Kind: cluster.FaultKill, Node: victim.Name}); err != nil {
		return err
	}
	time.Sleep(minDowntime + time.Duration(o.Random.Int64N(int64(maxDowntime-minDowntime))))

	if err := o.Site.Do(cluster.Step{Kind: cluster.FaultLaunch, Node: victim.Name}); err != nil {
		return err
	}
	if err := cluster.AwaitResponse(o.Site, victim.Address); err != nil {
		return err
	}

	return cluster.AwaitSync(staying, o.Site.Limit)
}
