package views

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/internal/capability"
	"tandem/shard"
)

var update = flag.Bool("update", false, "write the golden bytes instead of comparing with them")

// goldenKinds is how many kinds of entry goldenBytes covers.
const goldenKinds = 17

func goldenMembers() []uint64 {
	return []uint64{
		shard.MemberID(0, [16]byte{1, 2, 3}),
		shard.MemberID(1, [16]byte{4, 5, 6}),
		shard.MemberID(2, [16]byte{7, 8, 9}),
	}
}

// goldenBytes returns an example of each encoding, by the name of its file.
func goldenBytes() map[string][]byte {
	members := goldenMembers()
	initial := FoundingEntries(threeBySix, Bootstrap{Members: members})
	start := Start{Number: 7, Nonce: 1 << 60}
	proposals := []shard.Proposal{
		propose(3, shard.View{Epoch: 5, Leader: 1, Backup: 2, InSync: true}),
		propose(0, shard.View{Epoch: 2, Leader: 0, Backup: 1}),
	}

	raftEntry, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&raftpb.Entry{
		Index: proto.Uint64(7), Term: proto.Uint64(3), Data: EncodeEntry(EntryVersion, InitialVersion+1)})
	hard := &raftpb.HardState{Term: proto.Uint64(3)}
	setCheckpoint(hard, 9)

	encode := func(state State) []byte { return packNumbers(stateNumbers(state)) }
	resized := resizedState()

	zoned := someState()
	zoned.Topology.Zones = shard.Zones{"a", "", "b"}
	zoned.Private = shard.Private{Revision: 7, Keys: []string{"totp"}}

	healing := resizedState()
	healing.Topology.Operation.Healing = true
	healing.Version = capability.Tenures
	healing.Checkpoints = []Checkpoint{{Member: members[1], Number: 9}}
	healing.Tenures = nextTenures(&healing, healing.Views)

	guarded := withFields(healing)
	guarded.Auth = shard.Auth{Revision: 7, Required: true}
	guarded.Whereabouts = []Whereabouts{{9, "db-3", "db-3:7400"}, {10, "db-4", "[::1]:7400"}}

	return map[string][]byte{
		"entry-views":           packNumbers(proposalEntry(proposals)),
		"entry-start":           EncodeEntry(EntryStart, members[1], start.Number, start.Nonce, InitialVersion),
		"entry-version":         EncodeEntry(EntryVersion, InitialVersion+1),
		"entry-topology":        TopologyEntry(&resized.Topology),
		"entry-learner":         EncodeEntry(EntryLearner, 2, 9, 3),
		"entry-witness":         packNumbers(proposalEntry(witnessProposals())),
		"entry-index":           IndexEntry(7, "group", true),
		"entry-constraint":      CreateEntry(7, "email"),
		"entry-salvaged-start":  EncodeEntry(EntrySalvagedStart, members[1], start.Number, start.Nonce, capability.Unique),
		"entry-loss":            LossEntry(2, 9, 1),
		"entry-private":         PrivateEntry(shard.Private{Revision: 7, Keys: []string{"totp"}}, "password", true),
		"entry-zone":            packNumbers(appendText(entryNumbers(EntryZone, members[1]), "a")),
		"entry-checkpoint":      EncodeEntry(EntryCheckpoint, members[1], start.Nonce, 9),
		"entry-field-index":     IndexEntry(7, "attributes.org", true),
		"entry-auth":            AuthEntry(shard.Auth{Revision: 7}, true),
		"entry-whereabouts":     WhereaboutsEntry(guarded.Whereabouts[0]),
		"entry-migration":       EncodeEntry(EntryMigration, 12),
		"state-auth":            encode(guarded),
		"entry-raft":            raftEntry,
		"hard-checkpoint":       marshal(hard),
		"initial-snapshot":      initial[0].Value,
		"initial-hard":          initial[1].Value,
		"state-resized":         encode(resized),
		"state-witness":         encode(withWitness(someState())),
		"state-witness-resized": encode(withWitness(resized)),
		"state-indexed":         encode(withIndexes(resized)),
		"state-constrained":     encode(withConstraints(withIndexes(resized))),
		"state-zoned":           encode(zoned),
		"state-healing":         encode(healing),
		"state-fields":          encode(withFields(healing)),
		"state":                 encode(someState()),
	}
}

// TestGoldenBytes pins the encoding of each kind of entry, of the state and of the bootstrap, which other versions must
// be able to read.
func TestGoldenBytes(t *testing.T) {
	examples := goldenBytes()
	for name, data := range examples {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join("testdata", "golden", name+".hex")
			got := hex.Dump(data)
			if *update {
				if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}

			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if got != string(want) {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		})
	}

	files, err := filepath.Glob("testdata/golden/*.hex")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != len(examples) {
		t.Errorf("got %d golden files, want one for each of %d examples", len(files), len(examples))
	}
	if len(EntryRules) != goldenKinds {
		t.Errorf("got %d kinds of entry, want the %d that have an example", len(EntryRules), goldenKinds)
	}
}

func TestGoldenBootstrapIsLoaded(t *testing.T) {
	members := goldenMembers()
	mine := Process{Member: members[0], Most: InitialVersion, Rules: EntryRules}

	c, err := Load(mine, threeBySix, DefaultTiming, FoundingEntries(threeBySix, Bootstrap{Members: members}), 0)
	if err != nil {
		t.Fatal(err)
	}

	if got, want := c.State.Incarnation, shard.Incarnation(members, c.State.Views); got != want {
		t.Errorf("got incarnation %x, want %x", got, want)
	}
	if got := c.State.Version; got != InitialVersion {
		t.Errorf("got version %d, want %d", got, InitialVersion)
	}
	if got := c.State.Members; !slices.Equal(got, members) {
		t.Errorf("got members %x, want %x", got, members)
	}
}
