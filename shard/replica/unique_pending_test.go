package replica

import (
	"slices"
	"testing"

	"tandem/shard"
)

// A pending write may be lost, so nothing that depends on it is answered before it is applied.
func TestStepOfAJobWaitsForThePendingWriteThatDecidesIt(t *testing.T) {
	for name, events := range map[string][]Event{
		"a rejected reservation": {reserve("a", 1), reserve("b", 1)},
		"a fence":                {takeEmail(1, 3, adaToken(2, 5, 1)), fence(adaToken(2, 5, 1))},
		"a barrier":              {takeEmail(1, 3, adaToken(2, 5, 1)), constrained(Event{Kind: BarrierAsked})},
	} {
		events[1].Caller = name
		isResponse := func(fx Effect) bool { return fx.Kind == Answer && fx.Caller == name }

		r, early := drive(replicaAt(0, shard.View{Epoch: 1, Leader: 0, Backup: 1}, 1000), events...)
		_, late := drive(r, Event{Kind: DiskStored, LSN: r.Log.Submitted})
		if slices.ContainsFunc(early, isResponse) || !slices.ContainsFunc(late, isResponse) {
			t.Errorf("%s: got %+v before the write is stored and %+v after, want the response after", name, early, late)
		}
	}
}

func TestStepOfAnEarlierRevisionMakesItsJobBeginAgain(t *testing.T) {
	read := constrained(Event{Kind: GetAsked, Change: shard.Change{ID: adaReservation}})
	steps := []Event{reserve("a", 1), fence(adaToken(2, 5, 1)), read}
	for i := range steps {
		steps[i].Change.Revision = 2
	}

	_, replies := commit(steps...)
	for i, reply := range replies {
		if reply.Result != shard.Unreserved || reply.Record.ID != "" {
			t.Errorf("request %d: got %+v, want Unreserved without a record", i, reply)
		}
	}
}
