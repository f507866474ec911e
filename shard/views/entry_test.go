package views

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard"
)

var update = flag.Bool("update", false, "write the golden bytes instead of comparing with them")

// TestGoldenBytes pins the encoding of each kind of entry, of the state and of the bootstrap, which other versions must
// be able to read.
func TestGoldenBytes(t *testing.T) {
	members := []uint64{shard.MemberID(0, [16]byte{1, 2, 3}), shard.MemberID(1, [16]byte{4, 5, 6}), shard.MemberID(2,
		[16]byte{7, 8, 9})}
	entry, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&raftpb.Entry{Index: proto.Uint64(7),
		Term: proto.Uint64(3), Data: packNumbers(entryNumbers(EntryVersion, InitialVersion+1))})
	initial := InitialEntries(shard.Layout{Nodes: 3, Shards: 6}, members)
	resized := resizedState()
	zoned := someState()
	zoned.Topology.Zones, zoned.Private = shard.Zones{"a", "", "b"}, shard.Private{Revision: 7, Keys: []string{"totp"}}
	healing := resizedState()
	healing.Topology.Operation.Healing = true
	healing.Version, healing.Checkpoints = shard.HealingSince, []Checkpoint{{Member: members[1], Number: 9}}
	healing.Tenures = nextTenures(&healing, healing.Views)
	hard := &raftpb.HardState{Term: proto.Uint64(3)}
	setCheckpoint(hard, 9)
	files := map[string][]byte{
		"entry-views": packNumbers(proposalEntry([]shard.Proposal{{Shard: 3, Epoch: 4,
			View: shard.View{Epoch: 5, Leader: 1, Backup: 2, InSync: true}},
			{Shard: 0, Epoch: 1, View: shard.View{Epoch: 2, Leader: 0, Backup: 1, InSync: false}}})),
		"entry-start":           packNumbers(entryNumbers(EntryStart, members[1], 7, 1<<60, InitialVersion)),
		"entry-version":         packNumbers(entryNumbers(EntryVersion, InitialVersion+1)),
		"entry-topology":        TopologyEntry(&resized.Topology),
		"entry-learner":         packNumbers(entryNumbers(EntryLearner, 2, 9, 3)),
		"state-resized":         packNumbers(stateNumbers(resized)),
		"entry-witness":         packNumbers(proposalEntry(witnessProposals())),
		"state-witness":         packNumbers(stateNumbers(withWitness(someState()))),
		"state-witness-resized": packNumbers(stateNumbers(withWitness(resized))),
		"entry-index":           IndexEntry(7, shard.GroupIndex, true),
		"state-indexed":         packNumbers(stateNumbers(withIndexes(resized))),
		"entry-constraint":      CreateEntry(7, "email"),
		"entry-salvaged-start":  packNumbers(entryNumbers(EntrySalvagedStart, members[1], 7, 1<<60, shard.UniqueSince)),
		"state-constrained":     packNumbers(stateNumbers(withConstraints(withIndexes(resized)))),
		"entry-loss":            LossEntry(2, 9, 1),
		"entry-private":         PrivateEntry(shard.Private{Revision: 7, Keys: []string{"totp"}}, "password", true),
		"entry-zone":            packNumbers(appendText(entryNumbers(EntryZone, members[1]), "a")),
		"state-zoned":           packNumbers(stateNumbers(zoned)),
		"entry-checkpoint":      EncodeEntry(EntryCheckpoint, members[1], 1<<60, 9),
		"state-healing":         packNumbers(stateNumbers(healing)),
		"entry-field-index":     FieldIndexEntry(7, "attributes.org", true),
		"state-fields":          packNumbers(stateNumbers(withFields(healing))),
		"hard-checkpoint":       marshal(hard),
		"entry-raft":            entry,
		"state":                 packNumbers(stateNumbers(someState())),
		"initial-snapshot":      initial[0].Value,
		"initial-hard":          initial[1].Value,
	}
	for name, got := range files {
		path := filepath.Join("testdata", "golden", name+".hex")
		if *update {
			if err := os.WriteFile(path, []byte(hex.Dump(got)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(path); err != nil || hex.Dump(got) != string(want) {
			t.Errorf("%s: written as\n%swant\n%s(%v)", path, hex.Dump(got), want, err)
		}
	}
	list, err := filepath.Glob("testdata/golden/*.hex")
	if err != nil || len(list) != len(files) || len(EntryRules) != 14 {
		t.Errorf("got %d golden files for %d formats and %d kinds of entry, want one file per format and 14 kinds", len(list), len(files), len(EntryRules))
	}
	if b, err := readState(files["state"], shard.Layout{Nodes: 3, Shards: 6}); err != nil ||
		fmt.Sprint(b) != fmt.Sprint(someState()) {
		t.Errorf("decoding the state: got %v, %v; want the state that was encoded", b, err)
	}
	c, err := Load(Process{Member: members[0], Most: InitialVersion, Rules: EntryRules}, shard.Layout{Nodes: 3, Shards: 6},
		DefaultTiming, initial, 0)
	if err != nil || c.State.Incarnation != shard.Incarnation(members, c.State.Views) || c.State.Version != InitialVersion ||
		!slices.Equal(c.State.Members, members) {
		t.Errorf("loading the initial entries: got %+v, %v; want the initial state", c.State, err)
	}
}

func TestEntriesAreApplied(t *testing.T) {
	b := State{Version: 3, Views: []shard.View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}}, Members: []uint64{1, 2, 3},
		Starts: []Start{{5, 50}, {1, 10}, {1, 11}}, Speaks: []uint64{4, 4, 3}}
	cases := []struct {
		name    string
		numbers []uint64
		want    func(*State)
	}{
		{"views", proposalEntry([]shard.Proposal{{Shard: 0, Epoch: 1, View: shard.View{Epoch: 2,
			Leader: 0, Backup: 1, InSync: false}}}),
			func(b *State) { b.Views = []shard.View{{Epoch: 2, Leader: 0, Backup: 1, InSync: false}} }},
		{"a later start", entryNumbers(EntryStart, 1, 6, 60, 3, 50), func(b *State) {
			b.Starts,
				b.Speaks = []Start{{6, 60}, {1, 10}, {1, 11}}, []uint64{3, 4, 3}
		}},
		{"the same start", entryNumbers(EntryStart, 1, 5, 50, 4), func(*State) {}},
		{"a later start that does not remember the known one", entryNumbers(EntryStart, 1, 6, 60, 3), func(*State) {}},
		{"an older start", entryNumbers(EntryStart, 1, 4, 60, 3), func(*State) {}},
		{"the same number of another process", entryNumbers(EntryStart, 1, 5, 51, 3), func(*State) {}},
		{"a start that remembers the known one", entryNumbers(EntryStart, 1, 7, 70, 3, 61, 50),
			func(b *State) { b.Starts, b.Speaks = []Start{{7, 70}, {1, 10}, {1, 11}}, []uint64{3, 4, 3} }},
		{"a later start of an old copy", entryNumbers(EntryStart, 1, 7, 70, 3, 61, 51), func(*State) {}},
		{"a start so late that it cannot remember the known one", entryNumbers(EntryStart,
			append([]uint64{1, 6 + FormerStarts, 70, 3}, make([]uint64, FormerStarts)...)...), func(*State) {}},
		{"a start of a non-member", entryNumbers(EntryStart, 1+1<<16, 9, 9, 9), func(*State) {}},
		{"a start of an unknown node", entryNumbers(EntryStart, 9, 9, 9, 9), func(*State) {}},
		{"a version that not all support", entryNumbers(EntryVersion, 4), func(*State) {}},
		{"two versions at a time", entryNumbers(EntryVersion, 5), func(*State) {}},
	}
	for _, c := range cases {
		want := b
		c.want(&want)
		before := fmt.Sprint(b)
		if got, err := nextState(EntryRules, b, packNumbers(c.numbers)); err != nil ||
			fmt.Sprint(got) != fmt.Sprint(want) || fmt.Sprint(b) != before {
			t.Errorf("%s: got unexpected state %v, error %v", c.name, got, err)
		}
	}
	b.Speaks = []uint64{4, 4, 5}
	if got, err := nextState(EntryRules, b, packNumbers(entryNumbers(EntryVersion, 4))); err != nil || got.Version != 4 {
		t.Errorf("a version that all support: got %v, %v; want version 4", got, err)
	}
	for name, data := range map[string][]byte{"another kind": packNumbers([]uint64{1, 99, 1}),
		"another format": packNumbers([]uint64{2, 1}), "no kind": packNumbers([]uint64{1}), "nothing": {0xc0},
		"garbage":         []byte("garbage"),
		"half a proposal": packNumbers(entryNumbers(EntryViews, 1, 2)),
		"half a start":    packNumbers(entryNumbers(EntryStart, 1)),
		"no version":      packNumbers(entryNumbers(EntryVersion)),
		"trailing data":   append(packNumbers(entryNumbers(EntryVersion, 4)), 0)} {
		if got, err := nextState(EntryRules, b, data); !errors.Is(err, ErrVersion) || fmt.Sprint(got) != fmt.Sprint(b) {
			t.Errorf("%s: got %v, %v; want the state unchanged and ErrVersion", name, got, err)
		}
	}
}

