package lease

import "tandem/shard"

// onTick starts the view changes that the passage of time calls for: takeovers after a timeout, handovers, cutovers.
func onTick(p Session, now int64, out []Effect) (Session, []Effect) {
	if p.Stopped {
		return p, out
	}

	for i := range p.Shares {
		s := &p.Shares[i]
		if s.Known && shard.Witnessed(s.View) && s.View.Leader != p.Self {
			out = watchLeader(&p, s, now, out)
		}
		if abstains(&p, s) || shard.IsWitness(s.View, p.Self) {
			continue
		}

		leads := s.Known && s.View.Leader == p.Self
		corruptBackup := s.Known && s.Damaged && !leads && !s.View.InSync
		stillCounted := s.DamagedIn == s.View.Epoch || shard.Witnessed(s.View)
		dropProposed := s.Proposed.Epoch > 0 && !s.Proposed.InSync
		due := false // whether this node should now propose to lead the shard without the peer
		cause := NoLease

		switch {
		case corruptBackup && stillCounted && s.Proposed.Epoch == 0:
			// This node is a corrupt, out-of-sync backup, and is going to delete its data. The leader may already have
			// proposed to readmit it. Propose a new epoch with the same roles, so that the leader's proposal can no
			// longer be accepted. The new view also has no witness, whose writes are useless without this replica (rule
			// R49).
			s.Proposed = nextView(s, p.Peer, p.Self, false)
			s.AskedAt = 0
		case !s.Known || s.Damaged || dropProposed:
			// This node cannot lead the shard, or has already proposed a view without a backup.
		case s.Doubtful && s.View.InSync:
			continue // the peer may have acknowledged writes that this log has lost (rule R102)
		case leads && s.Restarted:
			// A restarted leader may serve only in a new epoch. Before it proposes one, it gives an in-sync backup time
			// to take over (rules R8, R9). In a view with a witness the backup can take over too, so it gets the same
			// time as long as it keeps pinging (rule R47). A backup that starts later gets that time from its start.
			backupAway := !s.View.InSync && now-max(s.Since, p.Pinged) > p.Timing.Silent
			waitedEnough := now > max(s.SuspectUntil, p.PeerSince+p.Timing.FreshFor)
			due = shard.Alone(s.View) || backupAway || waitedEnough
			cause = Restart
		case leads && s.BackupFailed && mayDropBackup(&p, s, now):
			due = true
			cause = CannotStore
		case leads:
			due, cause = shouldDropBackup(&p, s, now)
		case s.View.InSync && !p.Leaving:
			due = shouldTakeOver(&p, s, now)
		}

		var next shard.View
		if due {
			next, due = withoutPeer(&p, s, now)
		}
		if due {
			s.Proposed = next
			s.AskedAt = 0
			out = append(out, Effect{Kind: DropsPeer, Shard: s.Shard, Cause: refineCause(&p, cause)})
		}

		if !leads {
			continue
		}

		drain := false
		switch {
		case !s.View.InSync && !s.Cutover.Draining && (p.Leaving || !s.Cutover.Named):
			// If this node is about to stop, ask the replica for a handover. The replica then readmits its backup
			// without the usual backoff, so that the backup can take over.
			drain = p.Leaving && s.Drain == 0
		case s.Restarted || s.Proposed.Epoch > 0:
			// Start no handover, because the view is about to change anyway.
		case s.Drain == 0 && !s.Damaged: // a new view would restart the timeout that replaces a corrupt leader
			drain = shouldHandOver(&p, s, now)
			if !drain && shouldCutOver(&p, s, now) {
				drain = true
				s.Cutover.Draining = true
			}
		case s.Drain > 0 && now-s.Drain > drainLimit(&p, s):
			// The pending writes took too long. Cancel the handover or the cutover.
			s.Cutover = Cutover{Named: s.Cutover.Named, Learner: s.Cutover.Learner, RetryAt: now + p.Timing.SteadyFor}
			s.Drain = 0
			s.Overruns++
			s.Steady = now
			out = append(out, Effect{Kind: TellDrain, Shard: s.Shard, Epoch: s.View.Epoch})
		}

		if drain {
			s.Drain = now
			until := now + drainLimit(&p, s)
			out = append(out, Effect{Kind: TellDrain, Shard: s.Shard, Epoch: s.View.Epoch, Until: until,
				Cutover: s.Cutover.Draining})
		}
	}

	return p, out
}

