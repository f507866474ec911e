package replica

import (
	"testing"

	"tandem/shard"
)

func TestOnlyAServingLeaderVouchesForADroppedCopy(t *testing.T) {
	inSync := shard.View{Epoch: 1, Backup: 1, InSync: true}

	for name, c := range map[string]struct {
		state State
		want  int
	}{
		"in sync":       {State{View: inSync, LeaseUntil: 9, Confirmed: 2}, 2},
		"alone":         {State{View: shard.View{Epoch: 2, Backup: 1}}, 1},
		"disputed":      {State{View: inSync, LeaseUntil: 9, Confirmed: 2, Scrub: Scrub{Dispute: "they differ"}}, 1},
		"without lease": {State{View: inSync, Confirmed: 2}, 0},
		"unconfirmed":   {State{View: inSync, LeaseUntil: 9, Confirmed: 1}, 0},
		"corrupt":       {State{View: inSync, LeaseUntil: 9, Confirmed: 2, Damage: Damage{Reason: "a bad block"}}, 0},
		"the backup":    {State{View: inSync, LeaseUntil: 9, Confirmed: 2, Self: 1, Standing: Verified}, 0},
	} {
		c.state.Known = true
		if got := Judge(&c.state, shard.Position{}, 1, 3); got != (Verdict{Better: c.want}) {
			t.Errorf("%s: got %+v, want %d better copies", name, got, c.want)
		}
	}
}

func TestADroppedCopyHasLostWritesIfALossHasTakenThem(t *testing.T) {
	forked := []shard.Position{{Epoch: 2, LSN: 1}, {Epoch: 5, LSN: 101}}
	salvaged := []shard.Position{{Epoch: 2, LSN: 150}}

	for name, c := range map[string]struct {
		end      shard.Position
		unbroken uint64
		history  []shard.Position
		want     bool
	}{
		"the log has its end":               {shard.Position{Epoch: 2, LSN: 100}, 5, forked, false},
		"the log has forked before":         {shard.Position{Epoch: 2, LSN: 101}, 5, forked, true},
		"its last write was in flight":      {shard.Position{Epoch: 2, LSN: 101}, 2, forked, false},
		"an empty copy was promoted":        {shard.Position{Epoch: 2, LSN: 100}, 5, nil, true},
		"the leader was salvaged":           {shard.Position{Epoch: 2, LSN: 100}, 1, salvaged, true},
		"it is what was salvaged":           {salvaged[0], 5, salvaged, false},
		"it was corrupt before the loss":    {shard.Position{Epoch: 4}, 5, forked, true},
		"it became corrupt after the loss":  {shard.Position{Epoch: 5}, 5, salvaged, false},
		"an earlier release has dropped it": {shard.Position{}, 5, salvaged, false},
	} {
		if got := hasLostWrites(c.end, c.unbroken, c.history, 200); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
