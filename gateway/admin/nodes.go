package admin

import (
	"cmp"
	"errors"
	"slices"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// shardFacts is what the replicas of a shard report.
type shardFacts struct {
	sized   bool   // a complete replica has reported bytes and raw
	bytes   uint64 // size of the smaller complete replica
	raw     uint64 // its size before compression
	differs string // how the replicas differ; "" if no difference is known

	leader  string            // the leader's name; "" if it has not responded
	lagging string            // the backup's name, if it is out of sync
	repair  textapi.Repair    // zero if no repair is reported
	move    *textapi.Progress // nil if no move is reported

	leaderServes, backupServes bool // the replica is complete, and allowed to serve
}

// DescribeNodes combines a cluster state with what the nodes report about themselves.
func DescribeNodes(survey NodeSurvey, state *textapi.Nodes) api.ClusterNodes {
	described := api.ClusterNodes{
		Cluster:  survey.cluster.Router.Config.Cluster,
		Shards:   survey.cluster.Router.Layout.Shards,
		TLS:      survey.cluster.Certs.On(),
		Revision: state.Revision,
		Ring:     state.Ring,
	}
	for _, n := range state.Nodes {
		described.Nodes = append(described.Nodes, describeNode(survey, n))
	}
	if state.Operation == nil {
		return described
	}

	facts := gatherFacts(survey)
	o := describeOperation(state.Operation, facts)
	described.Operation = o
	o.Stalled, o.Action = findStall(described, facts)
	o.Action = withCancel(o, o.Action)

	// After the last move, only the removal of the leaving node remains. That always takes a moment, so it is not a
	// stall until MarkIdle finds that it has lasted.
	if o.Leaving != "" && len(o.Moves) == 0 {
		wait := removalWait(survey, o.Leaving, facts, shardProblems(described, facts))
		o.Waiting = cmp.Or(wait.What, o.Waiting)
		o.IdleAction = cmp.Or(withCancel(o, wait.Action), o.Action)
		o.Stalled, o.Action = "", ""
	}

	for _, n := range described.Nodes {
		switch {
		case n.Status == shard.SlotStatusNames[shard.SlotJoining] && n.Name != o.Joining:
			o.AlsoJoining = append(o.AlsoJoining, n.Name)
		case n.Status == shard.SlotStatusNames[shard.SlotLeaving] && n.Name != o.Leaving:
			o.AlsoLeaving = append(o.AlsoLeaving, n.Name)
		}
		if isStarting(n) { // the nodes' own reason says to start it
			o.Waiting = n.Name + " is running, but has not joined yet"
		}
	}
	if joiner, ok := removedJoiner(survey, state); ok {
		o.Waiting = joiner.Name + " is about to replace its old store; if that takes over a " +
			"minute, start it with an empty directory"
	}

	return described
}

// isStarting reports whether a new node runs but is no member yet. It opens its data again once it has its number.
func isStarting(n api.ClusterNode) bool {
	return n.Status == shard.SlotStatusNames[shard.SlotJoining] && !n.Member && (n.Up || n.Opening)
}

// describeNode combines a node's entry in the cluster state with its report. A node whose address is being changed
// has two reports, of which the first that succeeded counts.
func describeNode(survey NodeSurvey, n textapi.Node) api.ClusterNode {
	node := api.ClusterNode{Name: n.Name, Address: n.Address, Status: n.Status, Member: n.Member, Leads: n.Leads,
		Backs: n.Backs, Target: n.Target, Zone: n.Zone, Reason: "this gateway has not learned of the node yet"}

	peers := peerReports{}
	for _, r := range append(slices.Clone(survey.reports), survey.newcomer) {
		peers[r.status.Node] = r.status.Peers

		switch {
		case r.route.Name != n.Name || node.Up:
		case r.err != nil:
			node.Reason = r.err.Error()
			node.Opening = errors.Is(r.err, errOpening)
		default:
			node.Up = true
			node.Reason = ""
			if r.route.Address != n.Address {
				node.ReachedAt = r.route.Address
			}
			node.FreeBytes = r.status.FreeBytes
			for _, replica := range r.replicas {
				node.Bytes += replica.Bytes
			}
		}
	}
	node.Late = latenessOf(peers, n.Name)

	return node
}

// gatherFacts groups the nodes' reports on replicas, moves and repairs by shard.
func gatherFacts(survey NodeSurvey) map[int]shardFacts {
	facts := map[int]shardFacts{}

	for _, r := range survey.reports {
		for _, replica := range r.replicas {
			f := facts[replica.Shard]
			isLeader, isBackup := replica.Role == "leader", replica.Role == "backup"
			if isLeader || isBackup {
				f.differs = cmp.Or(f.differs, replica.Differs)
			}
			if isLeader {
				f.leader = r.route.Name
			}
			if isLeader && !replica.InSync {
				f.lagging = replica.Peer
			}

			// What one replica has more than the other is overhead that a move does not copy. In particular, a replica
			// that has just moved is still in a memtable, where it can take ten times its size.
			complete := isLeader || (isBackup && replica.InSync)
			if complete && (!f.sized || replica.Bytes < f.bytes) {
				f.sized = true
				f.bytes, f.raw = replica.Bytes, replica.RawBytes
			}
			if complete && !replica.NotServing {
				f.leaderServes = f.leaderServes || isLeader
				f.backupServes = f.backupServes || isBackup
			}
			facts[replica.Shard] = f
		}

		for _, move := range r.moves {
			f := facts[move.Shard]
			f.move = &move
			facts[move.Shard] = f
		}
		for _, repair := range r.repairs {
			f := facts[repair.Shard]
			f.repair = repair
			facts[repair.Shard] = f
		}
	}

	return facts
}
