package replica

import (
	"testing"

	"tandem/shard"
)

// A witness that is connected and grants leases is given up only if it stores nothing for as long as a request may wait
// (rule R50).
func TestASlowWitnessIsNotReported(t *testing.T) {
	for waited, want := range map[int64]int{3 * second: 0, 6 * second: 1} {
		r, _ := drive(replicaAt(0, witnessed, 0), Event{Kind: StreamUp, Node: witnessed.Witness.Node, Stream: 1, Now: 1})

		_, effects := drive(r, Event{Kind: WitnessLeased, Epoch: witnessed.Epoch, Until: waited + second, Now: waited})
		if got := notices(effects, shard.WitnessLate); got != want {
			t.Errorf("no ack for %d s: got %d notices, want %d", waited/second, got, want)
		}
	}
}

// Without any measured lag, the wait for a first lease still outgrows a slow round trip (rule R46).
func TestEachRenewalWaitsLongerForTheWitness(t *testing.T) {
	for renewals, want := range map[uint64]int{0: 1, 2: 0} {
		view := witnessed
		view.Epoch += renewals
		r, _ := drive(replicaAt(0, view, 0), Event{Kind: StreamUp, Node: view.Witness.Node, Stream: 1, Now: 1})

		_, effects := drive(r, Event{Kind: Ticked, Now: 3 * StoredFor})
		if got := notices(effects, shard.WitnessSilent); got != want {
			t.Errorf("after %d renewals: got %d notices, want %d", renewals, got, want)
		}
	}
}

// However long a connected witness has granted no lease, both remedies are still tried (rules R46, R121).
func TestASilentWitnessGetsNewEpochsAndASuccessorInTurn(t *testing.T) {
	const now = 60 * second
	for _, c := range []struct {
		lateFor, epochAge int64
		want              shard.Notice
	}{
		{2 * second, 2 * second, shard.WitnessSilent},
		{2 * second, 50 * second, shard.WitnessSilent},
		{40 * second, 2 * second, shard.WitnessLate},
		{40 * second, 6 * second, shard.WitnessSilent},
		{40 * second, 50 * second, shard.WitnessSilent},
	} {
		r, _ := drive(replicaAt(0, witnessed, 0), Event{Kind: StreamUp, Node: witnessed.Witness.Node, Stream: 1, Now: 1})
		r.Leading.WitnessLateFrom, r.Witness.Since = now-c.lateFor, now-c.epochAge

		_, effects := drive(r, Event{Kind: Ticked, Now: now})
		if got := notices(effects, c.want); got != 1 {
			t.Errorf("late for %d s, in an epoch of %d s: got %d notices of kind %d, want 1", c.lateFor/second,
				c.epochAge/second, got, c.want)
		}
	}
}
