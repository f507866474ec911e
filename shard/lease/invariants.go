package lease

import (
	"errors"
	"fmt"
)

// CheckStep asserts the protocol's invariants for one call of Step, and returns the first violation. before is a copy
// of the session that went in, with its own copy of Shares, because Step updates those in place. after and effects are
// what Step returned for e.
//
// The simulator calls it after every step. A node does not.
func CheckStep(before, after *Session, e *Event, effects []Effect) error {
	switch {
	case before.Stopped && !after.Stopped:
		return errors.New("the session resumed after its goodbye")
	case after.Store == before.Store && after.PeerStart < before.PeerStart:
		return fmt.Errorf("the peer's start number decreased from %d to %d", before.PeerStart, after.PeerStart)
	case after.Slack < 0 || after.Slack > maxSlack:
		return fmt.Errorf("R30: the slack is %d ns, max %d", after.Slack, maxSlack)
	}

	peerRestarted := before.PeerStart > 0 && after.PeerStart > before.PeerStart
	for i := range after.Shares {
		s := &after.Shares[i]

		err := checkTransition(&before.Shares[i], s, peerRestarted)
		if err == nil {
			err = checkRole(after, s)
		}
		for k := 0; k < len(effects) && err == nil; k++ {
			err = checkEffect(after, s, e, &effects[k])
		}

		if err != nil {
			return fmt.Errorf("shard %d: %w", s.Shard, err)
		}
	}

	return nil
}

// checkTransition asserts that views only advance, and that promises, proposals and barriers last as long as they must.
func checkTransition(before, after *Share, peerRestarted bool) error {
	changed := after.View != before.View

	switch {
	case before.Known && !after.Known:
		return errors.New("the view is no longer known")
	case changed && before.Known && after.View.Epoch <= before.View.Epoch:
		return fmt.Errorf("view changed from %+v to %+v without a later epoch", before.View, after.View)
	case after.Answered < before.Answered && !peerRestarted:
		return errors.New("R3: a promise was shortened although the peer did not restart")
	case !changed && before.Proposed.Epoch > 0 && after.Proposed.Epoch == 0:
		return fmt.Errorf("R6: a proposal was withdrawn within epoch %d", after.View.Epoch)
	case !changed && before.AckRequired && !after.AckRequired:
		return fmt.Errorf("R7: the backup's ack is no longer required, without a view change after epoch %d", after.View.Epoch)
	}

	return nil
}

// checkRole asserts that a share's state fits this node's role in the view.
func checkRole(p *Session, s *Share) error {
	leads := s.View.Leader == p.Self
	proposes := s.Proposed.Epoch > 0

	switch {
	case proposes && s.Proposed.Epoch != s.View.Epoch+1:
		return fmt.Errorf("R6: epoch %d is proposed in epoch %d", s.Proposed.Epoch, s.View.Epoch)
	case proposes && s.Proposed.Leader != s.View.Leader && !s.View.InSync:
		return errors.New("R6: an out-of-sync replica is proposed as leader")
	case !leads && (s.Restarted || s.AckRequired || s.Drain > 0):
		return errors.New("a backup has a leader's state")
	case (leads || !s.View.InSync) && (s.LeaderRestarted || s.Unverified || s.Behind):
		return errors.New("a replica that is not an in-sync backup has the state of one")
	}

	return nil
}

// checkEffect asserts that an effect requests, grants and passes on a share's leases only as the rules allow.
func checkEffect(p *Session, s *Share, e *Event, fx *Effect) error {
	for _, claim := range fx.Claims {
		if claim.Shard != s.Shard {
			continue
		}

		grant := fx.Kind == SendPong
		switch {
		case !s.Known || claim.Epoch != s.View.Epoch:
			return fmt.Errorf("R3: a lease for epoch %d was requested or granted in epoch %d", claim.Epoch, s.View.Epoch)
		case p.Stopped || s.Damaged || s.Proposed.Epoch > 0:
			return errors.New("R3: a lease was requested or granted after a goodbye, corruption or a proposal")
		case !grant && s.Restarted:
			return errors.New("R9: a restarted leader requested a lease")
		case grant && s.Answered != e.Now:
			return errors.New("R3: a lease was granted without recording the promise")
		case grant && e.Lease > p.Timing.Grace:
			return fmt.Errorf("R25: a lease of %d ns was granted with a grace period of %d", e.Lease, p.Timing.Grace)
		}
	}

	switch {
	case fx.Shard != s.Shard:
	case fx.Kind == TellLease && fx.Until > e.At+p.Timing.Lease:
		return errors.New("R3: a lease runs from later than its ping")
	case fx.Kind == TellView && fx.FreeFrom < s.Answered+p.Timing.Grace:
		return errors.New("R5: the replica may serve alone before the last promise ends")
	}

	return nil
}
