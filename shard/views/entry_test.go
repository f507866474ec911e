package views

import (
	"errors"
	"maps"
	"testing"

	"tandem/shard"
)

// unknownKind is a kind of entry that no release has.
const unknownKind = 99

// startedState returns a state at version 3, which is the highest that node 2 supports.
func startedState() State {
	return State{
		Version: 3,
		Views:   []shard.View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}},
		Members: []uint64{1, 2, 3},
		Starts:  []Start{{Number: 5, Nonce: 50}, {Number: 1, Nonce: 10}, {Number: 1, Nonce: 11}},
		Speaks:  []uint64{4, 4, 3},
	}
}

func TestEntriesAreApplied(t *testing.T) {
	const (
		member    = 1              // of node 0, whose latest start is known
		nonMember = member + 1<<16 // another store of node 0
		speaks    = 3
	)
	known := startedState().Starts[0]
	next, nextButOne := Start{Number: 6, Nonce: 60}, Start{Number: 7, Nonce: 70}
	alone := shard.View{Epoch: 2, Leader: 0, Backup: 1}

	start := func(member uint64, s Start, formerNonces ...uint64) []byte {
		return EncodeEntry(EntryStart, append([]uint64{member, s.Number, s.Nonce, speaks}, formerNonces...)...)
	}
	records := func(s Start) func(*State) {
		return func(state *State) {
			state.Starts[0] = s
			state.Speaks[0] = speaks
		}
	}

	for _, c := range []struct {
		name   string
		entry  []byte
		change func(*State) // nil if the entry has no effect
	}{
		{name: "views", entry: packNumbers(proposalEntry([]shard.Proposal{propose(0, alone)})),
			change: func(state *State) { state.Views[0] = alone }},

		{name: "a later start", entry: start(member, next, known.Nonce), change: records(next)},
		{name: "a start that remembers the known one", entry: start(member, nextButOne, 61, known.Nonce),
			change: records(nextButOne)},
		{name: "the same start", entry: EncodeEntry(EntryStart, member, known.Number, known.Nonce, startedState().Speaks[0])},
		{name: "a later start that does not remember the known one", entry: start(member, next)},
		{name: "an older start", entry: start(member, Start{Number: known.Number - 1, Nonce: 60})},
		{name: "the same number of another process", entry: start(member, Start{Number: known.Number, Nonce: 51})},
		{name: "a later start of an old copy", entry: start(member, nextButOne, 61, known.Nonce+1)},
		{name: "a start so late that it cannot remember the known one",
			entry: start(member, Start{Number: next.Number + FormerStarts, Nonce: 70}, make([]uint64, FormerStarts)...)},
		{name: "a start of a non-member", entry: start(nonMember, Start{Number: 9, Nonce: 9})},
		{name: "a start of an unknown node", entry: start(9, Start{Number: 9, Nonce: 9})},

		{name: "a version that not all support", entry: EncodeEntry(EntryVersion, 4)},
		{name: "two versions at a time", entry: EncodeEntry(EntryVersion, 5)},
	} {
		t.Run(c.name, func(t *testing.T) {
			state, want := startedState(), startedState()
			if c.change != nil {
				c.change(&want)
			}

			wantState(t, "next state", after(t, state, c.entry), want)
			wantState(t, "previous state", state, startedState())
		})
	}
}

func TestUnreadableEntriesChangeNothing(t *testing.T) {
	const msgpackNil = 0xc0
	state := startedState()
	state.Speaks = []uint64{4, 4, 5} // a readable entry could raise the version

	for name, entry := range map[string][]byte{
		"another kind":    EncodeEntry(unknownKind, 1),
		"another format":  packNumbers([]uint64{entryFormat + 1, EntryViews}),
		"no kind":         packNumbers([]uint64{entryFormat}),
		"nothing":         {msgpackNil},
		"garbage":         []byte("garbage"),
		"half a proposal": EncodeEntry(EntryViews, 1, 2),
		"half a start":    EncodeEntry(EntryStart, 1),
		"no version":      EncodeEntry(EntryVersion),
		"trailing data":   append(EncodeEntry(EntryVersion, 4), 0),
	} {
		t.Run(name, func(t *testing.T) {
			got, err := nextState(EntryRules, state, entry)

			if !errors.Is(err, ErrVersion) {
				t.Errorf("got %v, want ErrVersion", err)
			}
			wantState(t, "next state", got, state)
		})
	}
}

// A node stops at an entry that it cannot read, and applies neither that one nor later ones. After a restart it fails
// again, before it sends anything.
func TestUnknownEntriesStopANode(t *testing.T) {
	laterRules := maps.Clone(EntryRules)
	laterRules[unknownKind] = EntryRule{Since: InitialVersion,
		Apply: func(state State, _ []uint64) (State, error) { return state, nil }}

	for _, c := range []struct {
		name       string
		entry      []byte
		othersRead bool
	}{
		{name: "kind", entry: EncodeEntry(unknownKind), othersRead: true},
		{name: "format", entry: packNumbers([]uint64{entryFormat + 1, EntryViews})},
		{name: "garbage", entry: []byte("garbage")},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newServiceNet(t, 3, 21)
			n.run(1*sec, nil)
			n.same()
			old := n.nodes[0]
			for _, at := range n.nodes[1:] {
				at.service.Mine.Rules = laterRules
			}
			before := old.service.State.Index

			n.commit(c.entry)
			n.run(500*msec, nil)

			notes := n.mustStop(0, 0)
			wantText(t, notes[len(notes)-1], "older than the cluster")
			if got := old.service.State.Index; got > before {
				t.Errorf("got index %d, want at most %d, which precedes the entry", got, before)
			}
			if c.othersRead && n.nodes[1].service.Stopped {
				t.Errorf("a node that can read the entry stopped: %q", n.nodes[1].notes)
			}

			// Load finds the entry only if its commit was stored.
			restarted, err := Load(n.process(0), n.l, DefaultTiming, savedEntries(old.disk), n.now)
			if errors.Is(err, ErrVersion) {
				return
			}
			if err != nil {
				t.Fatalf("after a restart: got %v, want ErrVersion", err)
			}
			_, effects := Step(restarted, &Event{Kind: Ticked, Now: n.now}, nil)
			if len(effects) > 0 && effects[len(effects)-1].Kind != Halt {
				t.Errorf("after a restart: got effects %v, want Halt", effects)
			}
		})
	}
}
