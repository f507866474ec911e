package views

import (
	"fmt"

	"tandem/shard"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// peer is what a service has observed of another node's member. Its timers measure seconds, so unlike the election
// timers they must survive pauses and elections, which on an overloaded machine recur more often than that.
type peer struct {
	silentSince int64 // when it was last known to run

	// On the Raft leader.
	matched      uint64 // the end of its log, as of the last tick
	stalledSince int64  // when it last stored an entry, responded with a complete log, or was not connected

	// On a follower.
	askedAt     int64 // when its latest pre-vote request arrived
	askingSince int64 // since when it has asked for pre-votes, although this node has had the same leader throughout
}

// watchPeers advances the timers of the peers. A pause of this process counts as only Timing.Gap, because the peers'
// messages may be waiting to be read.
func watchPeers(c Service, now int64) Service {
	unobserved := max(0, now-c.watchedAt-c.Timing.Gap)
	c.watchedAt = now
	status := c.Raft.BasicStatus()
	leads := status.RaftState == raft.StateLeader && !c.Unhealthy

	for node := range c.peers {
		p := &c.peers[node]
		p.silentSince = min(now, p.silentSince+unobserved)
		p.stalledSince = min(now, p.stalledSince+unobserved)
		p.askingSince = min(now, p.askingSince+unobserved)

		// Followers send each other nothing, so a follower goes by its connection.
		if !leads && c.greeted[node] || node >= len(c.State.Members) || c.State.Members[node] == 0 {
			p.silentSince = now
		}
		if !leads || !c.greeted[node] {
			p.stalledSince = now
		}
		if leads || c.Unhealthy || c.Lead == 0 || !c.greeted[node] || now-p.askedAt > c.Timing.Stalled/4 {
			p.askingSince = now
		}
	}
	if !leads {
		return c
	}

	c.Raft.WithProgress(func(id uint64, _ raft.ProgressType, progress tracker.Progress) {
		node := shard.NodeOf(id)
		if !isMember(c.State.Members, node, id) {
			return
		}

		p := &c.peers[node]
		if progress.Match != p.matched || progress.Match >= status.GetCommit() && now-p.silentSince < c.Timing.Forget {
			p.stalledSince = now
		}
		p.matched = progress.Match
	})

	return c
}

// responds reports whether the Raft leader has recently heard from a node's current store.
func responds(c *Service, node int, now int64) bool {
	return c.State.Members[node] != 0 && (node == c.Node || now-c.peers[node].silentSince < c.Timing.Absent)
}

// isGone reports whether a node's current store has been silent for Timing.Gone.
func isGone(c *Service, node int, now int64) bool {
	return node != c.Node && now-c.peers[node].silentSince >= c.Timing.Gone
}

// relieveLeader makes a follower take over from a Raft leader that another member cannot work with (rule R62). That
// member's own campaigns cannot succeed: the others still hear from the leader, and its log is behind.
func relieveLeader(c Service, now int64, out []Effect) (Service, []Effect) {
	if c.State.Version < shard.ResizesSince { // earlier releases drop the vote requests of a transfer
		return c, out
	}

	for node := range c.peers {
		// The election timeout differs between followers, so that only one of them takes over.
		if now-max(c.peers[node].askingSince, c.electedAt) < c.Timing.Stalled+c.electionTimeout {
			continue
		}

		c.peers[node].askingSince = now
		c.leaderHeardAt = now
		_ = c.Raft.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum()})

		return c, append(out, Effect{Kind: Note,
			Text: fmt.Sprintf("node %d makes no progress with the Raft leader, so this node starts an election", node)})
	}

	return c, out
}
