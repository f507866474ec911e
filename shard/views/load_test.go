package views

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard"
)

func TestLoadRejectsCorruptState(t *testing.T) {
	type disk = map[string][]byte

	// The disk has a snapshot at index 1, and a committed log from index 2.
	n := newServiceNet(t, 3, 10)
	n.mustLead()
	for range 5 {
		n.propose(0, 0, flip)
		n.run(100*msec, nil)
	}
	intact := n.nodes[0].disk
	if _, err := Load(n.process(0), n.l, DefaultTiming, savedEntries(intact), 0); err != nil {
		t.Fatalf("loading the intact state: %v", err)
	}

	for name, corrupt := range map[string]func(disk){
		"gap":              func(d disk) { delete(d, entryKey(4)) },
		"no beginning":     func(d disk) { delete(d, entryKey(2)) },
		"no snapshot":      func(d disk) { delete(d, keySnapshot) },
		"garbled snapshot": func(d disk) { d[keySnapshot] = []byte("garbage") },
		"garbled entry":    func(d disk) { d[entryKey(3)] = []byte("garbage") },
		"moved entry":      func(d disk) { d[entryKey(3)] = d[entryKey(2)] },
		"another key":      func(d disk) { d["x"] = nil },
		"committed tail lost": func(d disk) {
			for i := uint64(3); i <= n.nodes[0].service.lastIndex; i++ {
				delete(d, entryKey(i))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := maps.Clone(intact)
			corrupt(d)

			if _, err := Load(n.process(0), n.l, DefaultTiming, savedEntries(d), 0); err == nil {
				t.Error("the state was loaded, want an error")
			}
		})
	}
}

func TestLoadRejectsAnotherLayout(t *testing.T) {
	members := threeMembers()
	saved := FoundingEntries(threeBySix, Bootstrap{Members: members})
	mine := Process{Member: members[0], Most: InitialVersion, Rules: EntryRules}

	if _, err := Load(mine, shard.Layout{Nodes: 3, Shards: 30}, DefaultTiming, saved, 0); !errors.Is(err, ErrState) {
		t.Errorf("got %v, want ErrState", err)
	}
}

// Replacing node 1's store changes the views: node 0 then leads shard 0 alone, and node 2 shard 1. LedAlone must apply
// that change, because later proposals in the log are based on its epochs.
func TestLedAloneFollowsMembershipChanges(t *testing.T) {
	members := threeMembers()
	joiner := memberID(1, 9)
	step := func(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
		return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: proto.Uint64(id)}
	}
	change := func(steps ...*raftpb.ConfChangeSingle) *raftpb.Entry {
		return &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: marshal(&raftpb.ConfChangeV2{Changes: steps})}
	}
	admit := change(step(raftpb.ConfChangeAddLearnerNode, joiner))
	replace := change(step(raftpb.ConfChangeAddNode, joiner), step(raftpb.ConfChangeRemoveNode, members[1]))
	readmit := &raftpb.Entry{Data: packNumbers(proposalEntry([]shard.Proposal{
		propose(0, shard.View{Epoch: 3, Leader: 0, Backup: 1, InSync: true})}))}
	leaveJoint := change()

	for _, c := range []struct {
		name      string
		log       []*raftpb.Entry
		committed uint64 // how many of those entries
		node      int
		want      []bool // by shard
	}{
		{name: "the backup was replaced", log: []*raftpb.Entry{admit, replace, leaveJoint}, committed: 3,
			node: 0, want: []bool{true, false, false}},
		{name: "the leader was replaced", log: []*raftpb.Entry{admit, replace, leaveJoint}, committed: 3,
			node: 2, want: []bool{false, true, false}},
		{name: "the replacement is not committed", log: []*raftpb.Entry{admit, replace}, committed: 1,
			node: 0, want: []bool{false, false, false}},
		{name: "the replacement is invalid", log: []*raftpb.Entry{replace}, committed: 1,
			node: 0, want: []bool{false, false, false}},
		{name: "the new backup may be in sync", log: []*raftpb.Entry{admit, replace, leaveJoint, readmit}, committed: 3,
			node: 0, want: []bool{false, false, false}},
	} {
		t.Run(c.name, func(t *testing.T) {
			saved := FoundingEntries(threeByThree, Bootstrap{Members: members})
			_, hard, _, _ := decodeSaved(saved)
			first := hard.GetCommit() + 1
			hard.Commit = proto.Uint64(hard.GetCommit() + c.committed)
			saved[1].Value = marshal(hard) // it follows the snapshot

			for i, entry := range c.log {
				entry.Index = proto.Uint64(first + uint64(i))
				entry.Term = hard.Term
				saved = append(saved, SavedEntry{Key: entryKey(entry.GetIndex()), Value: marshal(entry)})
			}

			got, err := LedAlone(saved, threeByThree, c.node, EntryRules)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
