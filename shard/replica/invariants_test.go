package replica

import (
	"strings"
	"testing"

	"tandem/shard"
)

// busyLeader returns an in-sync leader that has applied LSN 8, submitted LSN 9 and sequenced LSN 10.
func busyLeader() State {
	r := replicaAt(0, inSync, 1000)
	r, _ = drive(r, Event{Kind: StreamUp, Stream: 1}, Event{Kind: PeerPosition, Stream: 1, Epoch: 1, LSN: 7, LastEpoch: 1})

	for i, id := range []string{"ada", "bob", "cat"} {
		change := shard.Change{Request: shard.RequestID{byte(i)}, Op: shard.Create, ID: id}
		r, _ = drive(r, Event{Kind: WriteAsked, Change: change})
	}
	r, _ = drive(r, Event{Kind: PeerStored, Stream: 1, Epoch: 1, LSN: 9}, Event{Kind: DiskStored, LSN: 8})

	return r
}

func idleBackup() State { return replicaAt(1, inSync, 1000) }

// Each case modifies a step that changed nothing. CheckStep must report an error that contains want, or no error if
// want is empty.
func TestCheckStep(t *testing.T) {
	setBarrier := func(before, after *State) {
		before.View.InSync = false
		after.View.InSync = false
		after.Repair = Repair{AckRequired: true, Barrier: 8}
	}

	for _, c := range []struct {
		want   string
		start  func() State
		tamper func(before, after *State)
	}{
		{"", busyLeader, func(_, _ *State) {}},
		{"", idleBackup, func(_, _ *State) {}},
		{"", busyLeader, func(b, _ *State) { b.Log.Submitted = 8 }},
		{"", idleBackup, func(_, a *State) { a.Log = Log{Wiping: 1} }},

		{"forgot its view", idleBackup, func(_, a *State) { a.Known = false }},
		{"resumed after it began to stop", idleBackup, func(b, _ *State) { b.Stopping = true }},
		{"must have a higher epoch", idleBackup, func(_, a *State) { a.View.Backup = 2 }},
		{"R31", idleBackup, func(_, a *State) { a.Learner = &Learner{Node: 2} }},
		{"must name two different nodes", idleBackup, func(_, a *State) { a.View.Leader = 1 }},
		{"must have a higher epoch", idleBackup, func(_, a *State) { a.View.InSync = false }},
		{"must have a higher epoch", idleBackup, func(b, _ *State) { b.View.Epoch = 2 }},
		{"kept its lease", idleBackup, func(_, a *State) { a.View.Epoch = 2 }},
		{"stopped requiring its backup's acks", busyLeader, func(b, _ *State) { b.Repair.AckRequired = true }},

		{"ahead of what was submitted", idleBackup, func(_, a *State) { a.Log.Overlay.Written = 8 }},
		{"ahead of what was submitted", idleBackup, func(_, a *State) { a.Log.Applied = 8 }},
		{"was not wiped", idleBackup, func(_, a *State) { a.Log.Overlay.Written = 6 }},
		{"was not wiped", idleBackup, func(b, _ *State) { b.Log.Applied = 8 }},
		{"was not wiped", idleBackup, func(b, _ *State) { b.Log.Submitted = 8 }},
		{"was not wiped", idleBackup, func(_, a *State) { a.Log = Log{} }},
		{"wipes in flight", idleBackup, func(_, a *State) { a.Log.Wiping = -1 }},
		{"while a snapshot", idleBackup, func(_, a *State) { a.Backing.Receiving = InPlaceSnapshot }},

		{"must be strictly increasing", idleBackup, func(_, a *State) {
			a.Log.History = append(a.Log.History, shard.Position{Epoch: 1, LSN: 5})
		}},
		{"must be strictly increasing", idleBackup, func(_, a *State) {
			a.Log.History = append(a.Log.History, shard.Position{Epoch: 2, LSN: 1})
		}},
		{"past the last submitted LSN", idleBackup, func(_, a *State) { a.Log.History[0].LSN = 8 }},
		{"overlay's stored entries", busyLeader, func(_, a *State) { a.Log.Applied = 9 }},
		{"overlay's unstored entries", busyLeader, func(_, a *State) { a.Log.Submitted = 10 }},

		{"to its disk, but has assigned", busyLeader, func(_, a *State) { a.Leading.Sequenced = 8 }},
		{"has assigned decreased", busyLeader, func(b, _ *State) { b.Leading.Sequenced = 11 }},
		{"to its backup, but has assigned", busyLeader, func(_, a *State) { a.Stream.Sent = 11 }},
		{"already in sync", busyLeader, func(_, a *State) { a.Repair.AckRequired = true }},
		{"I6", busyLeader, func(_, a *State) { a.Leading.Pending = make([]Pending, MaxPending+1) }},
		{"I2", busyLeader, func(_, a *State) { a.Leading.Pending = a.Leading.Pending[1:] }},
		{"pending writes end at", busyLeader, func(_, a *State) { a.Leading.Pending = a.Leading.Pending[:1] }},
		{"I1", busyLeader, func(b, a *State) {
			b.Log.Submitted = 8
			a.Stream.PeerStored = 8
		}},
		{"past the readmission barrier", busyLeader, func(b, a *State) {
			setBarrier(b, a)
			b.Log.Submitted = 8
			a.Stream.Agreed = false
		}},

		{"backup has 1 pending", idleBackup, func(_, a *State) { a.Leading.Pending = make([]Pending, 1) }},
		{"backup has Stream.Agreed set", idleBackup, func(_, a *State) { a.Stream.Agreed = true }},
		{"backup has set the readmission barrier", idleBackup, setBarrier},
		{"backup has a row cache", idleBackup, func(_, a *State) { a.Cache.Rows = make([]Row, 1) }},
	} {
		before, after := c.start(), c.start()
		c.tamper(&before, &after)

		err := CheckStep(&before, &after)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
