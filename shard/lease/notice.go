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
		case shard.CopyDamaged, shard.CopyRestored:
			s.Damaged = e.Notice == shard.CopyDamaged
			s.DamagedIn = e.Epoch
		case shard.ReadsFail, shard.ReadsWork:
			s.Unreadable = shard.Since(s.Unreadable, e.Notice == shard.ReadsFail, e.Now)
		}

		takesOver := e.Notice == shard.SuffixJoined && e.Epoch == s.View.Epoch && s.Proposed.Epoch == 0
		if takesOver && !abstains(&p, s) && !p.Leaving && !s.Damaged {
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
