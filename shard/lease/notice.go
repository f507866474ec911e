package lease

import "tandem/shard"

// onNotice handles a notice from a local replica.
func onNotice(p Session, e *Event, out []Effect) (Session, []Effect) {
	for i := range p.Shares {
		s := &p.Shares[i]
		if s.Shard != e.Shard {
			continue
		}

		// Notices about the state of this node's own replica apply whatever the view is.
		switch e.Notice {
		case shard.LogsCompared:
			s.Unverified = false
			s.Doubtful = false
		case shard.CopyDamaged, shard.CopyRestored:
			s.Damaged = e.Notice == shard.CopyDamaged
			s.DamagedIn = e.Epoch
		case shard.ReadsFail, shard.ReadsWork:
			s.Unreadable = shard.Since(s.Unreadable, e.Notice == shard.ReadsFail, e.Now)
		}

		takesOver := e.Notice == shard.SuffixJoined && e.Epoch == s.View.Epoch && s.Proposed.Epoch == 0
		if takesOver && !abstains(&p, s) && !p.Leaving && !s.Damaged {
			s.Doubtful = false
			s.Proposed, _ = withoutPeer(&p, s, e.Now)
			s.AskedAt = 0
			out = append(out, Effect{Kind: DropsPeer, Shard: s.Shard, Cause: refineCause(&p, NoLease)})
		}

		// The remaining notices apply only if this node leads the current view.
		if e.Epoch != s.View.Epoch || s.View.Leader != p.Self || s.Restarted {
			continue
		}

		switch e.Notice {
		case shard.BackupLacks:
			s.Lacked = e.Lacked

		case shard.AckRequired:
			// From now on the leader needs leases from this backup (rule R7). Allow half of Timing.Silent for the first
			// lease to arrive.
			s.AckRequired = true
			s.Heard = max(s.Heard, e.Now-p.Timing.Silent/2)

		case shard.BackupTimedOut:
			// The replica might not repeat this notice. Record the failure, so that onTick can drop the backup later if
			// mayDropBackup forbids that now.
			s.BackupFailed = true
			if !mayDropBackup(&p, s, e.Now) {
				break
			}
			if next, ok := withoutPeer(&p, s, e.Now); ok {
				s.Proposed = next
				s.AskedAt = 0
				out = append(out, Effect{Kind: DropsPeer, Shard: s.Shard, Cause: CannotStore})
			}

		case shard.CaughtUp:
			// A suspended leader postpones readmitting its backup. Such a leader renews no leases for in-sync shards,
			// so the backup would take over as soon as it was readmitted.
			delays := p.Unhealthy && e.Now-p.TurnedAt <= 2*p.Timing.FreshFor

			// Do not readmit a suspended backup, which would soon be dropped again. The new view would restart the
			// timeout for dropping it, and further delay the writes that are already waiting.
			suspended := p.PeerUnhealthy && !p.Unhealthy

			if s.AckRequired && s.Proposed.Epoch == 0 && !delays && !suspended {
				readmit := shard.Proposal{Shard: s.Shard, Epoch: s.View.Epoch, View: nextView(s, p.Self, p.Peer, true)}
				out = append(out, Effect{Kind: Propose, Proposals: []shard.Proposal{readmit}})
			}

		case shard.LearnerReady, shard.LearnerDrained, shard.LearnerFailed:
			onLearnerNotice(&p, s, e)

		case shard.WitnessLate, shard.WitnessSilent, shard.WitnessFailed, shard.SnapshotNeeded:
			out = onWitnessNotice(&p, s, e, out)

		case shard.Drained:
			if !p.Unhealthy && s.Drain > 0 && !s.Cutover.Draining && s.Proposed.Epoch == 0 {
				s.Proposed = nextView(s, p.Peer, p.Self, true)
				s.AskedAt = 0
			}
		}
	}

	return p, out
}

