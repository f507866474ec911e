package lease

import "tandem/shard"

// Comparison determines whether this node's disk is faster than that of a late peer (rule R29). While the peer is late,
// this node repeatedly times a synced write, called a probe. Times are in ns on this node's clock; 0 means none.
type Comparison struct {
	Since     int64 // when the peer became late
	ProbeAt   int64 // start of the probe in flight
	ProbedAt  int64 // end of the last probe
	FastSince int64 // end of the first probe in the current run of fast ones; that probe began after Since
	Faster    bool  // probes have been fast for at least margin, so only the peer is slow
}

// The durations of a comparison, in ns.
const (
	fastProbe = 20 * 1000 * 1000 // a probe up to this long always counts as fast
	// After a stall of both disks, the blocked writes finish in any order. The peer therefore gets this long after this
	// node's first fast probe before it counts as slower.
	margin      = 30 * 1000 * 1000
	minProbeGap = 5 * 1000 * 1000
	maxProbeGap = 1000 * 1000 * 1000
	// A replica repeats its BackupLate notice every 10 ms. After this long without one, the backup has caught up.
	lateNoticeFor = 30 * 1000 * 1000
)

// compareDisks advances the comparison of disks, and starts a probe when one is due.
func compareDisks(p *Session, e *Event, out []Effect) (Comparison, []Effect) {
	c := p.Comparison

	// A backup whose own pings do not arrive may still respond to ours. It then stays in sync, so it must be compared
	// too.
	responds := p.PeerThere || e.Now-p.LastHeard <= p.Timing.Silent/2+p.Slack
	late := p.PeerThere && p.PeerStalled || responds && p.LateAt > 0 && e.Now-p.LateAt <= lateNoticeFor
	c.Since = shard.Since(c.Since, late, e.Now)
	age := e.Now - c.Since

	// The limit for a fast probe grows with the peer's delay, so that a hung disk on the peer is detected even if this
	// node's disk is slow.
	fast := late && (c.ProbeAt == 0 || e.Now-c.ProbeAt <= max(fastProbe, age/3))
	if !fast {
		c.FastSince = 0
	}

	if e.Kind == Probed {
		if fast && c.FastSince == 0 && c.ProbeAt >= c.Since {
			c.FastSince = e.Now
		}
		c.ProbeAt = 0
		c.ProbedAt = e.Now
	}
	c.Faster = c.FastSince > 0 && e.Now-c.FastSince >= margin

	// Probes become rare while a peer's disk stays broken.
	gap := int64(minProbeGap)
	if c.FastSince > 0 {
		gap = min(gap+(e.Now-c.FastSince)/4, maxProbeGap)
	}
	if late && c.ProbeAt == 0 && !p.Stopped && e.Now-c.ProbedAt >= gap {
		c.ProbeAt = e.Now
		out = append(out, Effect{Kind: Probe})
	}

	return c, out
}

// peerIsFaster reports whether a ping is evidence that only this node's disk is slow. A peer that runs an earlier
// release cannot compare disks, so it always counts as faster.
func peerIsFaster(p *Session, e *Event) bool {
	return p.Disk != shard.DiskHealthy && e.Store == p.Store && (e.Faster || !e.Compares)
}

// sharesStall reports whether the peer has suspended itself for a stall that affects this node's disk, too.
// Replacing it would gain nothing.
func sharesStall(p *Session) bool {
	return p.PeerThere && p.PeerUnhealthy && p.PeerStalled && !p.Comparison.Faster
}

// isLate reports whether a shard's backup is currently late with an ack. A backup that has reported a stalled disk does
// not count as late: it suspends itself once the comparison shows that only its disk is slow.
func isLate(s *Share, now int64) bool {
	return s.LateSince > 0 && now-s.LateAt <= lateNoticeFor
}

// recordLateBackup records a replica's notice that its backup is late with an ack.
func recordLateBackup(p Session, e *Event) Session {
	stalled := p.PeerThere && p.PeerStalledAt > 0 && e.Now-p.PeerStalledAt <= p.Timing.Silent/2
	excused := stalled && e.Notice == shard.BackupLate

	for i := range p.Shares {
		s := &p.Shares[i]
		if s.Shard != e.Shard || s.View.Epoch != e.Epoch || excused {
			continue
		}

		if !isLate(s, e.Now) {
			s.LateSince = e.Now
		}
		s.LateAt = e.Now
		p.LateAt = e.Now
	}

	return p
}

// isOverdue reports whether a leader should continue without a late backup. The leader first waits for most of a grace
// period. That costs nothing: it has granted no lease since the backup became late, and cannot serve without the backup
// until its earlier promises expire.
//
// The wait is measured up to the last notice rather than to now, because the backup may have caught up since then.
func isOverdue(p *Session, s *Share, now int64) bool {
	return s.LateSince > 0 && now-s.LateAt <= lateNoticeFor && s.LateAt-s.LateSince >= p.Timing.Grace*2/3+p.Slack &&
		p.Comparison.Faster
}
