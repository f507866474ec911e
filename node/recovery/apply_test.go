package recovery

import (
	"errors"
	"slices"
	"testing"
	"time"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newStore creates and opens the store of a node, and returns its identity and member id.
func newStore(t *testing.T, dir string, node int, ring string) (store.DB, store.Identity, uint64) {
	db, err := nodetest.OpenStore(store.Options{Data: dir, Shards: founders.Shards, CacheMB: 1})
	must(t, err)
	identity, err := store.Claim(db, store.Identity{Format: store.Format, Node: nameOf(node), Ring: ring,
		Shards: founders.Shards})
	must(t, err)
	member, err := store.MemberID(node, identity)
	must(t, err)

	return db, identity, member
}

// fillStore gives a store a Raft state, and the given number of writes in each shard, and closes it.
func fillStore(t *testing.T, db store.DB, dir string, saved []views.SavedEntry, writes map[int]int) {
	db, err := store.AddFamilies(db, nil)
	recovery, _, recoverErr := store.RecoverLog(db, dir, 0, nil)
	log, beginErr := store.BeginLog(db, recovery, 1, nil)
	must(t, err, recoverErr, beginErr)

	parts := []store.Part{store.RaftPart(store.RaftFamilyID(db), saved, nil)}
	for s, n := range writes {
		db, err = store.AddFamilies(db, []int{s})
		must(t, err)

		c := store.Copy{Layout: founders, Shard: s, Family: store.FamilyID(db, s), Counts: &store.Buckets{}}
		for i := range n {
			parts = append(parts, store.EntriesPart(c, []shard.Entry{nodetest.Entry(s, uint64(i+1), 1)}, i == 0, 1))
		}
	}

	_, err = store.Commit(db, log, parts...)
	must(t, err)
	store.Close(db)
}

// In this cluster, db-4 is replacing db-1. The directory of db-0 was copied before the replacement began, and that of
// db-4 after shard 0 had moved.
func TestRecoverDirectoriesWithAndWithoutASlot(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir()}
	old, _, oldMember := newStore(t, dirs[0], 0, "db-0,db-1,db-2,db-3")
	added, identity, addedMember := newStore(t, dirs[1], 4, "")
	_, err := store.AssignSlot(added, identity, 4)
	must(t, err)

	members := []uint64{oldMember, memberOf(1), memberOf(2), memberOf(3)}
	initial := views.FoundingEntries(founders, views.Bootstrap{Members: members})
	known := loadState(t, initial, oldMember)
	known.Version = wire.Most

	moved := views.Recovery{Known: []views.State{known}, Members: append(members, addedMember), Epoch: 100,
		Topology: shard.Plan(foundingTopology(),
			shard.Intent{Kind: shard.ReplaceNode, Leaving: "db-1", Name: "db-4", Address: "db-4:7000"})}
	moved.Topology.Revision = 1
	for s, pair := range foundingTopology().Targets {
		moved.Pairs = append(moved.Pairs, pair)
		moved.Winners = append(moved.Winners, shard.Winner{Node: pair[0]})
		if s == 0 {
			moved.Pairs[s][1] = 4
		}
	}

	fillStore(t, old, dirs[0], initial, map[int]int{0: 2, 4: 3})
	fillStore(t, added, dirs[1], views.RecoveredEntries(founders, moved), map[int]int{0: 5, 1: 0})

	inspect := func() (all []Found) {
		for _, dir := range dirs {
			found, err := Inspect(dir)
			must(t, err)
			all = append(all, found...)
		}
		return all
	}

	p, err := MakePlan(inspect(), testNow)
	must(t, err, Apply(p, time.UnixMilli(testNow)))
	if _, held := p.Stores[4].Replicas[1]; held || !slices.Contains(Incomplete(p), 1) {
		t.Errorf("the empty column family of shard 1 counts as a copy: %+v", p.Winners[1])
	}

	for i, f := range inspect() {
		slot, assigned := store.SlotOf(f.Identity)
		state := f.State
		if !assigned || slot != 4*i || state.Topology.Operation.Kind != shard.ReplaceNode || state.Topology.Revision != p.Epoch {
			t.Errorf("%s: got identity %+v and topology %+v", f.Identity.Node, f.Identity, state.Topology)
		}

		want := []shard.View{{Epoch: p.Epoch, Leader: 4, Backup: 0}, {Epoch: p.Epoch, Leader: 0, Backup: 1}}
		if got := []shard.View{state.Views[0], state.Views[4]}; !slices.Equal(got, want) {
			t.Errorf("%s: got views %v for shards 0 and 4, want %v", f.Identity.Node, got, want)
		}
	}
}

// The directory of db-0 was copied in the oldest format and before the first index, and that of db-1 after it.
func TestRecoveryKeepsTheIndexesAndTheirFormat(t *testing.T) {
	t.Parallel()
	recoversIndexes(t, index.Fields{})
	recoversIndexes(t, index.Fields{shard.NumIndexes + 3: "attributes.org"})
	recoversIndexes(t, index.Fields{shard.NumIndexes: "attributes.address.city"})
}

func recoversIndexes(t *testing.T, fields index.Fields) {
	dirs := []string{t.TempDir(), t.TempDir()}
	before, identity, first := newStore(t, dirs[0], 0, "db-0,db-1,db-2,db-3")
	after, _, second := newStore(t, dirs[1], 1, "db-0,db-1,db-2,db-3")
	identity.Format = store.OldestFormat
	must(t, store.WriteIdentity(before, identity))

	members := []uint64{first, second, memberOf(2), memberOf(3)}
	initial := views.FoundingEntries(founders, views.Bootstrap{Members: members})
	known := loadState(t, initial, first)
	known.Version, known.Indexes, known.IndexRevision = wire.Most, shard.IndexBit(shard.GroupIndex), 2
	known.IndexedFields = fields

	indexed := views.Recovery{Known: []views.State{known}, Members: members, Epoch: 100}
	for _, v := range known.Views {
		indexed.Winners = append(indexed.Winners, shard.Winner{Node: v.Leader})
	}
	fillStore(t, before, dirs[0], initial, map[int]int{0: 2})
	fillStore(t, after, dirs[1], views.RecoveredEntries(founders, indexed), map[int]int{0: 5})

	inspect := func() []Found {
		old, oldErr := Inspect(dirs[0])
		recent, recentErr := Inspect(dirs[1])
		must(t, oldErr, recentErr)
		return append(old, recent...)
	}
	p, err := MakePlan(inspect(), testNow)
	must(t, err, Apply(p, time.UnixMilli(testNow)))

	for _, f := range inspect() {
		if got := views.EnabledIndexes(&f.State); got != views.EnabledIndexes(&known) {
			t.Errorf("%s: got the indexes %+v", f.Identity.Node, got)
		}
		if f.Identity.Format != store.Format || f.Identity.Slot != nil || isResized(f) {
			t.Errorf("%s: got the identity %+v", f.Identity.Node, f.Identity)
		}
	}
}
