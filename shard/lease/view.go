package lease

import "tandem/shard"

// onViews adopts every view that is later than the known one, and passes it to the replica. preferred is the result of
// shard.PreferredLeaders.
func onViews(p Session, e *Event, preferred []int, out []Effect) (Session, []Effect) {
	// If the peer's store was replaced, forget everything that the old store reported.
	if e.Store != p.Store {
		p.Store = e.Store
		p.PeerStart = 0
		p.PeerAt = 0
		p.PeerUnhealthy = false
		p.PeerLeaves = false
		p.PeerStalled = false
		p.Pinged = 0
		p.Uncovered = 0
	}

	expected := p.Witnesses
	p.Witnesses = p.Timing.AloneAfter > 0 && e.Version >= shard.WitnessesSince

	for i := range p.Shares {
		s := &p.Shares[i]
		s.PeerPreferred = shard.Since(s.PeerPreferred, preferred[s.Shard] == p.Peer, e.Now)

		if p.Witnesses && !expected && p.Peer == p.Self {
			out = append(out, Effect{Kind: TellExpected, Shard: s.Shard})
		}

		v := e.Views[s.Shard]
		learner := shard.LearnerOf(&e.Topology, s.Shard)
		if s.Known && v.Epoch <= s.View.Epoch {
			if v.Epoch == s.View.Epoch && !s.Cutover.Named {
				out = nameLearner(&p, s, learner, out)
			}
			continue
		}

		// The first view that a process learns is inherited from the previous process, unless this is the store's first
		// process and the view is the initial one. A leader must not serve in an inherited view, nor in later views for
		// as long as they keep it as leader with an in-sync backup (rules R8, R9).
		inherited := !s.Known && !(p.First && v.Epoch == shard.InitialEpoch)
		mustYield := inherited || (s.Restarted && v.InSync)
		uncompared := !s.Known || s.Unverified || s.Cutover.Inherited
		s.Doubtful = staysDoubtful(s, v, p.Self)
		if s.Doubtful { // a proposal from before the power failure may only now have changed the roles
			mustYield = mustYield || v.InSync || s.View.Leader != p.Self
			uncompared = true
		}
		s.Restarted = v.Leader == p.Self && mustYield
		s.Unverified = v.Backup == p.Self && v.InSync && uncompared
		if inherited {
			s.SuspectUntil = e.Now + p.Timing.FreshFor
		}

		// A backup normally counts its leader's timeout from when it learns the new view. But a view that ends a move
		// (a cutover, or the removal of the learner) may be decided well after the leader has failed, for example after
		// a Raft election. So for such a view, keep counting from when the previous view was learned. A former learner
		// has granted no leases to count from, so it counts from the leader's last ping, unless the leader is
		// suspended.
		s.SilentSince = e.Now
		if s.Cutover.Named && v.Leader == s.View.Leader {
			s.SilentSince = s.Since
			if s.Cutover.Learner == p.Self && !p.PeerUnhealthy {
				s.SilentSince = max(s.Since, p.Pinged)
			}
		}

		s.View = v
		s.Known = true
		s.Since = e.Now

		// Reset what belonged to the previous view. Answered stays, because a promise outlives its view (rule R3).
		s.Proposed = shard.View{}
		s.Steady = 0
		s.AckRequired = false
		s.Lacked = shard.Position{}
		s.BackupFailed = false
		s.Drain = 0
		s.Overruns = 0
		s.Cutover = Cutover{Inherited: inherited && learner == p.Self}
		s.LateSince = 0
		s.LeaderRestarted = false
		s.LeaderLastKnown = false
		s.Behind = false
		s.Sealed = false

		// A witness does not record on disk that it has sealed an epoch (stopped accepting its writes), so after a
		// restart it must assume that it did. The start of the process counts as a promise to the leader. Once that
		// promise has ended, watchLeader tells the replica to seal again (rule R46).
		s.Resealing = inherited && shard.IsWitness(v, p.Self)

		// The learner has no role in v, and would drop the copy that its leader is filling if it saw v. It gets an
		// adapted view from nameLearner instead.
		if learner != p.Self {
			out = append(out, Effect{
				Kind:      TellView,
				Shard:     s.Shard,
				View:      v,
				FreeFrom:  promiseEnd(&p, s),
				Restarted: s.Restarted,
				Doubtful:  s.Doubtful,
			})
		}
		out = nameLearner(&p, s, learner, out)
	}

	return p, out
}

// nameLearner records the learner of a shard's current view, if it has one. If this node is the leader or the learner,
// it also notifies the local replica. The learner's replica gets a view that shows it as an out-of-sync backup, but its
// session grants no leases and proposes no views for the shard (rule R31).
func nameLearner(p *Session, s *Share, learner int, out []Effect) []Effect {
	if learner == shard.NoNode {
		return out
	}
	s.Cutover.Named = true
	s.Cutover.Learner = learner

	switch p.Self {
	case s.View.Leader:
		out = append(out, Effect{Kind: TellLearner, Shard: s.Shard, Epoch: s.View.Epoch, Learner: learner})
	case learner:
		seen := shard.View{Epoch: s.View.Epoch, Leader: s.View.Leader, Backup: learner}
		if shard.IsWitness(s.View, learner) { // rule R96
			seen.Witness = s.View.Witness
		}
		out = append(out, Effect{Kind: TellView, Shard: s.Shard, View: seen, FreeFrom: promiseEnd(p, s), Learning: true})
	}

	return out
}

// nextView returns the view that follows a shard's current view, with the given roles.
func nextView(s *Share, leader, backup int, inSync bool) shard.View {
	return shard.View{Epoch: s.View.Epoch + 1, Leader: leader, Backup: backup, InSync: inSync}
}

// abstains reports whether this node is too unhealthy to propose a view of a shard. A node with a slow disk could not
// serve the shard even if its proposal won. A node with a hung replica loop leaves an in-sync shard for the peer to
// take over (rule R12).
func abstains(p *Session, s *Share) bool {
	peerCanLead := s.View.InSync || s.View.Witness.Named > 0
	return p.Disk == shard.DiskSlow || (p.Unhealthy && peerCanLead)
}

// sendProposals sends the open proposals that are due, in one effect. Each is repeated until its outcome is known (rule
// R6).
//
// A backup stops repeating its proposal to take over if it learns that its log is shorter than the leader's (rule R24).
// The proposal may already have been accepted, so it stays open, and the backup still grants and requests no leases for
// the shard.
func sendProposals(p Session, now int64, out []Effect) (Session, []Effect) {
	if p.Stopped {
		return p, out
	}

	var proposals []shard.Proposal
	for i := range p.Shares {
		s := &p.Shares[i]
		if s.Proposed.Epoch == 0 || s.Behind || abstains(&p, s) {
			continue
		}

		if s.AskedAt == 0 || now-s.AskedAt >= p.Timing.AskEvery {
			s.AskedAt = now
			proposals = append(proposals, shard.Proposal{Shard: s.Shard, Epoch: s.View.Epoch, View: s.Proposed})
		}
	}

	if len(proposals) > 0 {
		out = append(out, Effect{Kind: Propose, Proposals: proposals})
	}

	return p, out
}

// makeProposalsDue makes sendProposals repeat every open proposal immediately.
func makeProposalsDue(p Session) Session {
	for i := range p.Shares {
		p.Shares[i].AskedAt = 0
	}

	return p
}
