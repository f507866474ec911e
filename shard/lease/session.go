package lease

import "tandem/shard"

// Session is what a node and one neighbour promise each other: leases of the shards that both hold (Gray and Cheriton,
// SOSP 1989), and who proposes a change of their views. One loop a neighbour owns it, so that answering a lease and
// proposing are never done by two minds (rule R3).
type Session struct {
	Nodes           int // in the ring
	Self, Peer      int
	Store           uint64 // member id of the peer's store; what comes from another store is dropped (rule R13)
	Start           int64  // this process: grows by two with every start of its store; good-bye is the one between
	First           bool   // it is the first one of its store: no other has led before it
	PeerStart       int64
	LastPing        int64
	LastTick        int64
	ResumedAt       int64 // ns of the end of this process's last pause; of several without a ping in between, the first
	Pinged          int64 // ns of the peer's last ping
	LastHeard       int64 // ns of the sending of the last ping that was answered
	Disk            shard.DiskState
	Unreadable      int64 // ns since when reads of files take this node too long; 0 if they do not
	Held            int64 // ns since when a loop of replicas has not taken what it was told; 0 if it has
	Unhealthy       bool  // the peer could take over from this node, whose disk it cannot rely on (rule R12)
	TurnedAt        int64 // ns when that last began or was over
	PeerThere       bool  // its pings come
	Leaving         bool  // this node hands its leaderships over
	PeerUnhealthy   bool  // as the peer's last ping says
	PeerLeaves      bool  // as the peer's last ping says
	PeerUnhealthyAt int64 // ns of the peer's last ping that said that it is unhealthy, so that it need not answer
	PeerAt          int64 // ns on the peer's clock of that ping
	Unheard         bool  // no neighbour answers this node: the fault is its own, and none of theirs
	PeerUnanswered  int64 // ns of the peer's last pong that said that it gets no answers from this node
	Uncovered       int64 // ns of the last lease of the peer's that this node's grace does not cover, 0 once it does
	Stopped         bool  // this node has said good-bye and promises nothing any more
	Timing          Timing
	Shares          []Share

	PeerStalled   bool  // its last ping says that its disk is not keeping up (rule R29)
	PeerStalledAt int64 // ns of the last ping that said so
	ExcusedAt     int64 // ns when the peer's silence was last put down to a suspension that is shared or over
	LateAt        int64 // the newest LateAt of the shares
	Comparison    Comparison
	Slack         int64 // ns by which timeouts are extended while pings are slow (rule R30)
}

// Share is a shard that both neighbours hold.
type Share struct {
	Shard         int
	PeerPreferred int64 // ns since when the peer is the preferred leader; 0 if this node is
	View          shard.View
	Known         bool
	// as leader: the process is younger than the view, and may not serve in it (rules R8, R9)
	Restarted       bool
	Damaged         bool   // this node's data of the shard cannot be trusted: for this shard it is as good as dead
	DamagedIn       uint64 // the epoch in which that was found
	Since           int64  // ns when the view was learnt
	Answered        int64  // ns of the last lease that was promised for it, to any epoch; at first the start
	LeaderRestarted bool   // as backup: the leader's process that led in this view is gone (rule R9)
	// as backup in sync: this process began in that role, and the leader has not said since that the logs fit (rule R24)
	Unverified bool
	Last       shard.Position // where this node's log ended when the process began
	// as an unverified backup: the leader's process, which has restarted too, has said where its log ends
	LeaderLastKnown bool
	Behind          bool // this node's ends before that
	// as leader: a write that the backup in sync lacks, though it has stored it, or it is applied; 0 if none is known
	Lacked      shard.Position
	AckRequired bool       // as leader: the backup is treated as in sync (rule R7)
	Proposed    shard.View // the change that is proposed; Epoch 0 if none
	AskedAt     int64      // ns of its last proposal; 0 asks at once
	Drain       int64      // as leader: ns since when it hands over; 0 if it does not
	Heard       int64      // ns of the sending of the last ping that the peer answered with a promise of it
	Steady      int64      // ns since when the view has been in sync and leases have come
	Unreadable  int64      // ns since when this node cannot read some file of the shard; 0 if none is known
	Asked       int64      // ns of the peer's last ping that asked for a promise of it
	// as leader: ns of the first and the last of a series of notices that the backup is late (rule R29)
	LateSince, LateAt int64
}

// Claim is a shard and the epoch in which a lease of it is asked for or promised.
type Claim struct {
	Shard int
	Epoch uint64
}

// LastEntry is a write that the backup of a shard must have in an epoch: the last one of a leader that has restarted,
// which may not serve in that epoch's view, or one that the backup was found to lack.
type LastEntry struct {
	Shard int
	Epoch uint64
	At    shard.Position
}

