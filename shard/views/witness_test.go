package views

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
)

// witnessProposals returns a proposal that names a witness, and one that does not.
func witnessProposals() []shard.Proposal {
	return []shard.Proposal{
		{Shard: 1, Epoch: 4, View: shard.View{Epoch: 5, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 5}}},
		{Shard: 0, Epoch: 1, View: shard.View{Epoch: 2, Leader: 0, Backup: 1, InSync: true}},
	}
}

// withWitness returns the state with a witness for shard 1.
func withWitness(state State) State {
	state.Views = slices.Clone(state.Views)
	state.Views[1] = shard.View{Epoch: 9, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 7}}
	return state
}

func TestStateWithWitnessRoundTrip(t *testing.T) {
	for _, state := range []State{withWitness(someState()), withWitness(resizedState())} {
		l := shard.Layout{Nodes: 3, Shards: len(state.Views)}
		numbers := stateNumbers(state)
		if got, err := readState(packNumbers(numbers), l); err != nil || fmt.Sprint(got) != fmt.Sprint(state) {
			t.Errorf("got %v, %v; want %v", got, err, state)
		}
		if _, err := readState(packNumbers(numbers[:len(numbers)-1]), l); !errors.Is(err, ErrState) {
			t.Errorf("a state without its last number: got %v, want ErrState", err)
		}
	}
}

func TestDecideWithWitnesses(t *testing.T) {
	named, none := shard.Witness{Node: 2, Named: 3}, shard.Witness{}
	inSync := shard.View{Epoch: 4, Leader: 0, Backup: 1, InSync: true}
	alone := shard.View{Epoch: 4, Leader: 0, Backup: 1}
	witnessed := shard.View{Epoch: 4, Leader: 0, Backup: 1, Witness: named}

	for _, c := range []struct {
		name    string
		old     shard.View
		leader  int
		inSync  bool
		witness shard.Witness
		granted bool
	}{
		{"the leader names a witness", inSync, 0, false, shard.Witness{Node: 2, Named: 5}, true},
		{"the backup takes over and names one", inSync, 1, false, shard.Witness{Node: 2, Named: 5}, true},
		{"an earlier naming returns", inSync, 0, false, named, false},
		{"the leader is named", inSync, 0, false, shard.Witness{Node: 0, Named: 5}, false},
		{"the backup is named", inSync, 0, false, shard.Witness{Node: 1, Named: 5}, false},
		{"a view in sync gets a witness", inSync, 0, true, shard.Witness{Node: 2, Named: 5}, false},
		{"a leader that is alone names one", alone, 0, false, shard.Witness{Node: 2, Named: 5}, false},
		{"the backup of a leader that is alone names one", alone, 1, false, shard.Witness{Node: 2, Named: 5}, false},
		{"renewal", witnessed, 0, false, named, true},
		{"takeover", witnessed, 1, false, named, true},
		{"readmission", witnessed, 0, true, none, true},
		{"the leader goes on alone", witnessed, 0, false, none, true},
		{"readmission that keeps the witness", witnessed, 0, true, named, false},
		{"takeover without the witness", witnessed, 1, false, none, false},
		{"takeover into a view in sync", witnessed, 1, true, none, false},
		{"the witness is named again", witnessed, 0, false, shard.Witness{Node: 2, Named: 5}, false},
		{"a second witness", witnessed, 0, false, shard.Witness{Node: 3, Named: 3}, false},
	} {
		proposed := shard.View{Epoch: 5, Leader: c.leader, Backup: 1 - c.leader, InSync: c.inSync, Witness: c.witness}
		want := c.old
		if c.granted {
			want = proposed
		}
		if got := Decide([]shard.View{c.old}, []shard.Proposal{{Epoch: 4, View: proposed}})[0]; got != want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, want)
		}
	}
}

func TestWitnessEntry(t *testing.T) {
	proposals := witnessProposals()
	numbers := witnessNumbers(proposals)
	state := State{Version: shard.WitnessesSince, Members: []uint64{1, 2, 3},
		Views: []shard.View{{Epoch: 1, Leader: 0, Backup: 1}, {Epoch: 4, Leader: 1, Backup: 0, InSync: true}}}

	want := []shard.View{proposals[1].View, proposals[0].View}
	if got, err := applyWitness(state, numbers); err != nil || !slices.Equal(got.Views, want) {
		t.Errorf("got %+v, %v; want %+v", got.Views, err, want)
	}
	if _, err := applyWitness(state, numbers[1:]); !errors.Is(err, ErrState) {
		t.Errorf("an entry without its first number: got %v, want ErrState", err)
	}

	state.Members[2] = 0
	want[1].Witness = shard.Witness{}
	if got, err := applyWitness(state, numbers); err != nil || !slices.Equal(got.Views, want) {
		t.Errorf("naming a node that was removed: got %+v, %v; want %+v", got.Views, err, want)
	}
}

// With RaiseNew a version is activated without the wait, unless some member has restarted or does not support it.
func TestOnlyNewClustersRaiseAtOnce(t *testing.T) {
	for _, c := range []struct {
		name                string
		raiseNew, restarted bool
		oldest, want        uint64
	}{
		{"a new cluster", true, false, InitialVersion + 2, InitialVersion + 2},
		{"without RaiseNew", false, false, InitialVersion + 2, InitialVersion},
		{"a member has restarted", true, true, InitialVersion + 2, InitialVersion},
		{"a member is one version behind", true, false, InitialVersion + 1, InitialVersion + 1},
		{"a member is two versions behind", true, false, InitialVersion, InitialVersion},
	} {
		n := newServiceNet(t, 3, 25)
		n.most = []uint64{c.oldest, InitialVersion + 2, InitialVersion + 2}
		for i, at := range n.nodes {
			n.kill(i)
			if i > 0 || !c.restarted { // forget the setup's start, so that the next one counts as the first
				at.nonces = nil
			}
			n.start(i)
			at.service.Timing.RaiseNew = c.raiseNew
		}

		n.run(5000*msec, nil)
		n.same()
		if got := n.nodes[1].state.Version; got != c.want {
			t.Errorf("%s: got version %d, want %d", c.name, got, c.want)
		}
	}
}
