package replica

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"tandem/shard"
)

// CheckStep checks the invariants that are documented at the fields of State, and returns the first violation. before
// is a shallow copy of the state that went into Step, and after is the state that Step returned. Step reuses slices and
// maps, so only the scalar fields of before are read. An error names the rule (R) or invariant (I) of
// docs/internals/rules.md that was violated, if there is one.
//
// Only the simulator calls CheckStep, after every step. Production nodes do not.
func CheckStep(before, after *State) error {
	return cmp.Or(
		checkView(before, after),
		checkLog(before, after),
		checkLogIndexes(&after.Log),
		checkLeader(before, after),
		checkBackup(after),
	)
}

// checkView checks the invariants of the view, and of the state that lasts for one view: the lease and the readmission
// barrier.
func checkView(before, after *State) error {
	v := after.View
	changed := v != before.View
	becameLearner := before.Standing != Learning && after.Standing == Learning
	becameSuccessor := !isWitness(before) && v.Witness == shard.Witness{Node: after.Self, Named: v.Epoch + 1}

	switch {
	case before.Known && !after.Known:
		return errors.New("the replica forgot its view: Known changed from true to false")
	case before.Stopping && !after.Stopping:
		return errors.New("the replica resumed after it began to stop: Stopping changed from true to false")
	case after.Known && v.Leader == v.Backup:
		return fmt.Errorf("view %+v is invalid on node %d: it must name two different nodes", v, after.Self)
	case after.Learner != nil && v.Leader != after.Self:
		return fmt.Errorf("R31: node %d fills a learner in view %+v, but only a leader may", after.Self, v)
	case changed && v.Epoch <= before.View.Epoch && !becameLearner && !becameSuccessor:
		return fmt.Errorf("the view changed from %+v to %+v, but a new view must have a higher epoch", before.View, v)
	case changed && (after.LeaseUntil != 0 || after.Confirmed != 0):
		return fmt.Errorf("R3: the replica kept its lease when it entered epoch %d, but a lease is valid for one epoch only", v.Epoch)
	case !changed && before.Repair.AckRequired && !after.Repair.AckRequired:
		return fmt.Errorf("R7: the leader stopped requiring its backup's acks within epoch %d, but only a new view may end that", v.Epoch)
	}

	return nil
}

// checkLog checks that the log's applied LSN and RocksDB's last LSN do not exceed the last LSN submitted to the disk.
// It also checks that these three LSNs decrease only when the replica is wiped.
func checkLog(before, after *State) error {
	old, log := &before.Log, &after.Log
	wiped := log.Wiping > 0 && log.Applied == 0
	regressed := log.Overlay.Written < old.Overlay.Written || log.Applied < old.Applied || log.Submitted < old.Submitted

	switch {
	case log.Overlay.Written > log.Submitted || log.Applied > log.Submitted:
		return fmt.Errorf("the log is ahead of what was submitted to the disk: in RocksDB up to LSN %d, applied up to %d, submitted up to %d",
			log.Overlay.Written, log.Applied, log.Submitted)
	case regressed && !wiped:
		return fmt.Errorf("an LSN decreased although the replica was not wiped: RocksDB's LSN went from %d to %d, the applied LSN from %d to %d, the submitted LSN from %d to %d",
			old.Overlay.Written, log.Overlay.Written, old.Applied, log.Applied, old.Submitted, log.Submitted)
	case log.Wiping < 0:
		return fmt.Errorf("the number of wipes in flight is %d, but must not be negative", log.Wiping)
	case after.Backing.Receiving == InPlaceSnapshot && log.Submitted > 0:
		return fmt.Errorf("R15: the log ends at LSN %d, but must be empty while a snapshot is being received in place", log.Submitted)
	}

	return nil
}

// checkLogIndexes checks that the epoch history and the overlay (the writes that RocksDB does not have yet) agree with
// the log.
func checkLogIndexes(log *Log) error {
	for i, h := range log.History {
		if i > 0 && (h.Epoch <= log.History[i-1].Epoch || h.LSN <= log.History[i-1].LSN) {
			return fmt.Errorf("R11: the epochs and LSNs of the epoch history %v must be strictly increasing", log.History)
		}
		if h.LSN > log.Submitted {
			return fmt.Errorf("R11: the epoch history %v goes past the last submitted LSN, %d", log.History, log.Submitted)
		}
	}

	if len(log.Overlay.Stored) == 0 && log.Overlay.Bytes != 0 {
		return fmt.Errorf("I3: the overlay has no stored entries, but counts %d bytes of them", log.Overlay.Bytes)
	}

	if n := len(log.Overlay.Stored); n > 0 {
		batch := log.Overlay.Stored[n-1]
		if last := batch[len(batch)-1].LSN; last != log.Applied {
			return fmt.Errorf("I3: the overlay's stored entries end at LSN %d, but must end at the last applied LSN, %d", last, log.Applied)
		}
	}

	if n := len(log.Overlay.Storing); n > 0 {
		batch := log.Overlay.Storing[n-1]
		if last := batch[len(batch)-1].LSN; last != log.Submitted {
			return fmt.Errorf("I3: the overlay's unstored entries end at LSN %d, but must end at the last submitted LSN, %d", last, log.Submitted)
		}
	}

	return nil
}