// commit makes the leader append an entry without validation, as a binary that knows its kind would.
func (n *serviceNet) commit(data []byte) {
	n.t.Helper()
	lead := n.nodes[n.mustLead()]
	if err := lead.service.Raft.Propose(data); err != nil {
		n.t.Fatal(err)
	}
}

// A node stops at an entry that it cannot read, and applies neither that one nor later ones. After a restart it fails
// again, before it sends anything.
func TestUnknownEntriesStopANode(t *testing.T) {
	for name, data := range map[string][]byte{"kind": packNumbers([]uint64{entryFormat, 99}),
		"format": packNumbers([]uint64{entryFormat + 1, EntryViews}), "garbage": []byte("garbage")} {
		n := newServiceNet(t, 3, 21)
		n.run(1000*msec, nil)
		n.same()
		for _, at := range n.nodes[1:] { // only node 0 does not know entry kind 99
			at.service.Mine.Rules = map[uint64]EntryRule{}
			for kind, rule := range EntryRules {
				at.service.Mine.Rules[kind] = rule
			}
			at.service.Mine.Rules[99] = EntryRule{InitialVersion, func(b State, _ []uint64) (State, error) { return b, nil }}
		}
		before := n.nodes[0].service.State.Index
		n.commit(data)
		n.run(500*msec, nil)
		at := n.nodes[0]
		if !at.service.Stopped || at.service.State.Index > before || len(at.notes) == 0 ||
			!strings.Contains(at.notes[len(at.notes)-1], "older than the cluster") {
			t.Fatalf("%s: got stopped = %v, index %d (was %d), log %q; want the node stopped before the entry", name, at.service.Stopped, at.service.State.Index, before, at.notes)
		}
		if name == "kind" && n.nodes[1].service.Stopped {
			t.Errorf("%s: a node that knows the entry kind stopped: %q", name, n.nodes[1].notes)
		}
		entries := []SavedEntry{}
		for key, value := range at.disk {
			entries = append(entries, SavedEntry{Key: key, Value: value})
		}
		c, err := Load(n.process(0), n.l, DefaultTiming, entries, n.now)
		if err == nil { // the commit was not stored yet
			_, said := Step(c, &Event{Kind: Ticked, Now: n.now}, nil)
			if len(said) > 0 && said[len(said)-1].Kind != Halt {
				t.Errorf("%s: after a restart: got effects %v, want Halt", name, said)
			}
		} else if !errors.Is(err, ErrVersion) {
			t.Errorf("%s: got %v, want ErrVersion", name, err)
		}
	}
}

