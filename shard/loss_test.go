package shard

import (
	"slices"
	"testing"
)

func TestFateOf(t *testing.T) {
	for stake, want := range map[Stake]Fate{
		{Empty: true, Disputed: true}:                Erase,
		{Better: 1}:                                  Keep,
		{Better: 2}:                                  Erase,
		{Better: 2, Unmatched: true}:                 SetAside,
		{Better: 2, InTheWay: true, Disputed: true}:  Keep,
		{Better: 1, InTheWay: true}:                  Erase,
		{Better: 1, InTheWay: true, Unmatched: true}: SetAside,
		{NoRoom: true}:                               Keep,
		{Dropped: true}:                              SetAside,
		{InTheWay: true}:                             SetAside,
		{InTheWay: true, NoRoom: true}:               SetAside,

		{Dropped: true, Better: 2}:                                           SetAside,
		{Dropped: true, Better: 2, Expired: true}:                            Erase,
		{Dropped: true, Better: 1, Expired: true}:                            SetAside,
		{Dropped: true, Better: 1, NoRoom: true}:                             Erase,
		{Dropped: true, Expired: true, NoRoom: true}:                         SetAside,
		{Dropped: true, Better: 2, Proof: true, Expired: true, NoRoom: true}: SetAside,
	} {
		if got := FateOf(stake); got != want {
			t.Errorf("%+v: got fate %d, want %d", stake, got, want)
		}
	}
}

func TestJudgeLoss(t *testing.T) {
	at := func(health CopyHealth, lsn, users uint64) KnownCopy {
		return KnownCopy{Health: health, At: Position{Epoch: 1, LSN: lsn}, Users: users}
	}
	lost, silent, empty := KnownCopy{Health: CopyLost}, KnownCopy{Health: CopyUnreachable}, KnownCopy{Health: CopyIntact}
	older, stranded := at(CopyIntact, 90, 50), at(CopyIntact, 90, 50)
	stranded.Stranded = true
	alone, inSync := View{Backup: 1}, View{Backup: 1, InSync: true}
	witnessed := View{Backup: 1, Witness: Witness{Node: 2, Named: 1}}

	for _, c := range []struct {
		name   string
		view   View
		copies []KnownCopy
		remedy Remedy
		keep   int
		absent []int
	}{
		{"the leader is intact", alone, []KnownCopy{older, silent, silent}, NoLoss, NoNode, nil},
		{"the backup is in sync", inSync, []KnownCopy{lost, older, empty}, NoLoss, NoNode, nil},
		{"the witness has the rest", witnessed, []KnownCopy{lost, older, empty}, NoLoss, NoNode, nil},
		{"the witness is stopped", witnessed, []KnownCopy{lost, older, silent}, Promote, 1, []int{2}},
		{"the suffix does not fit", witnessed, []KnownCopy{lost, stranded, empty}, Promote, 1, nil},
		{"little is readable", alone, []KnownCopy{at(CopyCorrupt, 99, 5), older, silent}, Promote, 1, nil},
		{"more is readable", alone, []KnownCopy{at(CopyCorrupt, 99, 55), older, empty}, Salvage, 0, nil},
		{"more is readable, but older", alone, []KnownCopy{lost, at(CopyCorrupt, 80, 55), older}, Promote, 2, nil},
		{"the peer is stopped", alone, []KnownCopy{at(CopyCorrupt, 99, 5), silent, empty}, Salvage, 0, []int{1}},
		{"a former replica is later", alone, []KnownCopy{lost, older, at(CopyIntact, 95, 45)}, Promote, 2, nil},
		{"the leader was discarded", alone, []KnownCopy{at(CopyDiscarded, 99, 55), older, empty}, Promote, 1, nil},
		{"only a discarded copy", alone, []KnownCopy{at(CopyDiscarded, 99, 55), empty, empty}, Salvage, 0, nil},
		{"not measured yet", alone, []KnownCopy{{Health: CopyUnmeasured}, older, empty}, Await, NoNode, nil},
		{"both are stopped", inSync, []KnownCopy{silent, silent, empty}, Await, NoNode, []int{0, 1}},
	} {
		got := JudgeLoss(c.view, NoNode, c.copies)
		if got.Remedy != c.remedy || got.Keep != c.keep || !slices.Equal(got.Absent, c.absent) {
			t.Errorf("%s: got %+v, want %q for node %d, with %v absent", c.name, got, c.remedy, c.keep, c.absent)
		}
	}
}
