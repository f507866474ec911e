package admin

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

func TestAnyConfirmationFencesEarlierViews(t *testing.T) {
	type state = replica.State
	const now = 1000
	witness := func(until int64) *replica.WitnessStream {
		return &replica.WitnessStream{Level: true, LeaseUntil: until}
	}

	for name, c := range map[string]struct {
		inSync bool
		state  state
		want   bool
	}{
		"a current lease":             {true, state{Confirmed: 1, LeaseUntil: now + 1}, true},
		"an expired lease":            {true, state{Confirmed: 1, LeaseUntil: now - 1}, true},
		"no lease yet":                {true, state{CompleteSince: now}, false},
		"a restarted leader":          {true, state{Confirmed: 1, LeaseUntil: now - 1, Restarted: true}, false},
		"the witness's expired lease": {false, state{Confirmed: 1, Witness: witness(now - 1)}, true},
		"no lease of the witness":     {false, state{Witness: witness(0), LeaseUntil: now - 1}, false},
		"alone":                       {false, state{}, true},
	} {
		r := c.state
		r.Known, r.View = true, shard.View{Epoch: 1, Backup: 1, InSync: c.inSync}
		w := nodetest.Unopened(0)
		start(w, bus.ViewsReport{Learnt: true, State: views.State{Views: []shard.View{r.View}}})
		w.Loops = []*bus.ReplicaLoop{bus.NewReplicaLoop()}
		respondWith(w.Loops[0].Inspect, []bus.ReplicaInfo{{State: r, Now: now}})

		if got := handlePrivateList(w, nil).(textapi.PrivateList).Serves; (len(got) == 1) != c.want {
			t.Errorf("%s: got the served shards %+v", name, got)
		}
	}
}
