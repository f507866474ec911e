package status

import (
	"testing"

	"tandem/node/bus"
	"tandem/shard/replica"
	"tandem/shard/space"
)

func TestARepairReportsALackOfRoom(t *testing.T) {
	for waits, want := range map[string]bool{space.NoRoomToStage + ": 7 MiB": true, replica.Disputed: false, "": false} {
		var leader Replica
		leader.State.Repair = replica.Repair{Compared: true, Postponed: waits}
		if got := Repairs(&bus.Node{}, []Replica{leader}); len(got) != 1 || got[0].NoRoom != want {
			t.Errorf("waiting for %q: got %+v, want one repair with NoRoom %t", waits, got, want)
		}
	}
}
