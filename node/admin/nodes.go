package admin

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// notLearnt is the error of a command that needs the cluster state before the node has it.
const notLearnt = "this node has not learned the cluster's state since it started"

// handleNodes describes the cluster's nodes, and what a running operation is waiting for.
func handleNodes(wiring *bus.Wiring, _ []string) any {
	report := bus.InspectViews(&wiring.Peers)
	if !report.Learnt {
		return ErrorResponse{notLearnt, "a retry on another node"}
	}
	if bus.Drained(&wiring.Node) {
		// A drained node stops receiving the cluster state when it is removed. Its last state would wrongly show the
		// drain as still running.
		return ErrorResponse{wiring.Config.Name + " has been drained and has left the cluster",
			"a retry on another node"}
	}

	state := withTopology(wiring, report.State)
	moves := shard.Moves(&state.Topology, state.Views)
	nodes := describeNodes(&state, shard.Outcome(state.Topology))
	if nodes.Operation == nil {
		return nodes
	}

	presence := make([]views.Presence, len(state.Members))
	for node, up := range connectedNodes(wiring) {
		if !up && node < len(presence) {
			presence[node] = views.Gone
		}
	}
	step := views.NextStep(&state, moves, presence)
	nodes.Operation.Waiting = step.Waiting
	if step.Remove != 0 { // only the Raft leader knows whose consent is missing
		nodes.Operation.Waiting = state.Topology.Slots[shard.NodeOf(step.Remove)].Name +
			" is removed once every shard is served, and it has given up its copies or is dead"
	}

	return nodes
}

// withTopology returns state with its topology filled in. A cluster whose nodes have never changed stores no topology,
// so in that case it is derived from this node's settings. In a copy of a cluster, the settings also replace the
// addresses that were inherited from the original, so the copy's first change replaces them all at once (rule R103).
func withTopology(wiring *bus.Wiring, state views.State) views.State {
	state.Topology.Roster = shard.Disinherit(state.Topology.Roster, bus.OwnSince(&wiring.Membership), wiring.Configured)
	if state.Topology.Revision == 0 {
		zones := state.Topology.Zones
		state.Topology = shard.FoundingTopology(wiring.Layout, wiring.Founders)
		state.Topology.Zones = zones
	}

	return state
}

// connectedNodes returns, by node number, whether each node is reachable: true for this node and for every node that it
// has a data connection to.
func connectedNodes(wiring *bus.Wiring) []bool {
	up := make([]bool, shard.MaxNodes)
	for node := range up {
		up[node] = node == wiring.Self || bus.Connected(wiring.Links, node)
	}

	return up
}

// describeNodes builds the response to NODES from a cluster state: the nodes, and any running operation that adds,
// drains or replaces one. final is the result of shard.Outcome.
func describeNodes(state *views.State, final shard.Ending) *textapi.Nodes {
	t := &state.Topology
	nodes := &textapi.Nodes{Revision: t.Revision, Index: state.Index, Removed: describeRemoved(state)}
	nodes.Zones = shard.JudgeZones(&final.Topology, final.Targets)
	for _, node := range final.Ring {
		nodes.Ring = append(nodes.Ring, t.Slots[node].Name)
	}

	counts := make([]textapi.Node, len(t.Slots))
	for s, v := range state.Views {
		counts[v.Leader].Leads++
		counts[v.Backup].Backs++
		counts[final.Targets[s][0]].Target++
		counts[final.Targets[s][1]].Target++
	}
	for node, slot := range t.Slots {
		if slot.Status == shard.SlotEmpty {
			continue
		}

		entry := counts[node]
		entry.Name = slot.Name
		entry.Address = slot.Address
		entry.Zone = shard.ZoneOf(t.Zones, node)
		entry.Status = shard.SlotStatusNames[slot.Status]
		entry.Member = node < len(state.Members) && state.Members[node] != 0
		nodes.Nodes = append(nodes.Nodes, entry)
	}

	// A healing lasts as long as a node is dead. Once it has nothing to move, it is not shown, so that no tool
	// waits for its end.
	moves := slices.Concat(shard.Moves(t, state.Views), final.Later)
	idle := t.Operation.Healing && len(moves) == 0 && len(t.Ring) < len(final.Ring)
	if t.Operation.Kind == shard.NoOperation || idle {
		return nodes
	}

	nodes.Operation = &textapi.Operation{
		Kind:      shard.OperationNames[t.Operation.Kind],
		Cancelled: t.Operation.Cancelled,
		Healing:   t.Operation.Healing,
		Joining:   shard.SlotAt(t.Slots, shard.SlotWith(t.Slots, shard.SlotJoining)).Name,
		Leaving:   shard.SlotAt(t.Slots, shard.SlotWith(t.Slots, shard.SlotLeaving)).Name,
		Replicas:  t.Operation.Replicas + len(final.Later),
		Moves:     []textapi.Move{},
	}
	for _, m := range moves {
		nodes.Operation.Moves = append(nodes.Operation.Moves, textapi.Move{Shard: m.Shard, From: t.Slots[m.From].Name,
			To: t.Slots[m.To].Name, Active: t.Learners[m.Shard] == m.To})
	}

	return nodes
}

// describePlacement judges the zones by where the replicas are now.
func describePlacement(state views.State) textapi.Placement {
	var pairs [][2]int
	for _, v := range state.Views {
		pairs = append(pairs, [2]int{v.Leader, v.Backup})
	}

	p := textapi.Placement{Index: state.Index, Zones: shard.JudgeZones(&state.Topology, pairs)}
	if state.Topology.Operation.Kind == shard.NoOperation {
		_, p.Improvable = shard.Reorder(state.Topology)
	}

	return p
}

// handleMoves lists the progress of the replicas that this node, as their leader, is copying to other nodes.
func handleMoves(wiring *bus.Wiring, _ []string) any {
	list := []textapi.Progress{}
	for _, info := range bus.InspectReplicas(&wiring.Replicas) {
		r := &info.State
		l := r.Learner
		if l == nil {
			continue
		}

		progress := textapi.Progress{
			Move:      textapi.Move{Shard: r.Shard, From: r.Peer, To: l.Name, Active: true},
			Phase:     "log",
			Users:     info.Users,
			SentUsers: l.Users - min(l.Users, info.Reserved), // a snapshot begins with the reservations
			Lag:       r.Log.Applied - min(r.Log.Applied, l.Stored),
			Seconds:   float64(info.Now-l.Since) / float64(time.Second),
			Stalled:   replica.LearnerBlocked(r),
		}
		switch {
		case !l.Compared:
			progress.Phase = "connecting"
		case l.Snapshot || l.Owed:
			progress.Phase = "snapshot"
		case l.Near:
			progress.Phase = "cutover"
		}
		if progress.Stalled == "" {
			progress.Stalled = replica.LearnerDelay(r, info.Now)
		}

		list = append(list, progress)
	}

	return list
}
