package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/textapi"
)

// noMajority is in the response to a change during a Raft election, which a busy machine can cause at any time. The
// change was not proposed, so it can be repeated.
const noMajority = "not in contact with a majority"

// expectResponse sends a text command, whose response must contain want.
func expectResponse(t *testing.T, node *bus.Wiring, command, want string) {
	t.Helper()

	var got string
	eventually(t, "the node knows a Raft leader", func() bool {
		got = line(t, node, command)
		return !strings.Contains(got, noMajority)
	})
	if !strings.Contains(got, want) {
		t.Fatalf("%s: got %s, want %s", command, got, want)
	}
}

// indexChanger returns a function that changes the indexes of a new cluster. Each change must get the next revision.
// A busy machine may not agree on one in time. It is then repeated, and each attempt may take effect.
func indexChanger(t *testing.T, node *bus.Wiring) func(command string, changes bool) {
	var revision uint64

	return func(command string, changes bool) {
		t.Helper()

		var got textapi.IndexResult
		var uncertain uint64
		eventually(t, "the nodes agree on "+command, func() bool {
			got = query[textapi.IndexResult](t, node, command)
			if got.Code == textapi.Uncertain {
				uncertain++
			}
			return got.Code != textapi.Uncertain && !strings.Contains(got.Error, noMajority)
		})

		if got.Error != "" || got.Revision <= revision || got.Revision > revision+1+uncertain {
			t.Fatalf("%s: got %+v after the revision %d and %d uncertain attempts", command, got, revision, uncertain)
		}
		if got.Changed != changes && (uncertain == 0 || got.Changed) {
			t.Fatalf("%s: got %+v after the revision %d, want a change: %t", command, got, revision, changes)
		}
		revision = got.Revision
	}
}

func TestIndexCommands(t *testing.T) {
	nodes := startCluster(t)
	first := nodes[0]

	for _, step := range [][2]string{
		{"INDEX", "needs an action"},
		{"INDEX BUILD email", `found \"BUILD email\"`},
		{"INDEX LIST email", "INDEX LIST takes 0 arguments"},
		{"INDEX CREATE", "INDEX CREATE takes 1 argument"},
		{"INDEX CREATE id", "found by its id"},
		{"INDEX CREATE org", "expected email, group, name, created, updated or attributes.KEY"},
		{"INDEX CREATE attributes.a..b", "expected a key, or a path"},
		{"INDEX DROP attributes.", "expected a key, or a path"},
		{"INDEX ESTIMATE attributes.a:unique", "with --unique"},
		{"INDEX ESTIMATE", "INDEX ESTIMATE takes 1 argument"},
		{"INDEX ESTIMATE created", `"indexes":{"created":0,"email":0,"group":0}}`},
		{"INDEX SAMPLE", `{"users":0,"json":0,"stored":0,"indexes":{"email":0,"group":0}}`},
	} {
		expectResponse(t, first, step[0], step[1])
	}

	change := indexChanger(t, first)
	change("INDEX DROP email", false)
	change("index create email", true)
	change("INDEX CREATE email", false)
	change("INDEX CREATE group", true)
	change("INDEX DROP email", true)

	eventually(t, "every replica has only the group index, and every directory the newest format", func() bool {
		var ready [shard.NumIndexes]int
		for _, node := range nodes {
			identity, err := store.ReadIdentity(node.DB)
			if err != nil || identity.Format != store.NewestFormat || identity.Slot != nil {
				return false
			}

			for i, index := range query[textapi.IndexList](t, node, "INDEX LIST").Indexes {
				for _, r := range index.Replicas {
					if r.Ready {
						ready[i]++
					}
				}
			}
		}
		return ready == [...]int{0, 2 * first.Layout.Shards}
	})
}