// Timing has the times of a lease session, in ns on the monotonic clock of the node that counts them.
type Timing struct {
	PingEvery int64 // between two pings
	Lease     int64 // from the sending of a ping that was answered
	Grace     int64 // from the answering of a ping; longer than Lease by more than clocks drift apart in it
	Silent    int64 // without an answer, after which a leader goes on alone
	AskEvery  int64 // between two repetitions of a proposal
	FreshFor  int64 // after which a restarted leader asks to lead alone
	DrainFor  int64 // for the pending writes of a shard that is handed over
	SteadyFor int64 // in sync, before a leader hands over to the preferred one
}

// DefaultTiming has the times that keep the 250 ms budget.
func DefaultTiming() Timing {
	const ms = 1000 * 1000
	return Timing{PingEvery: 20 * ms, Lease: 100 * ms, Grace: 120 * ms, Silent: 80 * ms, AskEvery: 20 * ms,
		FreshFor: 1000 * ms, DrainFor: 50 * ms, SteadyFor: 1000 * ms}
}

// WaitOut returns how many ns a process that keeps its promises for grace waits before it says anything, by what its
// store's former process kept its promises for: a neighbour may have taken one of them for as long (rule R25). Both
// count from the start of a process, so only a longer one is waited out.
func WaitOut(former, grace int64) int64 {
	if former > grace {
		return former
	}
	return 0
}

// EventKind is what happened to a lease session.
type EventKind uint8

// The events of a lease session.
const (
	Ticked EventKind = iota + 1
	// from the peer's store Store and its process Start, sent at its time At, with its Lease and Claims, and whether it
	// is Unhealthy or Leaving
	PingReceived
	PongReceived // the answer of the peer's store Store to our ping of At, with the Claims that it promises
	ViewsLearnt  // Views by shard, and the member id of the peer's store
	LinkBroken   // the connection to the peer broke
	NoticeGiven  // a replica here gives Notice, in Epoch; with BackupLacks, of the write at Lacked
	RaftElected  // there is a new leader of Raft: open proposals are repeated at once
	DiskChanged  // Disk says how the disk is
	ReadsChanged // Disk says how the disk is by reads of files alone
	LeaveAsked   // hand the leaderships over
	GoodbyeAsked // nothing is served here any more: free the peer from what it promised
	Probed       // the write that Probe asked for is synced
)

// Event is something that happened to a lease session.
type Event struct {
	Kind        EventKind
	Now         int64
	Store       uint64
	Start       int64
	At          int64
	Lease       int64 // ns for which the peer takes what it is promised
	Claims      []Claim
	LastEntries []LastEntry // of PingReceived: by a leader that has restarted
	Views       []shard.View
	Shard       int
	Epoch       uint64
	Notice      shard.Notice
	Lacked      shard.Position
	Unhealthy   bool
	Leaving     bool
	Unanswered  bool
	Disk        shard.DiskState
	Held        int64 // ns since when a loop of replicas here has not taken what it was told; 0 if it has
	Elsewhere   int64 // the newest AnsweredAt of the sessions with other neighbours; 0 if there is none
	TimedOut    bool  // of LinkBroken: it was given up for its silence, and not closed by the peer

	// Of PingReceived (rule R29).
	Stalled  bool // the peer's disk is not keeping up
	Compares bool // the peer probes its disk while this node's stalls; earlier releases do not
	Faster   bool // its probes are fast meanwhile
}

// EffectKind is what the shell is to do for a lease session.
type EffectKind uint8

// The effects of a lease session.
const (
	SendPing  EffectKind = iota + 1 // to the peer, with Claims, LastEntries, Start, At, Lease, Unhealthy and Leaving
	SendPong                        // to the peer, with Claims, At and Unanswered
	TellView                        // to the replica of Shard: ViewLearnt
	TellLease                       // to the replica of Shard: LeaseCame
	TellDrain                       // to the replica of Shard: DrainAsked in Epoch, or DrainOff if Until is 0
	Propose                         // to the view service: Proposals, each by itself
	// for the log: the peer takes promises for Lease, which the grace here does not cover, so that it gets none
	TooLong
	// for the log: the leader's log of Shard ends at LastEntry, this node's before that: it does not take over
	LogBehind
	Probe     // sync a write to the WAL, then report Probed
	Outrun    // for shard.JudgeWrites: the disk of the peer is faster now
	DropsPeer // for the log: this node proposes to lead Shard without the peer, because of Cause
)

// Effect is one thing to do for a lease session.
type Effect struct {
	Kind        EffectKind
	Shard       int
	View        shard.View
	Epoch       uint64
	Until       int64
	FreeFrom    int64
	Restarted   bool
	Unhealthy   bool
	Leaving     bool
	Unanswered  bool
	Start, At   int64
	Lease       int64 // ns
	Claims      []Claim
	LastEntries []LastEntry
	LastEntry   LastEntry // the leader's
	Proposals   []shard.Proposal
	Stalled     bool // of SendPing, as in Event
	Faster      bool
	Cause       Cause
}

// Config is what a lease session begins with.
type Config struct {
	Nodes       int
	Self, Peer  int              // the two nodes
	Shards      []int            // that both hold
	LastEntries []shard.Position // by shard, where its log ends here; nil: all are empty
	Number      uint64           // of this process among the starts of its store; the first has 1
	Timing      Timing
}

