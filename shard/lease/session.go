package lease

import "tandem/shard"

// Session is a node's lease state for one neighbour, the peer. A single loop owns it, so granting a lease can never
// race with proposing a view change (rule R3).
//
// Times are in ns on this node's monotonic clock unless stated otherwise.
type Session struct {
	Nodes      int // the size of the ring
	Self, Peer int
	Timing     Timing
	Shares     []Share

	// This process.
	Start     int64 // identifies the process: twice its start number. Its goodbye (final) ping carries Start+1
	First     bool  // it is its store's first process, so no earlier one has led a shard
	LastPing  int64 // when it last sent a ping; 0 sends the next one immediately
	LastTick  int64
	ResumedAt int64 // when its last pause ended; if no ping arrived between several pauses, when the first ended
	Leaving   bool  // it is handing its shards over before it stops
	Stopped   bool  // it has sent its goodbye (final) ping and grants no more leases

	// This node's health.
	Disk       shard.DiskState
	Unreadable int64 // since when file reads have been too slow; 0 if they are not
	Held       int64 // since when a replica loop has been blocked; 0 if none is
	Unhealthy  bool  // the node is suspended: its disk is slow or a replica loop hangs (rules R12, R26)
	TurnedAt   int64 // when Unhealthy last changed
	Unheard    bool  // the node is isolated: no neighbour responds, so it assumes that the fault is its own (rule R3)

	// The peer, according to its pings.
	Store           uint64 // the member id of its store; messages from any other store are ignored (rule R13)
	PeerStart       int64  // the Start of its process; never decreases for one store
	Pinged          int64  // when its last ping arrived
	PeerAt          int64  // when its newest ping was sent, on the peer's clock
	PeerThere       bool   // its pings are arriving
	PeerLeaves      bool   // it is about to stop
	PeerUnhealthy   bool   // it is suspended
	PeerUnhealthyAt int64  // when it last reported a suspension, during which it need not respond
	PeerStalled     bool   // its disk is stalled (rule R29)
	PeerStalledAt   int64  // when it last reported a stall
	Uncovered       int64  // its lease time if that is too long for this node's grace period, otherwise 0 (rule R25)

	// The peer, according to its pongs.
	LastHeard      int64 // when this node sent the latest ping that got a pong
	PeerUnanswered int64 // when the peer last reported that this node does not respond

	// Adjustments to the peer's timeouts.
	ExcusedAt  int64 // when its silence was last attributed to a shared stall or a finished suspension
	LateAt     int64 // when a backup was last reported late, for any shard
	Comparison Comparison
	Load       Load
	Slack      int64 // extra time added to timeouts while pings are slow; at most maxSlack (rule R30)
}

// Share is the lease state of a shard that both neighbours hold.
type Share struct {
	Shard         int
	View          shard.View // changes only to a later epoch
	Known         bool       // a view has been learned
	Since         int64      // when View was learned
	PeerPreferred int64      // since when the peer has been the preferred leader; 0 if it is not

	// Leases.
	Answered int64 // when this node last granted a lease, in any epoch; initially the start of the process (rule R3)
	Asked    int64 // when the peer last requested a lease
	Heard    int64 // when this node sent the latest ping that was granted a lease
	Steady   int64 // since when the view has been in sync with leases arriving; 0 if it has not

	// The open proposal. It is for the next epoch, and stays open until a later view is learned (rule R6).
	Proposed shard.View // Epoch is 0 if there is none
	AskedAt  int64      // when it was last sent; 0 sends it immediately

	// This node's copy of the shard.
	Last       shard.Position // where its log ended when the process started
	Damaged    bool           // the copy is corrupt, so for this shard the node acts as if it were down
	DamagedIn  uint64         // the epoch in which the corruption was found
	Unreadable int64          // since when one of its files has been unreadable; 0 if none is

	// Set only on a leader.
	Restarted         bool           // the view predates this process, which must not serve in it (rules R8, R9)
	AckRequired       bool           // the backup is being readmitted and is treated as in sync (rule R7)
	BackupFailed      bool           // the backup is missing writes or cannot store them, and must be dropped (rule R24)
	Lacked            shard.Position // an acked or applied write that the in-sync backup is missing, if any (rule R24)
	Drain             int64          // when the handover began; 0 if there is none
	LateSince, LateAt int64          // the first and last of a series of notices that the backup is late (rule R29)

	// Set only on an in-sync backup.
	LeaderRestarted bool // the process that led in this view is gone (rule R9)
	Unverified      bool // this process started as backup, and the leader has not compared logs yet (rule R24)
	LeaderLastKnown bool // while this backup was unverified, the leader reported a write that it must have
	Behind          bool // this node's log ends before the write that the leader reported
}

// Config holds the parameters of a new session.
type Config struct {
	Nodes       int
	Self, Peer  int
	Shards      []int            // the shards that both nodes hold
	LastEntries []shard.Position // where this node's logs end, indexed by shard; nil if all are empty
	Number      uint64           // the start number of this process; a store's first process has 1
	Timing      Timing
}

// New returns the session of a process that started at now. The process cannot know what its predecessor promised, so
// its start counts as a promise for every shard (rule R3).
func New(c Config, now int64) Session {
	p := Session{
		Nodes:     c.Nodes,
		Self:      c.Self,
		Peer:      c.Peer,
		Timing:    c.Timing,
		Start:     2 * int64(c.Number),
		First:     c.Number == 1,
		LastHeard: now,
	}

	for _, s := range c.Shards {
		share := Share{Shard: s, Answered: now}
		if len(c.LastEntries) > 0 {
			share.Last = c.LastEntries[s]
		}
		p.Shares = append(p.Shares, share)
	}

	return p
}

// AnsweredAt returns the latest time at which the peer is known to have been responsive: when this node sent the latest
// ping that got a pong, or when the peer last reported a suspension, during which it need not respond.
func AnsweredAt(p *Session) int64 {
	return max(p.LastHeard, p.PeerUnhealthyAt)
}