// mayDropBackup reports whether a leader may propose to continue without a backup that has failed to store a write.
func mayDropBackup(p *Session, s *Share, now int64) bool {
	needsBackup := s.View.InSync || s.AckRequired
	alreadyProposed := s.Proposed.Epoch > 0 && !s.Proposed.InSync

	// If this node's own suspension has just ended, that suspension may be why the backup seemed to fail. So keep the
	// backup if it still pings.
	justResumed := !p.Unhealthy && p.PeerThere && now-p.TurnedAt <= p.Timing.Silent/2

	return needsBackup && !alreadyProposed && !justResumed && !abstains(p, s) && !yields(p, s, now)
}

// Cutover is a leader's progress towards replacing a shard's backup with its learner. Once the learner is ready, the
// leader grants the backup no more leases. A grace period later it drains the shard: it rejects new requests and lets
// the pending writes finish. When the learner has stored the whole log, the leader proposes the new view. A time of 0
// means none.
type Cutover struct {
	Named     bool // the view has a learner; also set on nodes that do not lead the shard
	Learner   int
	Inherited bool  // this node restarted while it was the learner, so its log is unverified (rule R24)
	ReadyAt   int64 // when the replica last reported that the learner is nearly caught up
	Draining  bool  // Share.Drain is for the cutover, not for a handover
	RetryAt   int64 // after a drain that took too long: when to try again
}

// readyFor is how long a LearnerReady notice stays valid, in ns. The replica repeats it every 20 to 30 ms.
const readyFor = 60 * 1000 * 1000

// withholds reports whether a leader has stopped granting leases to its backup, so that the backup's lease ends before
// a cutover (rule R33). A restarted leader also withholds them while the view has a learner, because its previous
// process may have proposed the cutover.
func withholds(s *Share, now int64) bool {
	c := &s.Cutover
	mayHaveProposed := c.Named && s.Restarted
	learnerReady := c.ReadyAt > 0 && now-c.ReadyAt <= readyFor
	return c.Draining || mayHaveProposed || learnerReady
}

// onLearnerNotice handles a leader's notice about the learner of the current view.
func onLearnerNotice(p *Session, s *Share, e *Event) {
	if !s.Cutover.Named || s.Proposed.Epoch > 0 || p.Unhealthy {
		return
	}

	switch e.Notice {
	case shard.LearnerReady:
		if e.Fit>>s.Cutover.Learner&1 == 1 && e.Now >= s.Cutover.RetryAt && !p.Leaving {
			s.Cutover.ReadyAt = e.Now
		}

	case shard.LearnerDrained:
		// e.At is the deadline of the drain that the notice refers to. Ignore a notice from an earlier, cancelled
		// drain, because the shard has accepted writes since.
		if s.Cutover.Draining && e.At == s.Drain+drainLimit(p, s) {
			s.Proposed = nextView(s, p.Self, s.Cutover.Learner, true)
			s.AskedAt = 0
		}

	case shard.LearnerFailed:
		// Propose a new epoch with the same roles, which removes the learner. The planner then names a learner again,
		// and a corrupt learner first drops its copy.
		s.Proposed = s.View
		s.Proposed.Epoch++
		s.AskedAt = 0
	}
}

// shouldCutOver reports whether a leader should drain a shard for a cutover, which it may do once its last promise to
// the backup has ended (rule R33). It does not drain if an in-sync backup has stopped granting leases, because it may
// be about to take over.
func shouldCutOver(p *Session, s *Share, now int64) bool {
	mayTakeOver := s.View.InSync && now-s.Heard > p.Timing.Silent/2+p.Slack

	return withholds(s, now) && now >= promiseEnd(p, s) && !mayTakeOver
}

// promiseEnd returns when this node's last promise for a shard ends, including promises to a node that held the shard's
// other replica earlier (rule R36).
func promiseEnd(p *Session, s *Share) int64 { return max(s.Answered, s.Inherited) + p.Timing.Grace }

// drainLimit returns how long a drain for a handover or a cutover may take. On slow disks, pending writes never finish
// within Timing.DrainFor, so the limit doubles with each drain that exceeds it. It stops at two grace periods, which an
// operator raises for such disks (rule R32).
func drainLimit(p *Session, s *Share) int64 {
	return min(p.Timing.DrainFor<<min(s.Overruns, 16), max(p.Timing.DrainFor, 2*p.Timing.Grace))
}
