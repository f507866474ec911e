package lease

import "tandem/shard"

// onNotice handles a notice from a local replica.
func onNotice(p *Session, e *Event, out []Effect) []Effect {
	s := shareOf(p, e.Shard)
	if s == nil {
		return out
	}

	// The state of the replica itself does not depend on the view. All other notices do.
	recordReplicaState(s, e)
	if e.Epoch != s.View.Epoch {
		return out
	}
	if e.Notice == shard.SuffixJoined {
		return onSuffixJoined(p, s, out)
	}

	// The remaining notices concern only a leader that may serve in the view.
	if s.View.Leader != p.Self || s.Restarted {
		return out
	}

	switch e.Notice {
	case shard.BackupLacks:
		s.Lacked = e.Lacked

	case shard.BackupTimedOut:
		// The replica might not repeat this notice. Record the failure, so that a later tick drops the backup if that
		// is not possible now.
		s.BackupFailed = true
		if mayDropBackup(p, s, e.Now) {
			out = dropPeer(p, s, CannotStore, e.Now, out)
		}

	case shard.AckRequired:
		// From now on the leader needs leases from this backup (rule R7). Allow time for the first one to arrive.
		s.AckRequired = true
		s.Heard = max(s.Heard, e.Now-responseTime(p))

	case shard.CaughtUp:
		out = onCaughtUp(p, s, e.Now, out)

	case shard.Drained:
		onDrained(p, s)

	case shard.LearnerReady, shard.LearnerDrained, shard.LearnerFailed:
		onLearnerNotice(p, s, e)

	case shard.WitnessLate, shard.WitnessSilent, shard.WitnessFailed, shard.SnapshotNeeded:
		out = onWitnessNotice(p, s, e, out)

	case shard.SuccessorFilled, shard.SuccessorFailed:
		onSuccessorNotice(p, s, e)
	}

	return out
}

// recordReplicaState records what a notice says about this node's copy of a shard, if anything.
func recordReplicaState(s *Share, e *Event) {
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
}

// onSuffixJoined proposes that an out-of-sync backup takes over, because it has completed its log with the witness's
// writes (rule R47).
func onSuffixJoined(p *Session, s *Share, out []Effect) []Effect {
	mayLead := !abstains(p, s) && !p.Leaving && !s.Damaged
	if !mayLead || hasProposal(s) {
		return out
	}

	s.Doubtful = false
	propose(s, shard.View{Leader: p.Self, Backup: p.Peer, Witness: s.View.Witness})

	return append(out, Effect{Kind: DropsPeer, Shard: s.Shard, Cause: refineCause(p, NoLease)})
}

// onCaughtUp proposes to readmit a backup that has caught up. The proposal is sent once and is not kept open, so the
// nodes go on exchanging leases: the leader already treats the backup as in sync (rule R7).
func onCaughtUp(p *Session, s *Share, now int64, out []Effect) []Effect {
	if !s.AckRequired || hasProposal(s) {
		return out
	}

	// A suspended leader postpones readmitting its backup. Such a leader renews no leases for in-sync shards, so the
	// backup would take over as soon as it was readmitted.
	postponed := p.Suspended && now-p.SuspensionChangedAt <= 2*p.Timing.FreshFor

	// Do not readmit a suspended backup, which would soon be dropped again. The new view would restart the timeout for
	// dropping it, and further delay the writes that are already waiting.
	if postponed || onlyPeerSuspended(p) {
		return out
	}

	next := shard.View{Epoch: s.View.Epoch + 1, Leader: p.Self, Backup: p.Peer, InSync: true}
	readmission := shard.Proposal{Shard: s.Shard, Epoch: s.View.Epoch, View: next}

	return append(out, Effect{Kind: Propose, Proposals: []shard.Proposal{readmission}})
}

// mayDropBackup reports whether a leader may propose to continue without a backup that has failed to store a write.
func mayDropBackup(p *Session, s *Share, now int64) bool {
	mayBeAtFault := justResumed(p, now) || abstains(p, s) || yields(p, s, now)

	return needsBackup(s) && !proposesDrop(s) && !mayBeAtFault
}