// checkLeader checks the invariants of a leader. "Sequenced" means that a write was given its LSN.
func checkLeader(before, after *State) error {
	if !after.Known || after.View.Leader != after.Self {
		return nil
	}

	leading := &after.Leading
	submitted := after.Log.Submitted
	wasLeader := before.Known && before.View.Leader == before.Self

	switch {
	case leading.Sequenced < submitted:
		return fmt.Errorf("the leader submitted LSN %d to its disk, but has assigned LSNs only up to %d",
			submitted, leading.Sequenced)
	case wasLeader && leading.Sequenced < before.Leading.Sequenced:
		return fmt.Errorf("I5: the last LSN that the leader has assigned decreased from %d to %d",
			before.Leading.Sequenced, leading.Sequenced)
	case after.Stream.Agreed && after.Stream.Sent > leading.Sequenced:
		return fmt.Errorf("the leader sent LSN %d to its backup, but has assigned LSNs only up to %d",
			after.Stream.Sent, leading.Sequenced)
	case after.Repair.AckRequired && after.View.InSync:
		return errors.New("R7: the leader has set the barrier for readmitting its backup, although the backup is already in sync")
	case !reflect.ValueOf(&after.Backing).Elem().IsZero():
		return fmt.Errorf("R59: a leader has the state of a backup: %+v", after.Backing)
	case len(leading.Pending) > MaxPending:
		return fmt.Errorf("I6: %d writes are pending, but at most %d are allowed", len(leading.Pending), MaxPending)
	}

	last := max(leading.Takeover, after.Log.Applied)
	for _, p := range leading.Pending {
		if p.Entry.LSN != last+1 {
			return fmt.Errorf("I2: pending LSN %d follows LSN %d, but LSNs must be consecutive", p.Entry.LSN, last)
		}
		last++
	}
	if last != leading.Sequenced {
		return fmt.Errorf("I5: the pending writes end at LSN %d, but must end at the last assigned LSN, %d",
			last, leading.Sequenced)
	}

	return checkSubmitted(before, after)
}

// checkSubmitted checks that a leader has submitted to its own disk only the entries that a second node has stored,
// where the view requires that.
func checkSubmitted(before, after *State) error {
	submitted := after.Log.Submitted
	if submitted <= before.Log.Submitted {
		return nil
	}

	acked := uint64(0)
	if after.Stream.Agreed {
		acked = after.Stream.PeerStored
	}
	unacked := submitted > acked

	w := after.Witness
	needsWitnessAck := w != nil && submitted > w.Ahead // the entries up to Ahead come from the witness (rule R94)

	switch {
	case needsWitnessAck && (!w.Level || submitted > w.Stored):
		return fmt.Errorf("R43: the leader submitted LSN %d to its disk, but its witness has acked only up to LSN %d", submitted, w.Stored)
	case unacked && after.View.InSync:
		return fmt.Errorf("I1: the leader submitted LSN %d to its disk, but its in-sync backup has acked only up to LSN %d", submitted, acked)
	case unacked && after.Repair.AckRequired && submitted > after.Repair.Barrier:
		return fmt.Errorf("R7: the leader submitted LSN %d, past the readmission barrier at LSN %d, but its backup has acked only up to LSN %d",
			submitted, after.Repair.Barrier, acked)
	}

	return nil
}

// checkBackup checks that a replica that does not lead has none of a leader's state.
func checkBackup(r *State) error {
	if r.Known && r.View.Leader == r.Self {
		return nil
	}

	switch {
	case len(r.Leading.Pending) > 0:
		return fmt.Errorf("a backup has %d pending writes, but only a leader may have any", len(r.Leading.Pending))
	case r.Stream.Agreed:
		return errors.New("a backup has Stream.Agreed set, but only a leader may send writes")
	case r.Repair.AckRequired:
		return errors.New("R7: a backup has set the readmission barrier, but only a leader may")
	case r.Cache.Rows != nil:
		return errors.New("R1: a backup has a row cache, but only a leader may have one")
	case !reflect.ValueOf(&r.Leading).Elem().IsZero(), !reflect.ValueOf(&r.Repair).Elem().IsZero(),
		r.Stream != Stream{Number: r.Stream.Number}:
		return fmt.Errorf("R59: a backup has the state of a leader: %+v, %+v, %+v", r.Leading, r.Repair, r.Stream)
	}

	return nil
}
