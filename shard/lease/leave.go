package lease

import "time"

// Obstacle is the reason why a stopping node is still needed for a shard. It decides how long it waits (rule R104).
type Obstacle string

// The obstacles. They are logged next to the peer's name.
const (
	CatchingUp    Obstacle = "the peer is catching up"
	PeerStopping  Obstacle = "the peer is stopping too"
	PeerDown      Obstacle = "the peer does not respond"
	PeerUndialled Obstacle = "the peer runs, but cannot be dialled (DNS may still have its old address)"
	PeerStarting  Obstacle = "the peer accepts connections, but has not finished starting"
	PeerSuspended Obstacle = "the peer's disk is slow or full"
	SelfSuspended Obstacle = "this node's disk is slow or full"
	SelfReplaced  Obstacle = "this node's disk is slow or full, so the peer takes over by itself"
	NoMajority    Obstacle = "no majority of the nodes can agree on a new leader"
	Witnessing    Obstacle = "this node is a witness until the peer has caught up with another node"
	RepairStuck   Obstacle = "the peer's replica cannot be repaired now (see tandem status)"
)

// How long an obstacle may take to pass without an operator.
const (
	maxElectionWait = int64(5 * time.Second)
	maxDiskWait     = int64(15 * time.Second)
	maxRestartWait  = int64(2 * time.Minute) // for replaying a WAL, or for several DNS caches in a row, of 30 s each
	maxExtraWait    = int64(5 * time.Second) // the most that an earlier wait adds to the wait for a silent peer
)

// Contact is what a node knows about a peer, apart from their session.
type Contact struct {
	Connected bool // this node's data connection to the peer is up
	Calls     bool // keep-alive pings arrive on the peer's connections, which need neither a session nor a known store
	Opening   bool // its status says that it is opening its store, and has not failed to
	Stuck     bool // the repair of the peer's replica may need an operator; see replica.CannotRepair
	Suffices  bool // the shard can go on without this node: the backup is in sync, or this node is only its witness
}

// ObstacleTo returns what delays the handover of a shard to the session's peer. Of several obstacles, it prefers one
// that may cause the others.
func ObstacleTo(p *Session, c Contact, now int64) Obstacle {
	started := p.Pinged > 0 && now-p.Pinged <= peerTimeout(p)

	switch {
	case p.PeerLeaves:
		return PeerStopping
	case !c.Connected && c.Opening:
		return PeerStarting
	case !c.Connected && c.Calls: // comes before NoMajority, which the same address may cause
		return PeerUndialled
	case !c.Connected:
		return PeerDown
	case p.Suspended && c.Suffices && !p.PeerSuspended:
		return SelfReplaced
	case p.Suspended:
		return SelfSuspended
	case p.PeerSuspended && started: // otherwise the report may be from its previous process
		return PeerSuspended
	case p.LeaderlessAt > 0:
		return NoMajority
	case !started:
		return PeerStarting
	case c.Stuck:
		return RepairStuck
	}

	return CatchingUp
}

// WitnessObstacle returns what a shard's witness waits for, given the results of ObstacleTo for its leader and its
// backup. Until the leader can dial the backup, the two may be unable to form a majority without the witness.
func WitnessObstacle(leader, backup Obstacle) Obstacle {
	returning := backup == CatchingUp || backup == PeerStarting || backup == PeerUndialled

	switch {
	case !returning:
		return backup
	case leader != CatchingUp:
		return leader
	}

	return Witnessing
}

// Waited is how long a shard's handover has been delayed, in ns.
type Waited struct {
	Total  int64              // behind all obstacles together
	Behind map[Obstacle]int64 // since the peer was last catching up; for PeerDown, since its last sign of life
}

// KeepsWaiting adds elapsed to the time that a handover has spent behind an obstacle, and reports whether more time can
// help. redial is how long it can take to reconnect to a peer that runs.
func KeepsWaiting(w *Waited, obstacle Obstacle, elapsed, redial int64) bool {
	if w.Behind == nil || obstacle == CatchingUp {
		w.Behind = map[Obstacle]int64{}
	}
	if obstacle != PeerDown {
		delete(w.Behind, PeerDown)
	}
	w.Total += elapsed
	w.Behind[obstacle] += elapsed
	spent := w.Behind[obstacle]

	switch obstacle {
	case CatchingUp:
		return true
	case PeerStopping:
		return false
	case PeerDown, SelfReplaced:
		// A dead peer must not slow a stop, but a short pause must not end a long wait either. A suspended node is out
		// of Raft, so it would wait in vain to see that it has been replaced.
		earlier := w.Total - spent
		return spent < redial+min(earlier, maxExtraWait)
	case PeerUndialled, PeerStarting, Witnessing: // a witness cannot see whether the repair advances
		return spent < maxRestartWait
	case NoMajority:
		return spent < maxElectionWait
	}

	return spent < maxDiskWait // a suspended node, or a stuck repair
}
