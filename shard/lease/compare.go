package lease

import "tandem/shard"

// Comparison determines whether this node's disk is faster than the peer's (rule R29). It runs while the peer is late,
// which means that the peer reports a stalled disk or owes an overdue ack. This node then repeatedly times a synced
// write, called a probe. Times are in ns on this node's clock; 0 means none.
type Comparison struct {
	Since     int64 // when the peer reported a stalled disk or its ack became overdue
	ProbeAt   int64 // when the unfinished probe, if any, began
	ProbedAt  int64 // when the last probe finished
	FastSince int64 // when the first of the current series of fast probes finished; that probe began after Since
	Faster    bool  // the probes have stayed fast long enough (see margin), so only the peer's disk is slow
}

// The durations that are used to compare this node's disk with the peer's, in ns.
const (
	fastProbe = 20 * 1000 * 1000 // a probe (a timed test write) that takes at most this long always counts as fast
	// margin is how long this node's probes must stay fast before the peer counts as slower. After a stall of both
	// disks, either disk may recover a little before the other.
	margin      = 30 * 1000 * 1000
	minProbeGap = 5 * 1000 * 1000
	maxProbeGap = 1000 * 1000 * 1000
	// lateNoticeFor is how long a BackupLate notice stays valid. A replica repeats the notice every 10 ms while its
	// backup's ack is overdue, so a longer gap means that the ack has arrived.
	lateNoticeFor = 30 * 1000 * 1000
)

// compareDisks advances the comparison of disks, and starts a probe when one is due.
func compareDisks(p *Session, e *Event, out []Effect) (Comparison, []Effect) {
	c := p.Comparison

	// A backup stays in sync as long as it responds to this node's pings, even if its own pings do not arrive. An
	// overdue ack from such a backup must therefore start a comparison of the disks too.
	responds := p.PeerThere || e.Now-p.LastHeard <= p.Timing.Silent/2+p.Slack
	late := p.PeerThere && p.PeerStalled || responds && p.LateAt > 0 && e.Now-p.LateAt <= lateNoticeFor
	c.Since = shard.Since(c.Since, late, e.Now)
	age := e.Now - c.Since

	// A probe counts as fast if it takes at most fastProbe, or a third of the time for which the peer has been late.
	// The limit grows so that a hung disk on the peer is detected even if this node's disk is slow.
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

	// The gap between probes grows while they stay fast, so that a lasting failure of the peer's disk causes few extra
	// writes here.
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

// sharesStall reports whether the peer has suspended itself for a stall that affects this node's disk, too. Replacing
// the peer would then gain nothing.
func sharesStall(p *Session) bool {
	return p.PeerThere && p.PeerUnhealthy && p.PeerStalled && !p.Comparison.Faster
}

// isLate reports whether a shard's backup is currently late with an ack. A backup that has reported a stalled disk does
// not count as late: such a backup suspends itself once it learns that this node's disk is faster.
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

// isOverdue reports whether a leader should continue without a backup whose ack is late. The leader first waits for two
// thirds of a grace period. The wait delays no request, because the leader could not serve alone before its promises
// expire anyway. It has made no new promise since the ack became late.
//
// The wait is measured up to the replica's last notice of the late ack, rather than up to now, because the ack may have
// arrived since that notice.
func isOverdue(p *Session, s *Share, now int64) bool {
	return s.LateSince > 0 && now-s.LateAt <= lateNoticeFor && s.LateAt-s.LateSince >= p.Timing.Grace*2/3+p.Slack &&
		p.Comparison.Faster
}
