package fault

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/shard"
	"tandem/wire/textapi"
)

// KillTargets lists the possible kills during a change of the nodes, as "phase: role". The role selects the node to
// kill in that phase. The list is read-only.
var KillTargets = []string{
	"join: node", "join: Raft leader",
	"snapshot: leader", "snapshot: old backup", "snapshot: learner", "snapshot: Raft leader",
	"log: leader", "log: old backup", "log: learner", "log: Raft leader",
	"cutover: leader", "cutover: old backup", "cutover: learner", "cutover: Raft leader",
	"removal: node", "removal: Raft leader",
}

// A killed node stays down for a random time in this range. The range is wide enough that some restarts come before the
// other nodes have taken over, and some after.
const (
	minDowntime = 20 * time.Millisecond
	maxDowntime = 700 * time.Millisecond
)

// observe asks the node at addr for the current phase of the operation. For each entry of KillTargets in that phase, it
// returns the node that has the entry's role. If a query fails, it returns no targets. move is the zero value unless a
// shard is moving.
func observe(addr string) (targets map[string]textapi.Node, move textapi.Progress) {
	status, _ := dev.QueryStatus(addr)
	listed, _ := dev.QueryJSON[textapi.Nodes](addr, "NODES")
	op := listed.Operation
	if op == nil {
		return nil, move
	}

	nodes := map[string]textapi.Node{}
	for _, node := range listed.Nodes {
		nodes[node.Name] = node
	}
	raftLeader := nodes[textapi.RaftLeader(&status)]

	if joining := nodes[op.Joining]; op.Joining != "" && !joining.Member {
		return map[string]textapi.Node{"join: node": joining, "join: Raft leader": raftLeader}, move
	}
	if op.Leaving != "" && len(op.Moves) == 0 {
		return map[string]textapi.Node{"removal: node": nodes[op.Leaving], "removal: Raft leader": raftLeader}, move
	}

	// Ask every node, because only a shard's leader reports the shard's move. Query this last, so that the phase has
	// little time to change before the kill.
	for _, leader := range listed.Nodes {
		moves, _ := dev.QueryJSON[[]textapi.Progress](leader.Address, "MOVES")
		if len(moves) > 0 {
			m := moves[0]
			return map[string]textapi.Node{m.Phase + ": leader": leader, m.Phase + ": old backup": nodes[m.From],
				m.Phase + ": learner": nodes[m.To], m.Phase + ": Raft leader": raftLeader}, m
		}
	}

	return nil, move
}

// needsLogPhase reports whether a kill in the log phase of a move is still needed. needed has the number of outstanding
// kills for each target, and killed lists the targets already hit in this operation.
func needsLogPhase(needed map[string]int, killed []string) bool {
	return slices.ContainsFunc(KillTargets, func(target string) bool {
		return strings.HasPrefix(target, "log:") && needed[target] > 0 && !slices.Contains(killed, target)
	})
}

// chooseVictim returns the available target with the most outstanding kills, and its node. It skips the targets in
// killed, and returns "" if no other target needs a kill.
func chooseVictim(available map[string]textapi.Node, needed map[string]int, killed []string) (string, textapi.Node) {
	best := ""
	for _, target := range KillTargets {
		if available[target].Name != "" && needed[target] > needed[best] && !slices.Contains(killed, target) {
			best = target
		}
	}

	return best, available[best]
}

// killAndRestart kills a node and restarts it after a random downtime. It then waits until the cluster is in sync, so
// that faults do not overlap. staying has the addresses of the nodes that remain in the cluster.
func killAndRestart(o operation, victim textapi.Node, staying []string) error {
	if err := o.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: victim.Name}); err != nil {
		return err
	}
	time.Sleep(randomDuration(o.random, minDowntime, maxDowntime))

	if err := o.site.Do(cluster.Step{Kind: cluster.FaultLaunch, Node: victim.Name}); err != nil {
		return err
	}
	if err := cluster.AwaitResponse(o.site, victim.Address); err != nil {
		return err
	}

	return cluster.AwaitSync(staying, o.site.Limit)
}

// A shard moves as a snapshot, followed by a log phase that sends the writes made meanwhile. The log phase occurs only
// if there were several hundred such writes, more than a steady load makes. To provoke that phase, each shard gets
// extra users (the ballast), which are all updated during the snapshot. These users are not part of the workload, and
// updating them does not change the count of users.
const (
	ballastPerShard = 600
	ballastNameSize = 1000
)

// ballast returns, by shard, the extra users whose updates give a shard's move a log phase.
func ballast() [][]workload.User {
	layout := rig.DefaultLayout
	name := strings.Repeat("b", ballastNameSize)

	users := make([][]workload.User, layout.Shards)
	for i, left := 0, layout.Shards*ballastPerShard; left > 0; i++ {
		id := "ballast-" + strconv.Itoa(i)
		if s, _ := shard.ShardOf(layout, id); len(users[s]) < ballastPerShard {
			users[s] = append(users[s], workload.User{ID: id, Name: name, Email: id + "@example.org"})
			left--
		}
	}

	return users
}

// CreateBallast creates the users of ballast, and returns their number.
func CreateBallast(p dev.Plan, timeout time.Duration) (created uint64, err error) {
	absent := func(r target.BatchResult) bool {
		return r.Status != http.StatusCreated && r.Status != http.StatusConflict
	}
	deadline := time.Now().Add(timeout)

	for _, users := range ballast() {
		results, err := writeBallast(p, "create", users)
		for err != nil || slices.ContainsFunc(results, absent) {
			if time.Now().After(deadline) {
				return created, fmt.Errorf("%w: the extra users for --kills were not created within %v (--settle), error: %v",
					cluster.ErrFault, timeout, err)
			}

			time.Sleep(load.RetryPause)
			results, err = writeBallast(p, "create", users)
		}
		created += uint64(len(users))
	}

	return created, nil
}

func writeBallast(p dev.Plan, op string, users []workload.User) ([]target.BatchResult, error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: target.PageTimeout}
	return target.PostWrites(client, "http://"+p.HTTP, op, users)
}