// A proposal that some member could not read is dropped, both by the proposer and by the leader.
func TestUnreadableProposalsAreDropped(t *testing.T) {
	n := newServiceNet(t, 3, 22)
	n.same()
	lead := n.mustLead()
	c := n.nodes[lead].service
	later := map[uint64]EntryRule{EntryViews: EntryRules[EntryViews], 50: {InitialVersion + 1, nil}}
	c.Mine.Rules = later
	for name, data := range map[string][]byte{"of a later version": packNumbers(entryNumbers(50)),
		"unknown": packNumbers(entryNumbers(51)), "of another format": packNumbers([]uint64{9, EntryViews}),
		"garbage": []byte("garbage"), "empty": {}} {
		prop := &raftpb.Message{Type: raftpb.MsgProp.Enum(), To: proto.Uint64(c.Self),
			From: proto.Uint64(n.nodes[(lead+1)%3].member), Entries: []*raftpb.Entry{{Data: data}}}
		mail, _ := proto.Marshal(prop)
		for _, e := range []Event{{Kind: MessageReceived, Data: mail, Now: n.now},
			{Kind: ProposalAsked, Entry: data, Now: n.now}} {
			if len(data) == 0 && e.Kind == ProposalAsked { // an empty list of proposals
				continue
			}
			was, _ := c.Log.LastIndex()
			next, out := Step(c, &e, nil)
			for _, fx := range out {
				if fx.Kind == Save {
					t.Errorf("%s: the proposal was appended after index %d, want it dropped", name, was)
				}
			}
			c = next
		}
	}
}

