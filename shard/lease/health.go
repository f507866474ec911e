package lease

import "tandem/shard"

// recordEvent records what an event reveals about the peer, the connection, Raft, this node's disk and pauses of
// this process.
func recordEvent(p Session, e *Event) Session {
	p.Held = e.Held

	switch e.Kind {
	case PingReceived:
		if ignoresPing(&p, e) {
			return p
		}

		// A ping that arrives out of order must not overwrite newer status.
		if e.Start > p.PeerStart || e.At >= p.PeerAt {
			p.PeerAt = e.At
			p.PeerUnhealthy = e.Unhealthy
			p.PeerLeaves = e.Leaving
			p.PeerStalled = e.Stalled
		}

		p.Pinged = e.Now
		if e.Stalled {
			p.PeerStalledAt = e.Now
		}
		if e.Unhealthy {
			p.PeerUnhealthyAt = e.Now
		}

	case LinkBroken:
		// A broken connection counts as a timeout, so that a leader drops its backup immediately. But if recent pings
		// were slow (Slack > 0), load may have broken the connection, so the usual timeout applies.
		if p.Slack == 0 {
			p.LastHeard = min(p.LastHeard, e.Now-p.Timing.Silent-1)
			p.Pinged = min(p.Pinged, e.Now-p.Timing.Silent-1)
		}

		// The next connection may reach a new process of the peer. If that process is leaving too, its pings will
		// report it.
		p.PeerLeaves = false

	case RaftLost:
		p.LeaderlessAt = e.Now

	case RaftElected:
		if p.LeaderlessAt > 0 && e.Now-p.LeaderlessAt > p.Timing.AloneAfter/2 { // longer than an election takes
			p.QuorumSince = e.Now
		}
		p.LeaderlessAt = 0

	case DiskChanged:
		p.Disk = e.Disk

	case ReadsChanged:
		p.Unreadable = shard.Since(p.Unreadable, e.Disk != shard.DiskHealthy, e.Now)

	case Ticked:
		// A long gap between ticks means that this process was paused, and the peer's messages may still be queued
		// here. So extend the peer's timeout. Dropping the peer now would be costly: this node may just have granted a
		// lease for a queued ping, and could not serve alone until that promise ends a grace period later.
		if e.Now-p.LastTick > shard.PauseGap {
			if p.Pinged >= p.ResumedAt { // repeated pauses must not postpone a takeover forever
				p.ResumedAt = e.Now
			}
			p = extendTimeout(p, e.Now)
		}
		p.LastTick = e.Now
	}

	return p
}

// updateHealth sets PeerThere and Unhealthy. The peer counts as present while its pings arrive, with extra time after a
// pause of this process. This node suspends itself if its disk is slow (rule R12), or if a replica loop hangs and so
// cannot serve requests (rule R26).
func updateHealth(p Session, now int64) Session {
	p.PeerThere = now-max(p.Pinged, p.ResumedAt-p.Timing.Silent/2) <= p.Timing.Silent+p.Slack
	p.PeerSince = shard.Since(p.PeerSince, p.PeerThere, now)

	hangs := p.Held > 0 && now-p.Held > shard.HeldFor+p.Slack
	p.Unhealthy = hangs || p.Disk == shard.DiskSlow

	return p
}

// extendTimeout ensures that the peer does not time out for at least half of Timing.Silent from now. It is used when
// the peer's responses may still be in flight.
func extendTimeout(p Session, now int64) Session {
	heard := now - p.Timing.Silent/2

	p.LastHeard = max(p.LastHeard, heard)
	for i := range p.Shares {
		p.Shares[i].Heard = max(p.Shares[i].Heard, heard)
	}

	return p
}
