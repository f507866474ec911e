package views

import (
	"tandem/shard"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Timing holds the timeouts of the view service, in ns. Raft's own election timeouts are random, and too long for the
// latency budget of a request. So only the Raft leader is ticked, and this package runs the election timers itself.
type Timing struct {
	Forget   int64 // time without contact with the leader after which this node may vote for another
	Campaign int64 // time without contact after which the first node in rank campaigns
	Rank     int64 // extra delay for each further rank
	Absent   int64 // time without contact with a member after which another store may replace it
	Gap      int64 // a longer gap between two ticks means that this process was paused, so the timers restart

	// RaiseAfter is how long all members must have supported the next version before the cluster switches to it. Until
	// then any node may be downgraded.
	RaiseAfter int64
}

// DefaultTiming suits a network with a latency of a few ms.
var DefaultTiming = Timing{Forget: 50e6, Campaign: 60e6, Rank: 25e6, Absent: 500e6, Gap: 50e6, RaiseAfter: 600e9}

const (
	raftTick       = 10e6 // ns per Raft tick
	heartbeatTicks = 2    // ticks between two heartbeats
	electionTicks  = 15   // ticks after which a leader checks its quorum, and steps down without one

	confChangeEvery = 100e6 // min ns between two membership or version changes that one leader proposes
	startEvery      = 30e6  // ns between two proposals of this process's start
	retrySnapshot   = 200e6 // ns after which a snapshot that was sent counts as lost

	compactEvery = 512 // entries between two snapshots
	keepEntries  = 64  // entries kept before a snapshot, so that a node that is slightly behind needs no snapshot

	maxMessageBytes     = 256 << 10 // max size of the entries in one message
	maxUncommittedBytes = 1 << 20   // max size of the entries that are proposed but not committed
	maxInflightMessages = 64        // unacked append messages to one node
)

// Process identifies one run of a node on its store, and describes what its binary supports.
type Process struct {
	Member      uint64
	Start       Start
	Former      []uint64             // nonces of the earlier starts that the store remembers, newest first
	Least, Most uint64               // min and max supported version
	Rules       map[uint64]EntryRule // the supported kinds of entry
}

// Service is one node's part in the agreement on the cluster state. Step takes it and returns it by value, but it holds
// pointers into Raft, so only the latest value is valid. Times are in ns on the node's clock.
//
// CheckStep asserts the invariants that are stated here and at State.
type Service struct {
	Self      uint64 // member id of this node's store
	Mine      Process
	Node      int
	Layout    shard.Layout
	Timing    Timing
	Raft      *raft.RawNode
	Log       *raft.MemoryStorage // mirrors what is on disk
	State     State
	Conf      *raftpb.ConfState // voters and learners as of State
	Unhealthy bool              // the disk is unhealthy, so this node takes no part in Raft (rule R12)
	Lead      uint64            // member id of the Raft leader; 0 while none is known
	Term      uint64            // the current Raft term; invariant: it never decreases

	// CatchingUp means that State may still be missing decisions from before this process started (rule R8).
	//
	// Invariant: it is cleared only once State has this process's start, and is never set again.
	CatchingUp bool

	// Over means that the service has stopped, because this binary or store may not be in the cluster (rules R22, R23).
	//
	// Invariant: once it is set, it stays set and State does not change.
	Over bool

	// Heard holds, for each node, the latest process that was seen taking part in the cluster; see StartHeard.
	Heard []Heard

	// Elections.
	lastContact     []int64 // by node: time of its last message; on a leader, no earlier than its election
	lastLeader      int     // node of the latest known leader; -1 before the first
	leaderHeardAt   int64   // time of the last contact with the leader
	tickedAt        int64   // time of the last tick
	nextCampaign    int64   // this node does not campaign before then
	campaignedAt    int64   // time of its last campaign after a timeout
	electionTimeout int64   // how long after leaderHeardAt it campaigns
	awaitingVotes   bool    // this election's timeout has already been extended
	inContact       bool    // the result of hasContact at the start of this step

	// Work of the Raft leader.
	nextConfChange    int64  // it proposes no membership change before then
	nextSnapshotRetry int64  // it does not check for lost snapshots before then
	upgradableSince   int64  // since when all members have supported the next version; 0 if they do not
	rejectedJoiner    uint64 // the last store whose rejection it logged

	// Starts and stale copies (rules R8, R23).
	starts            []Start // this process's start, then the earlier ones that the store remembers
	startEntry        []byte  // the log entry that announces this process's start
	nextStartProposal int64   // startEntry is not proposed before then
	staleReason       string  // the evidence that this store is a stale copy of itself; "" if there is none

	// greeted tells, for each node, whether that node has reported on the current connection the last start of this
	// store that it knows of. Nothing is sent to a node until it has, because the report may reveal that this store is
	// a stale copy.
	greeted []bool

	// published is the index of the last State that StateChanged reported.
	//
	// Invariant: it never decreases, does not exceed State.Index, and is 0 while CatchingUp (rule R8).
	published uint64

	// Storage.
	queue         []queuedWrite // what must be stored, in order
	saving        int           // how many of those the Save in flight covers; invariant: at most len(queue)
	confChanged   bool          // a membership change was applied, and its commit index must be stored
	hardState     *raftpb.HardState
	firstIndex    uint64 // first log entry on disk
	lastIndex     uint64 // last log entry on disk
	snapshotIndex uint64 // latest snapshot on disk; invariant: it never decreases, and is at most lastIndex
}

// Heard is the start of a process that takes part in the cluster, and the member id of its store.
type Heard struct {
	Member uint64
	Start  Start
}

// EventKind identifies what happened to a view service.
type EventKind uint8

// The events. Each comment names the fields of Event that are set.
const (
	Ticked          EventKind = iota + 1 // the time that TickAfter returned has passed
	MessageReceived                      // Data arrived from another node's view service
	ProposalAsked                        // propose Proposals or Entry; the caller repeats until State shows the outcome
	Saved                                // the entries of the last Save are synced to disk
	DiskChanged                          // the disk has become Unhealthy, or healthy again
	JoinAsked                            // the store Member connected, with Start; only the Raft leader acts on it
	PeerGreeted                          // node To is connected, and the latest start of this store that it knows is Start
	PeerParted                           // the connection to node To broke

	// StartHeard reports that the process identified by Start, on the store Member, takes part in the cluster. A
	// process does so only after it has checked its store against the last start that this node knows of, so its store
	// is not a stale copy (rule R23).
	StartHeard
)

// Event is the input of Step.
type Event struct {
	Kind      EventKind
	Now       int64 // ns on the node's clock
	Data      []byte
	Proposals []shard.Proposal
	Entry     []byte // ProposalAsked: an encoded entry to propose instead of Proposals
	Unhealthy bool
	Member    uint64
	To        int
	Start     Start
}

// EffectKind identifies what the node must do for its view service.
type EffectKind uint8

// The effects. Each comment names the fields of Effect that are set.
const (
	Save         EffectKind = iota + 1 // store Entries in one synced batch, then report Saved; one is in flight at most
	SendMessage                        // send Data to the view service of node To; it may be lost
	StateChanged                       // State is the latest state; reported only while this store is a member
	Elected                            // Member is the new Raft leader: repeat open proposals immediately
	Note                               // log Text

	// Halt ends the process immediately, because this binary is incompatible with the cluster. Text says why.
	Halt

	// Outdated reports that this store is a stale copy of itself, with the evidence in Text. Nothing in it may be used,
	// and a new, empty store must replace it.
	Outdated
)

// Effect is an action that Step asks of the node.
type Effect struct {
	Kind    EffectKind
	Entries []SavedEntry
	To      int
	Data    []byte
	State   State
	Member  uint64
	Text    string
}