// shouldDropBackup reports whether a leader should continue without its backup, and why: the backup has stopped
// granting leases, or is late with an ack.
func shouldDropBackup(p *Session, s *Share, now int64) (bool, Cause) {
	timeout := p.Timing.Silent + p.Slack
	silence := now - max(min(s.Heard, p.LastHeard), s.Since)
	timedOut := silence > timeout

	// The leader cannot serve alone until its own promise ends, so dropping the backup earlier gains nothing. If the
	// backup still pings, the leader therefore waits until shortly before the promise ends (rule R29).
	promiseEnds := s.Answered + p.Timing.Grace
	early := p.PeerThere && now < promiseEnds-p.Timing.AskEvery && silence < timeout+p.Timing.Grace/2

	// A backup that suspends itself is not readmitted, and was promised nothing. Requests already wait for it (rule R7).
	withdrawn := s.AckRequired && p.PeerUnhealthy && !p.Unhealthy && !sharesStall(p)

	needsBackup := s.View.InSync || s.AckRequired
	unresponsive := (timedOut && !early) || isOverdue(p, s, now) || withdrawn
	due := needsBackup && unresponsive && !yields(p, s, now)

	if timedOut || withdrawn {
		return due, NoLease
	}
	return due, LateAck
}

// yields reports whether a leader without a lease should wait for its backup to take over (rule R3). The leader should
// wait if no neighbour responds to it, or if the backup reports getting no responses from it. In both cases gateways
// may be unable to reach the leader too. The wait is limited, because the backup may be unable to take over.
func yields(p *Session, s *Share, now int64) bool {
	reported := p.PeerUnanswered > 0 && now-p.PeerUnanswered <= p.Timing.Silent
	waited := now - max(s.Heard, s.Since) - p.Slack - p.Timing.Grace
	isolated := p.Unheard && waited <= 2*p.Timing.Silent

	return isolated || (reported && waited <= p.Timing.Silent)
}

// shouldTakeOver reports whether an in-sync backup should replace its leader: the leader has restarted (rule R9), or
// the backup's promise has ended (rule R5).
func shouldTakeOver(p *Session, s *Share, now int64) bool {
	// The timeout normally starts no earlier than when the view was learned. Before that view, the leader had no reason
	// to request a lease.
	timeout := p.Timing.Silent + p.Slack
	expiry := max(s.Answered, s.SilentSince) + max(p.Timing.Grace, timeout)

	// Wait a little longer after a pause of this process, a stall of both nodes' disks or the end of a suspension,
	// because the leader's pings may still be queued here.
	deadline := max(expiry, p.ResumedAt+p.Timing.Silent/4, p.ExcusedAt+p.Timing.Silent/2)
	due := s.LeaderRestarted || now > deadline

	// A restarted backup may have lost writes. If its leader still pings, the backup waits for the leader to report
	// where the leader's log ends. The backup never takes over if its own log is shorter (rule R24).
	if s.Unverified {
		mayReport := now-p.Pinged <= p.Timing.Grace && now-s.Since <= p.Timing.FreshFor
		awaitsReport := mayReport && !s.LeaderLastKnown
		return due && !s.Behind && !awaitsReport
	}

	return due
}

// shouldHandOver reports whether a leader should hand a shard to its in-sync backup: this node is about to stop, only
// the backup can read the shard (rule R26), or the backup is the preferred leader.
func shouldHandOver(p *Session, s *Share, now int64) bool {
	// A backup requests leases only while it can read the shard, so a request shows that its files are readable. Ignore
	// requests from the first ping interval after this node's reads failed: the backup may have the same problem and
	// not have noticed it yet.
	unreadable := max(p.Unreadable, s.Unreadable)
	onlyPeerReads := unreadable > 0 && s.Asked > unreadable+p.Timing.PingEvery

	// Do not hand a shard to a suspended backup. This node would have to take it back immediately, and requests would
	// wait for a full takeover timeout.
	serves := !p.PeerUnhealthy && now-s.Asked < p.Timing.Silent
	settled := now-max(s.Steady, s.PeerPreferred) > p.Timing.SteadyFor
	preferred := unreadable == 0 && s.PeerPreferred > 0 && settled && serves
	wanted := p.Leaving || onlyPeerReads || preferred

	return s.View.InSync && s.Steady > 0 && !p.PeerLeaves && wanted
}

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
