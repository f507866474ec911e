package shard

import (
	"math/bits"
	"math/rand/v2"
	"testing"
)

// Rule R119. The voters are the active nodes, and any of those that join or leave.
func TestASurveyMeetsEveryMajority(t *testing.T) {
	chance, size := rand.New(rand.NewPCG(1, 2)), bits.OnesCount64

	for round := range 20000 {
		var all, active uint64
		slots := make([]Slot, 1+round%MaxNodes)
		for node := range slots {
			slots[node].Status = SlotActive
			if chance.IntN(8) < round/MaxNodes%4 {
				slots[node].Status = []SlotStatus{SlotEmpty, SlotJoining, SlotLeaving}[chance.IntN(3)]
			}
			if slots[node].Status != SlotEmpty {
				all |= 1 << node
			}
			if slots[node].Status == SlotActive {
				active |= 1 << node
			}
		}
		cover := all & (chance.Uint64()&chance.Uint64() | chance.Uint64()*uint64(chance.IntN(2)))
		usable := all & (cover | chance.Uint64() | -uint64(chance.IntN(2)))

		got := SurveyedNodes(cover, usable, slots)
		if got == 0 {
			if all != 0 && usable == all && active == all {
				t.Fatalf("no survey of the healthy nodes %b for the cover %b", all, cover)
			}
			continue
		}

		if got&cover != cover || got&^usable != 0 || size(got) > max(size(all)/2+1, size(cover)) {
			t.Fatalf("got %b of the nodes %b, for the cover %b and the usable nodes %b", got, all, cover, usable)
		}
		for _, voters := range []uint64{active, all, active | all&^got, active | all&chance.Uint64()} {
			if size(voters&^got) > size(voters)/2 {
				t.Fatalf("the survey %b misses a majority of the voters %b", got, voters)
			}
		}
	}
}

func TestANodeVouchesOnlyIfItKnowsNoLaterViews(t *testing.T) {
	revision := func(epoch, topology uint64) uint64 {
		return RevisionOf([]View{{Epoch: 3}, {Epoch: epoch}}, &Topology{Roster: Roster{Revision: topology}})
	}

	for settled, want := range map[uint64]bool{0: false, revision(1, 1): true, revision(2, 1): true,
		revision(3, 1): false, revision(2, 3): false} {
		if got := Vouches(settled, revision(2, 1)); got != want {
			t.Errorf("with the revision %d: got %t", settled, got)
		}
	}
}