// The cluster switches to the next version once all members have supported it for long enough. A binary that does not
// support it then stops.
func TestVersionsAreRaised(t *testing.T) {
	n := newServiceNet(t, 3, 25)
	n.most, n.raise = []uint64{InitialVersion, InitialVersion + 1, InitialVersion + 1}, 1000*msec
	for i := range n.nodes {
		n.kill(i)
		n.start(i)
	}
	n.run(5000*msec, nil)
	n.same()
	if v := n.nodes[0].state.Version; v != InitialVersion {
		t.Fatalf("got version %d, which not all nodes support", v)
	}
	n.kill(0)
	n.most[0]++
	n.start(0)
	n.same()
	n.run(700*msec, nil)
	if v := n.nodes[1].state.Version; v != InitialVersion {
		t.Fatalf("got version %d before the delay had passed", v)
	}
	n.run(1500*msec, nil)
	n.same()
	if v := n.nodes[1].state.Version; v != InitialVersion+1 {
		t.Fatalf("got version %d, want %d", v, InitialVersion+1)
	}
	n.kill(2)
	n.most[2]--
	n.start(2)
	if !n.run(1000*msec, func() bool { return n.nodes[2].service.Stopped }) ||
		!strings.Contains(n.nodes[2].notes[0], "older than the cluster: the cluster runs version 4, the binary supports 3 to 3") {
		t.Errorf("got log %q, want the node to stop because its binary is too old", n.nodes[2].notes)
	}
}

// An upgrade during the wait for an earlier version gets the whole wait, so that it too can be rolled back.
func TestEachUpgradeCanBeRolledBack(t *testing.T) {
	n := newServiceNet(t, 3, 25)
	n.most, n.raise = slices.Repeat([]uint64{InitialVersion + 2}, 3), 10_000*msec
	for i := range n.nodes {
		n.kill(i)
		n.start(i)
	}
	n.run(2000*msec, nil)

	follower := slices.IndexFunc(n.nodes, func(at *serviceNode) bool {
		return at.service.Raft.BasicStatus().RaftState == raft.StateFollower
	})
	for _, most := range []uint64{InitialVersion + 1, InitialVersion + 2} {
		n.kill(follower)
		n.most[follower] = most
		n.start(follower)
		n.run(9000*msec, nil)
	}
	if v := n.nodes[follower].state.Version; v == InitialVersion+2 {
		t.Fatalf("got version %d before all members had supported it for the whole delay", v)
	}

	n.run(2000*msec, nil)
	if v := n.nodes[follower].state.Version; v != InitialVersion+2 {
		t.Errorf("got version %d, want %d", v, InitialVersion+2)
	}
}

