package lease

import (
	"math/bits"
	"slices"

	"tandem/shard"
)

// withoutPeer returns the view in which this node leads a shard without its other replica. From a view in sync it names
// a third node as the witness (rule R42), and from a view with a witness it keeps that. ok is false while the node
// should wait for a third node instead (rule R50).
func withoutPeer(p *Session, s *Share, now int64) (v shard.View, ok bool) {
	v = shard.View{Epoch: s.View.Epoch + 1, Leader: p.Self, Backup: p.Peer, Witness: s.View.Witness}

	// A backup that lacks writes could not be completed from a suffix. One that responds, and still leaves the shard to
	// a restarted leader, may be such a backup (rule R24).
	lacking := s.Lacked.LSN > 0 || s.Restarted && p.PeerThere
	if !s.View.InSync || !p.Witnesses || lacking {
		return v, true
	}

	if p.Thirds != 0 {
		v.Witness = shard.Witness{Node: bits.TrailingZeros64(p.Thirds), Named: v.Epoch}
		return v, true
	}

	if now-s.WaitedAt > p.Timing.Silent {
		s.WaitsSince = now
	}
	s.WaitedAt = now

	return v, now-s.WaitsSince >= p.Timing.AloneAfter
}

// onWitnessNotice handles a leader's notice about its witness, or about a backup that cannot catch up from the WAL.
func onWitnessNotice(p *Session, s *Share, e *Event, out []Effect) []Effect {
	if !shard.Witnessed(s.View) || s.Proposed.Epoch > 0 && !shard.Witnessed(s.Proposed) || abstains(p, s) {
		return out
	}

	// This node may be the cause of the delay, if it has a slow disk or is isolated.
	excused := p.Unheard || p.Disk != shard.DiskHealthy
	next := shard.View{Epoch: s.View.Epoch + 1, Leader: p.Self, Backup: p.Peer}
	cause := NoWitness

	switch {
	case e.Notice == shard.SnapshotNeeded: // a suffix without its prefix restores nothing (rule R49)
		cause = NeedsSnapshot
	case e.Notice == shard.WitnessFailed && (!p.PeerThere || e.Now-s.Since > p.Timing.Silent || s.Heard < s.Since):
	case e.Notice != shard.WitnessFailed && !excused && e.Now-e.At >= p.Timing.AloneAfter:
	case e.Notice == shard.WitnessSilent && p.Thirds>>s.View.Witness.Node&1 == 1 && s.Proposed.Epoch == 0:
		// A witness that responds but grants no lease has sealed this epoch (rule R46).
		s.Proposed = next
		s.Proposed.Witness = s.View.Witness
		s.AskedAt = 0
		return out
	default:
		return out
	}

	s.Proposed = next
	s.AskedAt = 0

	return append(out, Effect{Kind: DropsPeer, Shard: s.Shard, Cause: cause})
}

// watchLeader runs the timeout of a witness, or of the backup in a view with a witness. The witness seals its suffix
// once its promise has ended (rule R46), and the backup then fetches it (rule R47).
func watchLeader(p *Session, s *Share, now int64, out []Effect) []Effect {
	expiry := max(s.Answered, s.Since) + max(p.Timing.Grace, p.Timing.Silent+p.Slack)
	silent := s.LeaderRestarted || now > max(expiry, p.ResumedAt+p.Timing.Silent/4)

	switch {
	case !silent || s.Sealed:
	case shard.IsWitness(s.View, p.Self):
		s.Sealed = true
		out = append(out, Effect{Kind: TellSeal, Shard: s.Shard, Epoch: s.View.Epoch})
	case !p.Leaving && !s.Damaged && s.Proposed.Epoch == 0:
		out = append(out, Effect{Kind: TellFetch, Shard: s.Shard, Epoch: s.View.Epoch})
	}

	return out
}

// needsWitnessLease reports whether a leader requests a lease from the witness of a shard. p is the session with the
// backup. A leader that is suspended or isolated stands back if the backup could take over (rule R47).
func needsWitnessLease(p *Session, s *Share) bool {
	standsBack := (p.Unhealthy || p.Unheard) && p.PeerThere && !p.PeerUnhealthy

	return s.Known && s.View.Leader == p.Self && !s.Restarted && !s.Damaged && s.Proposed.Epoch == 0 && !standsBack
}

// adoptWitnessed records the leases that this node needs from the peer as a witness. A new one is requested at once.
func adoptWitnessed(p Session, e *Event) Session {
	p.Thirds = e.Thirds
	if slices.ContainsFunc(e.Witnessed, func(c Claim) bool { return !slices.Contains(p.Witnessed, c) }) {
		p.WitnessedAt = e.Now
		p.LastPing = 0
	}
	p.Witnessed = e.Witnessed

	return p
}

// needThirds marks the sessions that give a node with a single neighbour a second one, which it could name as a
// witness. Such nodes exist only during an operation. Both ends of a session come to the same result.
func needThirds(needed *[shard.MaxNodes]bool, self int, views []shard.View, t *shard.Topology) {
	var neighbours [shard.MaxNodes]uint64
	for s, v := range views {
		neighbours[v.Leader] |= 1 << v.Backup
		neighbours[v.Backup] |= 1 << v.Leader
		if learner := shard.LearnerOf(t, s); learner != shard.NoNode {
			neighbours[learner] |= 1 << v.Leader
		}
	}

	for node, mask := range neighbours {
		if bits.OnesCount64(mask) != 1 {
			continue
		}

		i := slices.IndexFunc(t.Ring, func(third int) bool { return third != node && mask != 1<<third })
		if i >= 0 && (node == self || t.Ring[i] == self) {
			needed[node+t.Ring[i]-self] = true
		}
	}
}
