package admin

import (
	"cmp"
	"errors"
	"slices"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire/textapi"
)

// minSpeedSample is how many seconds the transfer of a snapshot must have run before the time estimate uses its
// measured speed instead of the default speed.
const minSpeedSample = 3

// shardFacts is what the replicas of a shard report.
type shardFacts struct {
	sized   bool
	bytes   uint64 // size of the smaller complete replica
	raw     uint64 // its size before compression
	differs string

	leader  string // the leader's name; "" if it has not responded
	lagging string // the backup's name, if it is out of sync
	repair  repairStatus
	move    *textapi.Progress

	leaderServes, backupServes bool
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

	if state.Operation != nil {
		facts := gatherFacts(survey)
		o := describeOperation(state.Operation, facts)
		described.Operation = o
		o.Stalled, o.Action = findStall(described, facts)
		o.Action = withCancel(o, o.Action)

		// Every removal waits for a moment, whatever else is wrong. So only MarkIdle calls that a stall.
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
	}

	return described
}

// isStarting reports whether a new node runs but is no member yet. It opens its data again once it has its number.
func isStarting(n api.ClusterNode) bool {
	return n.Status == shard.SlotStatusNames[shard.SlotJoining] && !n.Member && (n.Up || n.Opening)
}

func describeNode(survey NodeSurvey, n textapi.Node) api.ClusterNode {
	node := api.ClusterNode{Name: n.Name, Address: n.Address, Status: n.Status, Member: n.Member, Leads: n.Leads,
		Backs: n.Backs, Target: n.Target, Zone: n.Zone, Reason: "this gateway has not learned of the node yet"}

	for _, r := range append(slices.Clone(survey.reports), survey.newcomer) {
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

	return node
}

// gatherFacts groups the nodes' reports on replicas, moves and repairs by shard.
func gatherFacts(survey NodeSurvey) map[int]shardFacts {
	facts := map[int]shardFacts{}

	for _, r := range survey.reports {
		for _, replica := range r.replicas {
			f := facts[replica.Shard]
			if replica.Role == "leader" || replica.Role == "backup" {
				f.differs = cmp.Or(f.differs, replica.Differs)
			}

			// What one replica has more than the other is overhead that a move does not copy. In particular, a replica
			// that has just moved is still in a memtable, where it can take ten times its size.
			complete := replica.Role == "leader" || replica.Role == "backup" && replica.InSync
			if complete && (!f.sized || replica.Bytes < f.bytes) {
				f.sized = true
				f.bytes, f.raw = replica.Bytes, replica.RawBytes
			}
			if replica.Role == "leader" {
				f.leader = r.route.Name
			}
			if complete && !replica.Stalled {
				f.leaderServes = f.leaderServes || replica.Role == "leader"
				f.backupServes = f.backupServes || replica.Role == "backup"
			}
			if replica.Role == "leader" && !replica.InSync {
				f.lagging = replica.Peer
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

// describeOperation adds progress and estimates to an operation.
func describeOperation(o *textapi.Operation, facts map[int]shardFacts) *api.NodeOperation {
	described := &api.NodeOperation{Kind: o.Kind, Cancelled: o.Cancelled, Joining: o.Joining, Leaving: o.Leaving,
		MovesDone: max(o.Replicas-len(o.Moves), 0), MovesLeft: len(o.Moves), Moves: []api.ReplicaMove{},
		Waiting: o.Waiting, Healing: o.Healing}

	var left, speed float64 // the bytes left to copy, and bytes per second
	for _, m := range o.Moves {
		f := facts[m.Shard]
		move := api.ReplicaMove{Shard: m.Shard, From: m.From, To: m.To, Bytes: f.bytes}
		if m.Active {
			move.Phase = "connecting"
		}
		if p := f.move; m.Active && p != nil && p.To == m.To {
			move.Phase = p.Phase
			move.Done = fractionDone(p)
			if p.Phase == "snapshot" && p.Stalled == "" && p.Seconds >= minSpeedSample {
				speed = move.Done * float64(f.bytes) / p.Seconds
			}
		}

		described.Moves = append(described.Moves, move)
		described.ReplicasLeft += 1 - move.Done
		left += (1 - move.Done) * float64(f.bytes)
	}

	// Count repairs as remaining work too, except those of replicas that a move replaces.
	var sizes []uint64
	for s := range len(facts) {
		f := facts[s]
		replaces := func(m textapi.Move) bool { return m.Shard == s && m.From == f.lagging }
		if f.lagging != "" && !slices.ContainsFunc(o.Moves, replaces) {
			remaining := 1 - float64(f.repair.Done)/float64(f.repair.Done+f.repair.ToGo+1)
			described.Repairs++
			described.ReplicasLeft += remaining
			left += remaining * float64(f.bytes)
		}
		if f.sized {
			sizes = append(sizes, f.bytes)
		}
	}

	// The cluster state does not list finished moves, so estimate their bytes from the median shard size. Ids are
	// hashed, so all shards are about equally large, but a single write adds a whole memtable block to a small one.
	if len(sizes) > 0 {
		slices.Sort(sizes)
		copied := max(float64(o.Replicas)-described.ReplicasLeft, 0)
		described.BytesDone = uint64(copied * float64(sizes[len(sizes)/2]))
	}
	described.BytesLeft = uint64(left)
	described.SecondsLeft = shard.MoveSeconds(described.MovesLeft, described.BytesLeft, speed)

	return described
}

// fractionDone returns how much of a shard the receiving node has stored, from 0 to 1.
func fractionDone(p *textapi.Progress) float64 {
	switch p.Phase {
	case "snapshot":
		return float64(p.SentUsers) / float64(max(p.Users, p.SentUsers, 1))
	case "log":
		return 1 - float64(p.Lag)/float64(max(p.Users, p.Lag, 1))
	case "cutover":
		return 1
	}

	return 0
}
