package views

import (
	"errors"
	"slices"
	"testing"

	"tandem/shard"
)

// propose returns the proposal of a view for shard s, based on the epoch before the view's.
func propose(s int, v shard.View) shard.Proposal {
	return shard.Proposal{Shard: s, Epoch: v.Epoch - 1, View: v}
}

// twoViews returns the views of a shard that is in sync, and of one that is not.
func twoViews() []shard.View {
	return []shard.View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}, {Epoch: 4, Leader: 1, Backup: 2}}
}

func TestDecide(t *testing.T) {
	const inSync, outOfSync = 0, 1 // the shards of twoViews

	for _, c := range []struct {
		name     string
		proposal shard.Proposal
		granted  bool
	}{
		{name: "leader alone", proposal: propose(inSync, shard.View{Epoch: 2, Leader: 0, Backup: 1}), granted: true},
		{name: "backup takes over", proposal: propose(inSync, shard.View{Epoch: 2, Leader: 1, Backup: 0}), granted: true},
		{name: "swap", proposal: propose(inSync, shard.View{Epoch: 2, Leader: 1, Backup: 0, InSync: true}), granted: true},
		{name: "in sync again", proposal: propose(outOfSync, shard.View{Epoch: 5, Leader: 1, Backup: 2, InSync: true}),
			granted: true},

		{name: "late", proposal: propose(inSync, shard.View{Epoch: 1, Leader: 0, Backup: 1})},
		{name: "early", proposal: propose(inSync, shard.View{Epoch: 3, Leader: 0, Backup: 1})},
		{name: "epoch skipped",
			proposal: shard.Proposal{Shard: inSync, Epoch: 1, View: shard.View{Epoch: 3, Leader: 0, Backup: 1}}},
		{name: "another node", proposal: propose(inSync, shard.View{Epoch: 2, Leader: 0, Backup: 2, InSync: true})},
		{name: "one node twice", proposal: propose(inSync, shard.View{Epoch: 2, Leader: 0, Backup: 0, InSync: true})},
		{name: "a replica out of sync leads", proposal: propose(outOfSync, shard.View{Epoch: 5, Leader: 2, Backup: 1})},
	} {
		t.Run(c.name, func(t *testing.T) {
			old, want := twoViews(), twoViews()
			if c.granted {
				want[c.proposal.Shard] = c.proposal.View
			}
			unknownShards := []shard.Proposal{{Shard: -1, Epoch: 1}, {Shard: len(old), Epoch: 1}}

			if got := Decide(old, append(unknownShards, c.proposal)); !slices.Equal(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
			if !slices.Equal(old, twoViews()) {
				t.Errorf("the views passed in became %+v, want them unchanged", old)
			}
		})
	}
}

func TestFirstProposalForEachShardWins(t *testing.T) {
	first := propose(0, shard.View{Epoch: 2, Leader: 0, Backup: 1})
	rival := propose(0, shard.View{Epoch: 2, Leader: 1, Backup: 0})
	otherShard := propose(1, shard.View{Epoch: 5, Leader: 1, Backup: 2})

	got := Decide(twoViews(), []shard.Proposal{first, rival, otherShard})
	if want := []shard.View{first.View, otherShard.View}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDecideWithWitnesses(t *testing.T) {
	named := shard.Witness{Node: 2, Named: 3} // in an earlier epoch
	fresh := shard.Witness{Node: 2, Named: 5} // in the proposed epoch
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
		{name: "the leader names a witness", old: inSync, leader: 0, witness: fresh, granted: true},
		{name: "the backup takes over and names one", old: inSync, leader: 1, witness: fresh, granted: true},
		{name: "an earlier naming returns", old: inSync, leader: 0, witness: named},
		{name: "the leader is named", old: inSync, leader: 0, witness: shard.Witness{Node: 0, Named: 5}},
		{name: "the backup is named", old: inSync, leader: 0, witness: shard.Witness{Node: 1, Named: 5}},
		{name: "a view in sync gets a witness", old: inSync, leader: 0, inSync: true, witness: fresh},
		{name: "a leader that is alone names one", old: alone, leader: 0, witness: fresh},
		{name: "the backup of a leader that is alone names one", old: alone, leader: 1, witness: fresh},
		{name: "renewal", old: witnessed, leader: 0, witness: named, granted: true},
		{name: "takeover", old: witnessed, leader: 1, witness: named, granted: true},
		{name: "readmission", old: witnessed, leader: 0, inSync: true, granted: true},
		{name: "the leader goes on alone", old: witnessed, leader: 0, granted: true},
		{name: "readmission that keeps the witness", old: witnessed, leader: 0, inSync: true, witness: named},
		{name: "takeover without the witness", old: witnessed, leader: 1},
		{name: "takeover into a view in sync", old: witnessed, leader: 1, inSync: true},
		{name: "the witness is named again", old: witnessed, leader: 0, witness: fresh},
		{name: "another node takes over the naming", old: witnessed, leader: 0, witness: shard.Witness{Node: 3, Named: 3}},
		{name: "a successor", old: witnessed, leader: 0, witness: shard.Witness{Node: 3, Named: 5}, granted: true},
		{name: "takeover with a successor", old: witnessed, leader: 1, witness: shard.Witness{Node: 3, Named: 5}},
	} {
		proposed := shard.View{Epoch: 5, Leader: c.leader, Backup: 1 - c.leader, InSync: c.inSync, Witness: c.witness}
		want := c.old
		if c.granted {
			want = proposed
		}

		if got := Decide([]shard.View{c.old}, []shard.Proposal{propose(0, proposed)})[0]; got != want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, want)
		}
	}
}

