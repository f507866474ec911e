package views

import (
	"fmt"
	"slices"

	"tandem/shard"
	"tandem/shard/readiness"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// acceptsStore reports whether a new store may become the member of a node: either as the first store of a joining
// node, or in place of the node's current store.
func acceptsStore(state *State, node int) bool {
	exists := node >= 0 && node < len(state.Members)
	return exists && (state.Members[node] != 0 || state.Topology.Slots[node].Status == shard.SlotJoining)
}

// onJoin handles, on the Raft leader, a store that connects but is not a member. The store becomes a Raft learner, as
// the first step towards joining, or replacing its node's store (rule R13). That does not happen while the current
// store still responds, or if replacing it would lose the only complete replica of a shard. The JoinAsked event is
// repeated until the store is a member.
func onJoin(c Service, e *Event, out []Effect) (Service, []Effect) {
	node := shard.NodeOf(e.Member)
	if c.Unhealthy || c.Raft.BasicStatus().RaftState != raft.StateLeader {
		return c, out
	}
	if !acceptsStore(&c.State, node) || c.State.Members[node] == e.Member {
		return c, out
	}

	// Refuse a former member, and a store that would cost writes. Each refusal is logged once.
	verb, rejection := "may not join", ""
	if slices.Contains(c.State.Replaced, e.Member) {
		rejection = shard.StoreReplaced + " of this store, whose data directory can no longer be used"
	} else if wouldLoseWrites(&c.State, e.Member) {
		s, _ := lastLedAlone(c.State.Views, node)
		rejection = fmt.Sprintf("the node's previous store led shard %d without a backup, so no other store has all "+
			"its writes; %s", s, readiness.CompareCopies)
		if shard.Witnessed(c.State.Views[s]) {
			verb = "must wait"
			rejection = fmt.Sprintf("the node's previous store led shard %d, which its backup must first take over with "+
				"the witness's writes; if the backup reports that it cannot, %s", s, readiness.CompareCopies)
		}
	}
	if rejection != "" {
		if c.rejectedJoiner != e.Member {
			c.rejectedJoiner = e.Member
			out = append(out, Effect{Kind: Note,
				Text: fmt.Sprintf("store %x of node %d %s: %s", shard.StoreOf(e.Member), node, verb, rejection)})
		}
		return c, out
	}

	if responds(&c, node, e.Now) || !mayChangeConf(&c, e.Now) || slices.Contains(c.Conf.Learners, e.Member) {
		return c, out
	}

	// Each node may have only one Raft learner besides its member, so an earlier one is removed first.
	change := confStep(makeLearner, e.Member)
	action := "joins as a Raft learner, which has no vote until it has caught up"
	for _, id := range c.Conf.Learners {
		if shard.NodeOf(id) == node && id != c.State.Members[node] {
			change = confStep(removeStore, id)
			action = "is removed as a Raft learner: a newer store of that node wants to join"
		}
	}

	c.nextConfChange = e.Now + confChangeEvery
	_ = c.Raft.ProposeConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{change}})

	return c, append(out, Effect{Kind: Note,
		Text: fmt.Sprintf("store %x of node %d %s", shard.StoreOf(change.GetNodeId()), node, action)})
}

// wouldLoseWrites reports whether making id the member of its node would lose writes that only the current member has,
// as the leader of shards without a backup in sync. Nothing is lost if both ids belong to the same store, and a loss
// that an operator has accepted does not count.
func wouldLoseWrites(state *State, id uint64) bool {
	node := shard.NodeOf(id)
	_, leadsAlone := lastLedAlone(state.Views, node)
	sameStore := shard.StoreOf(id) == shard.StoreOf(state.Members[node])
	isAccepted := shard.GenerationOf(id) == shard.Displaces

	return leadsAlone && !sameStore && !isAccepted
}

// lastLedAlone returns the highest-numbered shard that a node leads without a backup in sync, if there is one.
func lastLedAlone(views []shard.View, node int) (last int, found bool) {
	for s, v := range views {
		if v.Leader == node && !v.InSync {
			last, found = s, true
		}
	}

	return last, found
}
