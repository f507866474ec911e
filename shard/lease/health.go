package lease

import "tandem/shard"

// recordEvent records what an event reveals about the peer, the connection, this node's disk and pauses of this
// process.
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
		// Unless pings have been slow, this counts as a timeout, so a leader drops its backup immediately.
		if p.Slack == 0 {
			p.LastHeard = min(p.LastHeard, e.Now-p.Timing.Silent-1)
			p.Pinged = min(p.Pinged, e.Now-p.Timing.Silent-1)
		}

		// The next connection may be to another process. If that one is leaving, its pings will say so.
		p.PeerLeaves = false

	case DiskChanged:
		p.Disk = e.Disk

	case ReadsChanged:
		p.Unreadable = shard.Since(p.Unreadable, e.Disk != shard.DiskHealthy, e.Now)

	case Ticked:
		// After this process was paused, the peer's pings may be queued here. Once this node responds to them, it must wait a
		// full grace period to continue without the peer, so it is better to wait for the peer's responses.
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

// updateHealth decides whether the peer's pings are arriving, allowing for those that queued up during a pause, and
// whether this node is suspended. A slow disk suspends it (rule R12). So does a hung replica loop, which serves nothing
// (rule R26).
func updateHealth(p Session, now int64) Session {
	p.PeerThere = now-max(p.Pinged, p.ResumedAt-p.Timing.Silent/2) <= p.Timing.Silent+p.Slack

	hangs := p.Held > 0 && now-p.Held > shard.HeldFor+p.Slack
	p.Unhealthy = hangs || p.Disk == shard.DiskSlow

	return p
}

// extendTimeout gives the peer at least half a timeout from now, because its responses may still be in flight.
func extendTimeout(p Session, now int64) Session {
	heard := now - p.Timing.Silent/2

	p.LastHeard = max(p.LastHeard, heard)
	for i := range p.Shares {
		p.Shares[i].Heard = max(p.Shares[i].Heard, heard)
	}

	return p
}