// readyIndexes returns the names that INDEX LIST has after email and group. Those that some local replica lacks end in "?".
func readyIndexes(t *testing.T, node *bus.Wiring) (names []string) {
	for _, listed := range query[textapi.IndexList](t, node, "INDEX LIST").Indexes[shard.NumIndexes:] {
		isMissing := slices.ContainsFunc(listed.Replicas, func(r textapi.IndexReplica) bool { return !r.Ready })
		if isMissing || !listed.Enabled {
			listed.Name += "?"
		}
		names = append(names, listed.Name)
	}

	return names
}

func TestFieldIndexCommands(t *testing.T) {
	node := startCluster(t)[0]
	writeAll(t, connect(t, node), idsOf(0, 20), shard.Create, "Ada")

	eventually(t, "INDEX ESTIMATE has a size", func() bool { // it does not wait until the users are in RocksDB
		return query[textapi.IndexSample](t, node, "INDEX ESTIMATE name").Indexes["name"] > 0
	})
	if names := readyIndexes(t, node); names != nil {
		t.Errorf("INDEX ESTIMATE has created %v", names)
	}

	var names []string
	change := indexChanger(t, node)
	for i := range index.MaxFields {
		names = append(names, fmt.Sprint("attributes.k", i))
		change("INDEX CREATE "+names[i], true)
	}
	expectResponse(t, node, "INDEX CREATE name", "at most 8 indexes besides email and group")
	change("INDEX CREATE attributes.k3", false)
	change("INDEX DROP name", false)
	eventually(t, "eight indexes are ready", func() bool { return slices.Equal(readyIndexes(t, node), names) })
	expectResponse(t, node, "INDEX SAMPLE", `"attributes.k7":`)

	// The new index takes the slot of the dropped one, probably before the replicas have cleared it.
	change("INDEX DROP attributes.k0", true)
	change("INDEX CREATE name", true)
	names = append(names[1:], "name")
	eventually(t, "name has replaced the dropped index", func() bool { return slices.Equal(readyIndexes(t, node), names) })
	expectResponse(t, node, "VERIFY 0", `"correct":["name","attributes.k1",`)
}

func TestAWrongFieldIndexIsRebuilt(t *testing.T) {
	node := startCluster(t)[0]
	c, ids := connect(t, node), idsOf(0, 4)
	writeAll(t, c, ids[:3], shard.Create, "Ada")

	find := func(field string) *wire.Message {
		return c.askServed(&wire.Message{Kind: wire.Search, ID: 1, Limit: 10,
			Selection: &search.Query{Index: field, Terms: []search.Term{{Field: "name", Op: search.Equal, Value: `"Ada"`, Then: 1}}}})
	}
	awaitIndex := func() {
		t.Helper()
		eventually(t, "the index finds three users", func() bool { return len(find("name").Records) == 3 })
	}
	// It changes RocksDB behind the replica's back, so the index's last write must be there already.
	plant := func(id string, remove bool) {
		built, _ := index.Alone("name")
		changes := index.Derive(&built, testLayout, []shard.Record{{ID: id, Name: "Ada"}}, nil)
		changes[0].Remove = remove
		part := store.WithIndexChanges(store.Part{}, store.FamilyID(node.DB, 0), changes)
		if err := store.WriteBatch(node.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
			t.Fatal(err)
		}
	}

	indexChanger(t, node)("INDEX CREATE name", true)
	awaitIndex()
	if got := find("created"); got.Code != wire.Backfilling {
		t.Errorf("a missing index: got %+v, want Backfilling", got)
	}

	plant(ids[3], false)
	if got := find("name"); got.Code != wire.Backfilling || !strings.Contains(got.Text, "outdated") {
		t.Errorf("a record without a user: got %+v, want Backfilling for an outdated record", got)
	}
	awaitIndex()

	for id, remove := range map[string]bool{ids[0]: true, ids[3]: false} {
		plant(id, remove)
		expectResponse(t, node, "VERIFY 0", `"wrong":["name"]`)
		awaitIndex()
	}
	expectResponse(t, node, "VERIFY 0", `"correct":["name"],"building":[],"wrong":[],"faults":3`)
}
