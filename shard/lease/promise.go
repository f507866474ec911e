package lease

import "tandem/internal/capability"

// A node of the last release takes a lease for proof that it still leads. So while the cluster may have one, each grant
// is also a promise: for a grace period, which outlasts the lease, the granting node does not serve the shard without
// its peer (rules R5, R25, R33, R36).
//
// Whatever waits for a promise asks this file. It can go with protocol 11, and with it Share.Inherited, the fields
// FreeFrom, and shard.Covers.

// promiseEnd returns when this node's last promise for a shard ends, including promises to a node that held the shard's
// other replica earlier (rule R36). It returns 0 if none must be kept.
func promiseEnd(p *Session, s *Share) int64 {
	if p.Version >= capability.ConfirmedReads {
		return 0
	}

	return max(s.Answered, s.Inherited) + p.Timing.Grace
}

// promiseEndsSoon reports whether this node's promise for a shard ends within about the time that a new view takes.
func promiseEndsSoon(p *Session, s *Share, now int64) bool {
	return p.Version >= capability.ConfirmedReads || now >= s.Answered+p.Timing.Grace-p.Timing.AskEvery
}

// replacesAtOnce reports whether the peer, as a leader, is replaced without a timeout because its process has exited
// (rule R120). That may be wrong, so it must break no promise.
func replacesAtOnce(p *Session) bool { return p.Load.Exited && p.Version >= capability.ConfirmedReads }

// WaitOut returns how long a starting process must wait before it sends anything, because a neighbour may still rely on
// a promise of the previous process (rule R25). former is the previous process's grace period, and grace the new one.
// The function New already treats the process's start as a promise that lasts for grace, so a wait is needed only if
// former exceeds grace.
func WaitOut(version uint64, former, grace int64) int64 {
	if version < capability.ConfirmedReads && former > grace {
		return former
	}

	return 0
}
