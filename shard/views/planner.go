package views

import (
	"fmt"
	"slices"

	"tandem/shard"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Presence says how long ago a node was last heard from.
type Presence uint8

// The values of Presence.
const (
	Present Presence = iota
	Late             // silent for Timing.Forget; it may have just failed, and a takeover may be running
	Gone             // silent for Timing.Gone
)

// PlannerStep is the next step of the running operation (adding, draining or replacing a node). At most one field is
// set, and none while a learner is being filled.
type PlannerStep struct {
	Entry   []uint64 // the numbers of a Raft log entry to propose
	Remove  uint64   // member id of the drained store to remove from Raft
	Waiting string   // why no step can be taken now
}

// NextStep decides the next step of the running operation. moves is the result of shard.Moves, and presence is indexed
// by node. The planner keeps no state of its own and every step is a compare-and-set, so a new Raft leader can simply
// continue the operation.
func NextStep(state *State, moves []shard.Move, presence []Presence) PlannerStep {
	t := &state.Topology
	name := func(node int) string { return t.Slots[node].Name }
	receives := func(node int) bool { return state.Members[node] != 0 && presence[node] == Present }

	// If an out-of-sync backup is on a leaving node that is Gone, its shard has only one replica. Replace that backup
	// first, and without a learner (rule R37). A backup that still responds is kept, because it catches up sooner than
	// a new replica can be filled.
	for i, m := range moves {
		v := state.Views[m.Shard]
		first := i == 0 || moves[i-1].Shard != m.Shard
		lost := !v.InSync && t.Slots[v.Backup].Status == shard.SlotLeaving && presence[v.Backup] == Gone
		if first && lost && receives(m.To) {
			return PlannerStep{Entry: entryNumbers(EntryLearner, uint64(m.Shard), v.Epoch, uint64(m.To))}
		}
	}

	// If some shard has a learner, wait for its move to finish. If that move was cancelled, remove the learner by
	// proposing a new epoch. Do so only while both replicas respond: the new epoch would invalidate a takeover in
	// progress, and delay it by a grace period.
	for s, learner := range t.Learners {
		v := state.Views[s]
		switch {
		case learner == shard.NoNode:
			continue
		case slices.Contains(t.Targets[s][:], learner) && presence[learner] == Gone:
			return PlannerStep{Waiting: fmt.Sprintf("%s, which is receiving shard %d, does not respond", name(learner), s)}
		case slices.Contains(t.Targets[s][:], learner) || presence[v.Leader] != Present || presence[v.Backup] != Present:
			return PlannerStep{}
		}

		renewed := shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup, InSync: true}
		return PlannerStep{Entry: appendView(entryNumbers(EntryViews, uint64(s), v.Epoch), renewed)}
	}

	if joining := shard.SlotWith(t.Slots, shard.SlotJoining); joining != shard.NoNode && state.Members[joining] == 0 {
		return PlannerStep{Waiting: fmt.Sprintf("%s has not joined yet; it must run at %s with --join and an empty "+
			"data directory", name(joining), t.Slots[joining].Address)}
	}

	// Finish even if some shard is out of sync. If that is because a node has died for good, only the next operation
	// can replace the node, and it cannot begin before this one ends.
	leaving := slices.IndexFunc(state.Members, func(id uint64) bool { return isLeaving(state, id) })
	if len(moves) == 0 && leaving < 0 {
		finished := shard.Finish(*t)
		return PlannerStep{Entry: appendTopology(entryNumbers(EntryTopology), &finished)}
	}

	// Repairs come before moves (rule R39), and a node is removed only when every shard has two replicas without it.
	if s := slices.IndexFunc(state.Views, func(v shard.View) bool { return !v.InSync }); s >= 0 {
		v := state.Views[s]
		if presence[v.Leader] == Gone {
			return PlannerStep{Waiting: fmt.Sprintf("%s does not respond, and has the only complete replica of shard %d",
				name(v.Leader), s)}
		}
		if presence[v.Backup] == Gone {
			return PlannerStep{Waiting: fmt.Sprintf("%s does not respond, so shard %d has only one replica in sync",
				name(v.Backup), s)}
		}
		return PlannerStep{Waiting: fmt.Sprintf("shard %d is being repaired on %s", s, name(v.Backup))}
	}

	if len(moves) > 0 {
		m := moves[0]
		v := state.Views[m.Shard]
		switch {
		case !receives(m.To):
			return PlannerStep{Waiting: fmt.Sprintf("%s does not respond, or its disk is slow or full", name(m.To))}
		case m.From == v.Leader:
			return PlannerStep{Waiting: fmt.Sprintf("%s is handing shard %d over to %s", name(v.Leader), m.Shard,
				name(v.Backup))}
		}
		return PlannerStep{Entry: entryNumbers(EntryLearner, uint64(m.Shard), v.Epoch, uint64(m.To))}
	}

	return PlannerStep{Remove: state.Members[leaving]}
}

// plans reports whether this node, as the Raft leader, must take the next step of an operation now.
func plans(c *Service, now int64) bool {
	return c.State.Topology.Operation.Kind != shard.NoOperation && !c.Unhealthy && now >= c.nextPlannerStep &&
		c.Raft.BasicStatus().RaftState == raft.StateLeader
}

// presenceOf returns each node's presence, as the Raft leader sees it. A node with an unhealthy disk sends no Raft
// messages, so it counts as silent too.
func presenceOf(c *Service, now int64) []Presence {
	presence := make([]Presence, len(c.State.Members))
	for node := range presence {
		switch {
		case isGone(c, node, now):
			presence[node] = Gone
		case node != c.Node && now-c.lastContact[node] >= c.Timing.Forget:
			presence[node] = Late
		}
	}

	return presence
}

// takeStep makes the Raft leader propose a step of the planner.
func takeStep(c Service, step PlannerStep, now int64) Service {
	if step.Entry != nil {
		c.nextPlannerStep = now + plannerEvery
		_ = c.Raft.Propose(packNumbers(step.Entry))
	}
	if step.Remove == 0 || !mayChangeConf(&c, now) {
		return c
	}
	if step.Remove == c.Self {
		return transferLeadership(c, now)
	}

	// A drained node that still responds is removed only once it has the whole Raft log. It drops its copy of a shard
	// only after it has learned the view that replaces it (rule R38).
	node := shard.NodeOf(step.Remove)
	stored := c.peers[node].voter
	if slices.Contains(c.Conf.Learners, step.Remove) {
		stored = c.peers[node].learner
	}
	current := stored.matched >= c.Raft.BasicStatus().GetCommit() && now-c.lastContact[node] < c.Timing.Forget
	if current || !responds(&c, node, now) {
		c.nextConfChange = now + confChangeEvery
		_ = c.Raft.ProposeConfChange(&raftpb.ConfChangeV2{
			Changes: []*raftpb.ConfChangeSingle{confStep(removeStore, step.Remove)}})
	}

	return c
}
