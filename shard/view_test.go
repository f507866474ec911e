package shard

import "testing"

func TestChangeToward(t *testing.T) {
	var (
		usual        = View{Leader: 0, Backup: 1, InSync: true}
		usualAlone   = View{Leader: 0, Backup: 1}
		swapped      = View{Leader: 1, Backup: 0, InSync: true}
		swappedAlone = View{Leader: 1, Backup: 0}
	)

	for _, c := range []struct {
		name          string
		before, after View
		skipped       uint64 // views between the two
		want          ViewChange
	}{
		{name: "the backup leads alone", before: usual, after: swappedAlone, want: Takeover},
		{name: "the backup is dropped", before: usual, after: usualAlone, want: WentAlone},
		{name: "the backup is readmitted", before: usualAlone, after: usual, want: SyncedBack},
		{name: "the roles are swapped", before: usual, after: swapped, want: HandedOver},
		{name: "the roles are swapped back", before: swapped, after: usual, want: HandedBack},
		{name: "only the epoch changes", before: usualAlone, after: usualAlone, want: Renewed},
		{name: "dropped and readmitted in between", before: usual, after: usual, skipped: 3, want: Renewed},
	} {
		c.before.Epoch = 1
		c.after.Epoch = 2 + c.skipped
		if got := ChangeToward(usual.Leader, c.before, c.after); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, ViewChangeNames[got], ViewChangeNames[c.want])
		}
	}
}

func TestShardsAreCountedByTheirViews(t *testing.T) {
	if n := UnderReplicated([]View{{Leader: 1}, {Leader: 1, InSync: true}, {Leader: 0}}, 1); n != 1 {
		t.Errorf("got %d shards without a backup in sync, want 1", n)
	}
	if n := Leaderless([]View{{Leader: 0}, {Leader: 1}, {Leader: 1}}, []bool{true, false}); n != 2 {
		t.Errorf("got %d shards without a leader, want 2", n)
	}
}
