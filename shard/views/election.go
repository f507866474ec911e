package views

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// TickAfter returns how many ns after now the next Ticked event is due. Ticks are aligned with the heartbeat interval,
// and come twice as often while there is no leader or a heartbeat is late.
func TickAfter(c *Service, now int64) int64 {
	interval := int64(heartbeatTicks * raftTick)
	if c.Lead == 0 || c.CatchingUp || c.Unhealthy || now-c.leaderHeardAt > interval+raftTick {
		interval = raftTick
	}

	return interval - now%interval
}

// tick advances the timers. A pause of this process, or an unhealthy disk, does not count as a failure of other nodes.
func tick(c Service, now int64) Service {
	paused := now-c.tickedAt > c.Timing.Gap
	raftTicks := min(now/raftTick-c.tickedAt/raftTick, heartbeatTicks)
	c.tickedAt = now

	if paused {
		c.inContact = true
		c.leaderHeardAt = now
	}
	if c.Unhealthy {
		c.leaderHeardAt = now
		return c
	}

	// Only a leader measures the absence of members, starting from its election.
	isLeader := c.Raft.BasicStatus().RaftState == raft.StateLeader
	if !isLeader || paused {
		for i := range c.lastContact {
			c.lastContact[i] = now
		}
	}

	if isLeader {
		return tickLeader(c, raftTicks, now)
	}

	return tickFollower(c, now)
}

// tickLeader ticks Raft, and makes it resend snapshots that may have been lost.
func tickLeader(c Service, raftTicks, now int64) Service {
	for range raftTicks {
		c.Raft.Tick()
	}

	// A leader that steps down for lack of a quorum would be the last node to campaign (see electionTimeoutOf), so its
	// election timeout is treated as already expired (rule R12).
	c.leaderHeardAt = now
	if c.Raft.BasicStatus().RaftState != raft.StateLeader {
		c.leaderHeardAt -= c.electionTimeout
	}

	if now < c.nextSnapshotRetry {
		return c
	}
	c.nextSnapshotRetry = now + retrySnapshot

	// Raft itself would wait for the outcome of a snapshot forever.
	var waiting []uint64
	c.Raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			waiting = append(waiting, id)
		}
	})
	for _, id := range waiting {
		c.Raft.ReportSnapshot(id, raft.SnapshotFailure)
	}

	return c
}

// tickFollower runs the election timer of a node that does not lead. The node first forgets an unresponsive leader, so
// that it may vote for another, and later campaigns itself.
func tickFollower(c Service, now int64) Service {
	status := c.Raft.BasicStatus()

	elapsed := now - c.leaderHeardAt
	if elapsed >= c.Timing.Forget && status.Lead != 0 {
		_ = c.Raft.ForgetLeader()
	}
	if elapsed < c.electionTimeout || now < c.nextCampaign || c.saving > 0 {
		return c
	}

	// A candidate extends its wait once, because the voters may be storing their votes on slow disks.
	if status.RaftState == raft.StateCandidate && !c.awaitingVotes {
		c.awaitingVotes = true
		c.nextCampaign = now + 2*c.electionTimeout
		return c
	}

	c.awaitingVotes = false
	c.nextCampaign = now + 2*raftTick // a pre-vote disturbs nothing, so it can be repeated soon
	c.campaignedAt = now
	_ = c.Raft.Campaign()

	return c
}

// electionTimeoutOf returns how long after losing the leader this node campaigns. Nodes are ranked around the ring,
// starting after the last leader, so that two seldom campaign at the same time; PreVote makes it harmless if they do.
// The first ranks are spaced further apart, because two candidates within one round of voting can split an even number
// of votes.
func electionTimeoutOf(c Service) int64 {
	rank := int64((c.Node - c.lastLeader - 1 + c.Layout.Nodes) % c.Layout.Nodes)

	return c.Timing.Campaign + c.Timing.Rank*min(rank, 3) + c.Timing.Rank/2*max(0, rank-3)
}

// hasContact reports whether this node has recently heard from enough nodes to learn what Raft commits. A Raft leader
// must have heard from a majority, counting itself. Any other node must have heard from its leader.
//
// A node without contact proposes nothing. Its proposal might still arrive, and be committed under another leader. The
// node would then be the sole leader of its shards without ever learning it, and nobody could serve them (rule R6).
func hasContact(c Service, now int64) bool {
	if c.Raft.BasicStatus().RaftState != raft.StateLeader {
		return now-c.leaderHeardAt < c.Timing.Forget
	}

	reachable := 1
	for i := range c.State.Members {
		if i != c.Node && now-c.lastContact[i] < c.Timing.Forget {
			reachable++
		}
	}

	return 2*reachable > len(c.Conf.Voters) // after a recovery, nodes without a store have no vote
}

// onDiskChanged takes this node out of Raft, or brings it back. It received nothing while it was out, so all timers
// restart. If it is still the leader, it sends a heartbeat immediately.
func onDiskChanged(c Service, e *Event) Service {
	c.Unhealthy = e.Unhealthy

	c.inContact = true
	c.leaderHeardAt = e.Now
	c.tickedAt = e.Now
	for i := range c.lastContact {
		c.lastContact[i] = e.Now
	}

	for range heartbeatTicks {
		if !c.Unhealthy && c.Raft.BasicStatus().RaftState == raft.StateLeader {
			c.Raft.Tick()
		}
	}

	return c
}