func TestElectionDoesNotPostponeAnUpgrade(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	n.most, n.raise = slices.Repeat([]uint64{InitialVersion + 1}, 3), 10_000*msec
	for i := range n.nodes {
		n.kill(i)
		n.start(i)
	}
	n.run(8000*msec, nil)

	n.kill(n.mustLead())
	n.run(4000*msec, nil)
	if v := n.nodes[n.mustLead()].state.Version; v != InitialVersion+1 {
		t.Errorf("got version %d, want %d", v, InitialVersion+1)
	}
}

const bothIndexes = shard.IndexSet(1<<shard.NumIndexes - 1)

func withIndexes(state State) State {
	state.Indexes, state.IndexRevision = shard.IndexBit(shard.GroupIndex), 7
	return state
}

func TestIndexEntriesApplyOnceAndInOrder(t *testing.T) {
	email, group := shard.IndexBit(shard.EmailIndex), shard.IndexBit(shard.GroupIndex)
	var state State

	for _, step := range []struct {
		name     string
		entry    []byte
		want     shard.IndexSet
		revision uint64
	}{
		{"a create", IndexEntry(0, shard.EmailIndex, true), email, 1},
		{"the other index", IndexEntry(1, shard.GroupIndex, true), bothIndexes, 2},
		{"a drop", IndexEntry(2, shard.EmailIndex, false), group, 3},
		{"a late copy of the create", IndexEntry(0, shard.EmailIndex, true), group, 3},
		{"a drop that changes nothing", IndexEntry(3, shard.EmailIndex, false), group, 4},
		{"a create that it has overtaken", IndexEntry(3, shard.EmailIndex, true), group, 4},
		{"a revision from the future", IndexEntry(5, shard.GroupIndex, false), group, 4},
	} {
		var err error
		state, err = nextState(EntryRules, state, step.entry)
		if err != nil || state.Indexes != step.want || state.IndexRevision != step.revision {
			t.Fatalf("%s: got indexes %b at revision %d, error %v; want %b at %d", step.name, state.Indexes,
				state.IndexRevision, err, step.want, step.revision)
		}
	}

	for _, numbers := range [][]uint64{{4, 0}, {4, uint64(shard.NumIndexes), 1}, {4, 0, 2}, {4, 0, 1, 0}} {
		if _, err := nextState(EntryRules, state, EncodeEntry(EntryIndex, numbers...)); !errors.Is(err, ErrVersion) {
			t.Errorf("entry %v: got %v, want ErrVersion", numbers, err)
		}
	}
}

func TestIndexesAreEncodedWithEveryKindOfState(t *testing.T) {
	dropped := someState()
	dropped.IndexRevision = 2

	for _, state := range []State{withIndexes(someState()), withIndexes(resizedState()), dropped,
		withIndexes(withWitness(someState())), withIndexes(withWitness(resizedState())),
		withFields(someState()), withFields(withIndexes(withWitness(resizedState())))} {
		l := shard.Layout{Nodes: 3, Shards: len(state.Views)}
		numbers := stateNumbers(state)
		if got, err := readState(packNumbers(numbers), l); err != nil || fmt.Sprint(got) != fmt.Sprint(state) {
			t.Errorf("got %v, error %v; want %v", got, err, state)
		}

		for n := range numbers {
			if _, err := readState(packNumbers(numbers[:n]), l); !errors.Is(err, ErrState) {
				t.Errorf("the first %d of %d numbers: got %v, want ErrState", n, len(numbers), err)
			}
		}
	}

	unknown := withIndexes(someState())
	unknown.Indexes = bothIndexes + 1
	if _, err := readState(packNumbers(stateNumbers(unknown)), shard.Layout{Nodes: 3, Shards: 6}); !errors.Is(err, ErrVersion) {
		t.Errorf("an unknown index: got %v, want ErrVersion", err)
	}
}

