package lease

import "tandem/shard"

// Claim identifies a lease that is requested or granted.
type Claim struct {
	Shard int
	Epoch uint64
}

// LastEntry is a write that a shard's backup must have in order to take over in Epoch (rule R24). It is either the last
// write of a restarted leader, or one that the leader found its backup to be missing.
type LastEntry struct {
	Shard int
	Epoch uint64
	At    shard.Position
}

// EventKind is the type of an Event.
type EventKind uint8

// The kinds of event. Each comment names the fields that the kind uses.
const (
	Ticked       EventKind = iota + 1 // the time that TickAfter returned has passed
	PingReceived                      // the peer (Store, process Start) requests Claims, in a ping sent at time At
	PongReceived                      // the peer's Store grants Claims, in response to the ping sent at At
	ViewsLearnt                       // the view service reports the Views, and the peer's current Store
	LinkBroken                        // the connection to the peer broke
	NoticeGiven                       // the local replica of Shard reports Notice, in Epoch
	RaftElected                       // Raft has a new leader, so open proposals are repeated immediately
	DiskChanged                       // Disk is the new state of this node's disk
	ReadsChanged                      // Disk is the new state of this node's disk, measured by file reads only
	LeaveAsked                        // the node is about to stop and should hand its shards over
	GoodbyeAsked                      // the node has stopped serving; a final ping ends the peer's promises to it
	Probed                            // the write that Probe requested is synced
)

// Event is an input to Step. Times are in ns.
type Event struct {
	Kind        EventKind
	Now         int64
	Store       uint64
	Start       int64
	At          int64 // on the clock of the node that sent the ping
	Lease       int64 // PingReceived: the peer's lease time
	Claims      []Claim
	LastEntries []LastEntry  // PingReceived: writes that this node must have as a backup
	Views       []shard.View // indexed by shard
	Shard       int
	Epoch       uint64
	Notice      shard.Notice
	Lacked      shard.Position // NoticeGiven with BackupLacks: the write that the backup is missing
	Unhealthy   bool           // PingReceived: the peer is suspended (slow disk or hung replica loop)
	Leaving     bool           // PingReceived: the peer is about to stop
	Unanswered  bool           // PongReceived: the peer gets no responses from this node
	Disk        shard.DiskState
	Held        int64 // every kind: since when a replica loop has been blocked; 0 if none is
	Elsewhere   int64 // every kind: the latest AnsweredAt of this node's other sessions; 0 if there are none
	TimedOut    bool  // LinkBroken: the connection timed out, rather than being closed by the peer

	// For PingReceived (rule R29).
	Stalled  bool // the peer's disk is stalled
	Compares bool // the peer probes its disk while this node's is stalled; earlier releases do not
	Faster   bool // the peer's probes are fast
}

// EffectKind is the type of an Effect.
type EffectKind uint8

// The kinds of effect. Each comment names the fields that the kind uses.
const (
	SendPing  EffectKind = iota + 1 // send the peer a ping, with the fields of PingReceived
	SendPong                        // send the peer a pong, with Claims, At and Unanswered
	TellView                        // send ViewLearnt to the replica of Shard, with View, FreeFrom and Restarted
	TellLease                       // send LeaseCame to the replica of Shard, with Epoch and Until
	TellDrain                       // send DrainAsked in Epoch to the replica of Shard, or DrainOff if Until is 0
	Propose                         // submit Proposals to the view service, which decides each independently
	TooLong                         // log that the peer gets no leases, because its Lease could outlast our promise
	LogBehind                       // log that this node cannot take over Shard, because it is missing LastEntry
	Probe                           // sync a write to the WAL, then report Probed
	Outrun                          // report to shard.JudgeWrites that the peer's disk is faster than this node's
	DropsPeer                       // log that this node proposes to lead Shard without the peer, and the Cause
)

// Effect is an action that Step asks the node to carry out. Times are in ns.
type Effect struct {
	Kind        EffectKind
	Shard       int
	View        shard.View
	Epoch       uint64
	Until       int64
	FreeFrom    int64 // when this node's last promise for Shard ends (rule R5)
	Restarted   bool
	Unhealthy   bool
	Leaving     bool
	Unanswered  bool
	Start, At   int64
	Lease       int64
	Claims      []Claim
	LastEntries []LastEntry
	LastEntry   LastEntry
	Proposals   []shard.Proposal
	Stalled     bool
	Faster      bool
	Cause       Cause
}
