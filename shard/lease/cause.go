package lease

// Cause is the reason why a node proposes to lead a shard without its peer. It is only logged.
type Cause string

// The causes. They are logged next to the peer's name.
const (
	NoPings     Cause = "its pings have stopped"
	NoLease     Cause = "the peer still sends pings, but the shard's leases are not being renewed"
	Suspended   Cause = "the peer has suspended itself: its disk is slow or full, or its replica loop hangs"
	LateAck     Cause = "the peer is slow to store a write, while this node's disk is fast"
	CannotStore Cause = "the peer reports a disk error or is missing writes"
	Restart     Cause = "this node has restarted"

	NoWitness     Cause = "the peer is out of sync, and the witness does not respond or cannot store more"
	NeedsSnapshot Cause = "the peer must be rebuilt from a snapshot, which makes the witness's writes useless"
)

// refineCause replaces NoLease with a more specific cause, if one is known.
func refineCause(p *Session, cause Cause) Cause {
	switch {
	case cause != NoLease:
		return cause
	case !p.PeerThere:
		return NoPings
	case p.PeerUnhealthy:
		return Suspended
	}

	return NoLease
}