func TestProposalRoundTrip(t *testing.T) {
	want := propose(3, shard.View{Epoch: 5, Leader: 1, Backup: 2, InSync: true})
	content := proposalEntry([]shard.Proposal{want})[len(entryNumbers(EntryViews)):]

	if got := readProposal(&reader{rest: content}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// witnessProposals returns a proposal that names a witness, and one that does not.
func witnessProposals() []shard.Proposal {
	return []shard.Proposal{
		{Shard: 1, Epoch: 4, View: shard.View{Epoch: 5, Leader: 1, Backup: 0, Witness: shard.Witness{Node: 2, Named: 5}}},
		{Shard: 0, Epoch: 1, View: shard.View{Epoch: 2, Leader: 0, Backup: 1, InSync: true}},
	}
}

func TestWitnessEntry(t *testing.T) {
	proposals := witnessProposals()
	witnessed, plain := proposals[0].View, proposals[1].View
	unwitnessed := witnessed
	unwitnessed.Witness = shard.Witness{}

	for _, c := range []struct {
		name    string
		members []uint64
		want    []shard.View
	}{
		{name: "the witness is a member", members: []uint64{1, 2, 3}, want: []shard.View{plain, witnessed}},
		{name: "the witness was removed", members: []uint64{1, 2, 0}, want: []shard.View{plain, unwitnessed}},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := State{Members: c.members,
				Views: []shard.View{{Epoch: 1, Leader: 0, Backup: 1}, {Epoch: 4, Leader: 1, Backup: 0, InSync: true}}}

			if got := after(t, state, packNumbers(proposalEntry(proposals))).Views; !slices.Equal(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestShortWitnessEntryIsRejected(t *testing.T) {
	content := proposalEntry(witnessProposals())[len(entryNumbers(EntryWitness)):]

	if _, err := applyWitness(someState(), content[1:]); !errors.Is(err, ErrState) {
		t.Errorf("got %v, want ErrState", err)
	}
}

// A store that has left may have been filled as a successor, so no earlier proposal may name its node (rule R121).
func TestADepartureVoidsSuccessors(t *testing.T) {
	v := shard.View{Epoch: 4, Backup: 1, Witness: shard.Witness{Node: 2, Named: 3}}
	state := State{Version: shard.NewestVersion, Views: []shard.View{v}, Starts: make([]Start, 4), Speaks: make([]uint64, 4),
		Members: []uint64{memberID(0, 1), memberID(1, 1), memberID(2, 1), memberID(3, 1)}}
	state, _ = replaceMember(state, memberID(3, 2))

	v.Epoch, v.Witness = 5, shard.Witness{Node: 3, Named: 5}
	if got := Decide(state.Views, []shard.Proposal{propose(0, v)})[0]; got.Witness.Node != 2 {
		t.Errorf("got the view %+v, want the old witness", got)
	}
}