// New returns the lease session of a process that began at now.
func New(c Config, now int64) Session {
	p := Session{Nodes: c.Nodes, Self: c.Self, Peer: c.Peer, Start: 2 * int64(c.Number), First: c.Number == 1,
		LastHeard: now, Timing: c.Timing}
	for _, s := range c.Shards {
		share := Share{Shard: s, Answered: now}
		if len(c.LastEntries) > 0 {
			share.Last = c.LastEntries[s]
		}
		p.Shares = append(p.Shares, share)
	}
	return p
}

// pingBeat returns how many ns lie between two pings: fewer while a leader waits for the first promise in its view, for
// which its backup must have learnt it, too.
func pingBeat(p *Session, now int64) int64 {
	for i := range p.Shares {
		s := &p.Shares[i]
		if s.View.Leader == p.Self && s.View.InSync && !s.Restarted && s.Heard < s.Since && now-s.Since < p.Timing.Silent {
			return p.Timing.PingEvery / 4
		}
	}
	return p.Timing.PingEvery
}

// TickAfter returns how long after now the lease session is to be ticked next: at a beat of its clock, that of its
// pings as long as nothing can come due before the one after that.
func TickAfter(p *Session, now int64) int64 {
	beat, restless := pingBeat(p, now), p.Leaving || p.Disk != shard.DiskHealthy || p.Unreadable > 0
	restless = restless || p.Comparison.Since > 0
	for i := range p.Shares {
		s := &p.Shares[i]
		leads := s.View.Leader == p.Self
		late := leads && (s.View.InSync || s.AckRequired) &&
			now-max(s.Since, min(s.Heard, p.LastHeard)) > p.Timing.Silent/2 ||
			!leads && s.View.InSync && now-max(s.Since, s.Answered) > p.Timing.Grace/2
		restless = restless || late || s.Proposed.Epoch > 0 || s.Drain > 0 || s.Restarted || s.LeaderRestarted || s.Damaged
	}
	if restless {
		beat = p.Timing.PingEvery / 4
	}
	return beat - now%beat
}

// AnsweredAt returns until when the peer has answered this node: ns of the sending of the last ping that it answered,
// or of its last word that it need not, as it is unhealthy.
func AnsweredAt(p *Session) int64 { return max(p.LastHeard, p.PeerUnhealthyAt) }

// Step takes a lease session and an event and returns the lease session after it, with the effects appended to out. A
// lease session that went in is spent.
func Step(p Session, e *Event, out []Effect) (Session, []Effect) {
	was, peerWas := p.Unhealthy, p.PeerUnhealthy
	stalled, faster := p.Disk != shard.DiskHealthy, p.Comparison.Faster
	p.Slack = nextSlack(&p, e)
	p = weighDisk(noteEvent(p, e), e.Now)
	if e.Kind == NoticeGiven && (e.Notice == shard.BackupLate || e.Notice == shard.BackupCutOff) {
		p = noteLate(p, e)
	}

	p.Comparison, out = compare(&p, e, out)
	if stalled != (p.Disk != shard.DiskHealthy) || faster != p.Comparison.Faster {
		p.LastPing = 0 // the budget has no time to wait for the next ping
	}

	unheard := e.Elsewhere > 0 && e.Now-max(AnsweredAt(&p), e.Elsewhere) > p.Timing.Silent/2+p.Slack
	if p.Unheard && !unheard { // what the peer promises is on its way
		p = hearAnew(p, e.Now)
	}
	p.Unheard = unheard
	// the peer is to know at once: two that are unhealthy together go on, as nobody could take over
	if was != p.Unhealthy {
		p.LastPing, p.TurnedAt = 0, e.Now
	}
	// Neither is blamed for the silence that a suspension has caused, once that is over.
	if p.PeerThere && (was && !p.Unhealthy || peerWas && !p.PeerUnhealthy || sharesStall(&p)) {
		p = hearAnew(p, e.Now)
		p.ExcusedAt = e.Now
	}
	switch e.Kind {
	case PingReceived:
		p, out = answerPing(p, e, out)
		p, out = noteLastEntries(p, e, out)
		if isOutrun(&p, e) {
			out = append(out, Effect{Kind: Outrun})
		}
	case PongReceived:
		p, out = takePong(p, e, out)
	case ViewsLearnt:
		p, out = takeViews(p, e, out)
	case NoticeGiven:
		p, out = noteWant(p, e, out)
	case RaftElected:
		p = askAgain(p)
	case LeaveAsked:
		p.Leaving = true
	case GoodbyeAsked: // for the peer that is the next start
		p.Stopped = true
		out = append(out, Effect{Kind: SendPing, Start: p.Start + 1, At: e.Now, Lease: p.Timing.Lease, Leaving: true})
	case Ticked:
		p, out = watch(p, e.Now, out)
	}
	p, out = ping(p, e.Now, out)
	return propose(p, e.Now, out)
}
