package views

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lag"

	"go.etcd.io/raft/v3"
)

// This file connects the planner to the Raft leader: when NextStep runs, what it is given, and what is proposed.

// isStepDue reports whether this node, as the Raft leader, must take the next step of an operation now.
func isStepDue(c *Service, now int64) bool {
	if c.State.Topology.Operation.Kind == shard.NoOperation || c.Unhealthy || now < c.nextPlannerStep {
		return false
	}

	// The store of a cancelled node must leave Raft first, or it would join as the next node with that number (rule R65).
	isStray := func(id uint64) bool { return !acceptsStore(&c.State, shard.NodeOf(id)) }

	return c.Raft.BasicStatus().RaftState == raft.StateLeader && !slices.ContainsFunc(c.Conf.Learners, isStray)
}

// presenceOf returns each node's presence, as the Raft leader sees it. A node with an unhealthy disk sends no Raft
// messages, so it counts as silent too.
func presenceOf(c *Service, now int64) []Presence {
	presence := make([]Presence, len(c.State.Members))
	for node := range presence {
		switch {
		case isGone(c, node, now):
			presence[node] = Gone
		case !hearsFrom(c, node, now):
			presence[node] = Late
		}
	}

	return presence
}

// work is what remains of an operation.
type work struct {
	state   State        // as it would be if the skipped shards had reached their targets
	moves   []shard.Move // those that are left in that state
	skipped []int        // the blocked shards, unless no other has to move
}

// remainingWork skips the shards that are blocked, as long as others have to move.
func remainingWork(state State, blocked []int) work {
	if len(blocked) > 0 {
		rest := state
		t := &rest.Topology
		rest.Views = slices.Clone(rest.Views)
		t.Learners = slices.Clone(t.Learners)
		for _, s := range blocked {
			rest.Views[s] = shard.View{Leader: t.Targets[s][0], Backup: t.Targets[s][1], InSync: true}
			t.Learners[s] = shard.NoNode
		}

		if moves := shard.Moves(t, rest.Views); len(moves) > 0 {
			return work{state: rest, moves: moves, skipped: blocked}
		}
	}

	return work{state: state, moves: shard.Moves(&state.Topology, state.Views)}
}

// freeLearnerFirst returns the step to take, given the one that the shards which are not blocked could take. A blocked
// shard first loses its learner, because the cluster can have only one (rule R39).
func freeLearnerFirst(state *State, blocked []int, other PlannerStep) PlannerStep {
	for _, s := range blocked {
		if other.Entry != nil && state.Topology.Learners[s] != shard.NoNode {
			return PlannerStep{Entry: renewalEntry(s, state.Views[s])}
		}
	}

	return other
}

// proposePlanned makes the Raft leader propose the entry of a PlannerStep.
func proposePlanned(c Service, entry []uint64, now int64) Service {
	c.nextPlannerStep = now + plannerEvery + lag.Repeat(c.lag)
	_ = c.Raft.Propose(packNumbers(entry))

	return c
}