func TestRecoveryKeepsTheLatestIndexes(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})}
	early := initialState(l, Bootstrap{Members: members})
	early.Indexes, early.IndexRevision = bothIndexes, 2
	late := withFields(withIndexes(early))
	late.Index = 50

	entries := RecoveredEntries(l, Recovery{Known: []State{late, early}, Members: members,
		Winners: []shard.Winner{{Node: 0}, {Node: 1}, {Node: 2}}, Epoch: 100})
	c, err := Load(Process{Member: members[0], Most: InitialVersion}, l, DefaultTiming, entries, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := EnabledIndexes(&c.State); got != EnabledIndexes(&late) || c.State.IndexRevision != late.IndexRevision {
		t.Errorf("got indexes %v at revision %d, want those of the later state", got, c.State.IndexRevision)
	}
}

func TestFirstIndexesAreEnabledOnce(t *testing.T) {
	n := newServiceNet(t, 3, 26)
	n.most = slices.Repeat([]uint64{shard.IndexesSince}, 3)
	for i, at := range n.nodes {
		n.kill(i)
		n.start(i)
		at.service.FirstIndexes = bothIndexes
	}

	check := func(when string, want shard.IndexSet, revision uint64) {
		t.Helper()
		n.run(3000*msec, nil)
		n.same()
		if got := n.nodes[1].state; got.Indexes != want || got.IndexRevision != revision {
			t.Fatalf("%s: got indexes %b at revision %d, want %b at %d", when, got.Indexes, got.IndexRevision, want, revision)
		}
	}
	check("a new cluster", bothIndexes, 2)

	n.commit(IndexEntry(2, shard.EmailIndex, false))
	check("after a drop", shard.IndexBit(shard.GroupIndex), 3)

	n.replaceStore(1)
	check("on a new store", shard.IndexBit(shard.GroupIndex), 3)
}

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
	numbers := proposalEntry(proposals)[len(entryNumbers(EntryWitness)):]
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

// One founder suffices, whether or not it leads. The later upgrade of a founder with an earlier release still waits.
func TestARestartedFounderRaisesToItsFirstVersion(t *testing.T) {
	for founder := range 2 {
		n := newServiceNet(t, 3, 25)
		n.most = []uint64{InitialVersion + 2, InitialVersion + 2, InitialVersion + 1}
		for i := range n.nodes {
			n.kill(i)
			n.start(i)
		}
		n.nodes[founder].service.FirstVersion = InitialVersion + 2

		for _, when := range []string{"before", "after"} {
			n.run(3000*msec, nil)
			if got := n.nodes[1].state.Version; got != InitialVersion+1 {
				t.Errorf("founder %d, %s the upgrade: got version %d, want %d", founder, when, got, InitialVersion+1)
			}

			n.most[2] = InitialVersion + 2
			n.kill(2)
			n.start(2)
		}
	}
}

func TestOnlyANewClusterAwaitsItsVersion(t *testing.T) {
	for name, c := range map[string]struct {
		first, peer uint64
		want        bool
	}{
		"new": {6, 6, true}, "a founder has yet to join": {6, 0, true},
		"a founder runs an earlier release": {6, 4, false}, "upgraded": {4, 6, false}, "not a founder": {0, 6, false},
	} {
		if got := AwaitsVersion(&State{Version: 4, Speaks: []uint64{6, 6, c.peer}}, c.first); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
