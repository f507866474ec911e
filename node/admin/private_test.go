package admin

import (
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

func TestALeaseThatHasExpiredStillFencesEarlierViews(t *testing.T) {
	const now = 1000
	witness := func(until int64) *replica.WitnessStream {
		return &replica.WitnessStream{Level: true, LeaseUntil: until}
	}

	for name, c := range map[string]struct {
		inSync bool
		state  replica.State
		want   bool
	}{
		"a current lease":                   {true, replica.State{LeaseUntil: now + 1}, true},
		"an expired lease":                  {true, replica.State{LeaseUntil: now - 1}, true},
		"no lease yet":                      {true, replica.State{CompleteSince: now}, false},
		"a restarted leader":                {true, replica.State{LeaseUntil: now - 1, Restarted: true}, false},
		"an expired lease of the witness":   {false, replica.State{Witness: witness(now - 1)}, true},
		"no lease of the witness":           {false, replica.State{Witness: witness(0), LeaseUntil: now - 1}, false},
		"the former leader may still serve": {false, replica.State{Witness: witness(now + 9), FreeFrom: now + 1}, false},
		"alone":                             {false, replica.State{FreeFrom: now}, true},
		"alone, but only just":              {false, replica.State{FreeFrom: now + 1}, false},
	} {
		r := c.state
		r.Known, r.View = true, shard.View{Epoch: 1, Backup: 1, InSync: c.inSync}
		if got := hasServed(&r, now); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
