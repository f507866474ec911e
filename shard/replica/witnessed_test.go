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
