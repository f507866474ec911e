package replica

import (
	"cmp"
	"errors"
	"fmt"
)

// CheckStep asserts the invariants that are stated at the fields of State, and returns the first violation. before is a
// shallow copy of the state that went into Step, and after is the state that Step returned. Step reuses slices and
// maps, so only the scalar fields of before are read.
//
// The simulator calls it after every step. A node does not.
func CheckStep(before, after *State) error {
	return cmp.Or(
		checkView(before, after),
		checkLog(before, after),
		checkLogIndexes(&after.Log),
		checkLeader(before, after),
		checkBackup(after),
	)
}

// checkView asserts the invariants of the view, and of what is tied to it.
func checkView(before, after *State) error {
	v := after.View
	changed := v != before.View

	switch {
	case before.Known && !after.Known:
		return errors.New("the view is no longer known")
	case before.Stopping && !after.Stopping:
		return errors.New("the replica is no longer stopping")
	case after.Known && (v.Leader == v.Backup || v.Leader != after.Self && v.Backup != after.Self):
		return fmt.Errorf("view %+v does not pair node %d with another node", v, after.Self)
	case changed && v.Epoch <= before.View.Epoch:
		return fmt.Errorf("view changed from %+v to %+v without a later epoch", before.View, v)
	case changed && after.LeaseUntil != 0:
		return fmt.Errorf("R3: a lease was carried into epoch %d", v.Epoch)
	case !changed && before.Repair.AckRequired && !after.Repair.AckRequired:
		return fmt.Errorf("R7: the barrier was lifted within epoch %d", v.Epoch)
	}

	return nil
}

// checkLog asserts the order of the log's LSNs, and that they only advance.
func checkLog(before, after *State) error {
	old, log := &before.Log, &after.Log
	wiped := log.Wiping > 0 && log.Submitted == 0
	regressed := log.Overlay.Written < old.Overlay.Written || log.Applied < old.Applied || log.Submitted < old.Submitted

	switch {
	case log.Overlay.Written > log.Submitted || log.Applied > log.Submitted:
		return fmt.Errorf("LSNs out of order: written %d, applied %d, submitted %d",
			log.Overlay.Written, log.Applied, log.Submitted)
	case regressed && !wiped:
		return fmt.Errorf("LSNs went back without a wipe: written %d to %d, applied %d to %d, submitted %d to %d",
			old.Overlay.Written, log.Overlay.Written, old.Applied, log.Applied, old.Submitted, log.Submitted)
	case log.Wiping < 0:
		return fmt.Errorf("%d wipes in flight", log.Wiping)
	case after.Backing.Filling && log.Submitted > 0:
		return fmt.Errorf("R15: the log ends at LSN %d while a snapshot is being received", log.Submitted)
	}

	return nil
}

// checkLogIndexes asserts that the history and the overlay agree with the log.
func checkLogIndexes(log *Log) error {
	for i, h := range log.History {
		if i > 0 && (h.Epoch <= log.History[i-1].Epoch || h.LSN <= log.History[i-1].LSN) {
			return fmt.Errorf("R11: history %v is not strictly increasing", log.History)
		}
		if h.LSN > log.Submitted {
			return fmt.Errorf("R11: history %v goes past the submitted LSN %d", log.History, log.Submitted)
		}
	}

	if n := len(log.Overlay.Stored); n > 0 {
		batch := log.Overlay.Stored[n-1]
		if last := batch[len(batch)-1].LSN; last != log.Applied {
			return fmt.Errorf("I3: the overlay's stored entries end at LSN %d, but %d is applied", last, log.Applied)
		}
	}

	if n := len(log.Overlay.Storing); n > 0 {
		batch := log.Overlay.Storing[n-1]
		if last := batch[len(batch)-1].LSN; last != log.Submitted {
			return fmt.Errorf("I3: the overlay's unstored entries end at LSN %d, but %d is submitted", last, log.Submitted)
		}
	}

	return nil
}

// checkLeader asserts the invariants of a leader.
func checkLeader(before, after *State) error {
	if !after.Known || after.View.Leader != after.Self {
		return nil
	}

	leading := &after.Leading
	submitted := after.Log.Submitted
	wasLeader := before.Known && before.View.Leader == before.Self

	switch {
	case leading.Next < submitted:
		return fmt.Errorf("LSN %d is submitted, but only %d is sequenced", submitted, leading.Next)
	case wasLeader && leading.Next < before.Leading.Next:
		return fmt.Errorf("I5: the last sequenced LSN went back from %d to %d", before.Leading.Next, leading.Next)
	case after.Stream.Agreed && after.Stream.Sent > leading.Next:
		return fmt.Errorf("LSN %d was sent, but only %d is sequenced", after.Stream.Sent, leading.Next)
	case after.Repair.AckRequired && after.View.InSync:
		return errors.New("R7: the barrier is set although the backup is in sync")
	case len(leading.Pending) > MaxPending:
		return fmt.Errorf("I6: %d writes are pending, max %d", len(leading.Pending), MaxPending)
	}

	last := max(leading.Takeover, after.Log.Applied)
	for _, p := range leading.Pending {
		if p.Entry.LSN != last+1 {
			return fmt.Errorf("I2: pending LSN %d follows LSN %d", p.Entry.LSN, last)
		}
		last++
	}
	if last != leading.Next {
		return fmt.Errorf("I5: the pending writes end at LSN %d, but %d is sequenced", last, leading.Next)
	}

	acked := uint64(0)
	if after.Stream.Agreed {
		acked = after.Stream.PeerStored
	}
	unacked := submitted > before.Log.Submitted && submitted > acked

	switch {
	case unacked && after.View.InSync:
		return fmt.Errorf("I1: LSN %d was submitted, but the backup has acked only %d", submitted, acked)
	case unacked && after.Repair.AckRequired && submitted > after.Repair.Barrier:
		return fmt.Errorf("R7: LSN %d was submitted past the barrier at %d, but the backup has acked only %d",
			submitted, after.Repair.Barrier, acked)
	}

	return nil
}

// checkBackup asserts that a replica that does not lead has none of a leader's state.
func checkBackup(r *State) error {
	if r.Known && r.View.Leader == r.Self {
		return nil
	}

	switch {
	case len(r.Leading.Pending) > 0:
		return fmt.Errorf("a backup has %d pending writes", len(r.Leading.Pending))
	case r.Stream.Agreed:
		return errors.New("a backup has an agreed stream")
	case r.Repair.AckRequired:
		return errors.New("R7: a backup has set the barrier")
	case r.Cache.Rows != nil:
		return errors.New("R1: a backup has a row cache")
	}

	return nil
}
