package store

import (
	"fmt"
	"reflect"
	"testing"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/search"
	"tandem/shard/space"
)

// lastSlot has the highest prefix of all index records.
const lastSlot = index.Slots - 1

var complete = index.Built{
	Progress: index.Progress{index.Complete, index.Complete, index.Complete, lastSlot: index.Complete},
	Fields:   index.Fields{shard.NumIndexes: "name", lastSlot: "attributes.tags"},
}

func openIndexed(t *testing.T) DB {
	t.Helper()
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 1, CacheMB: 8})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Close(db) })

	return db
}

func writeParts(t *testing.T, db DB, parts ...Part) {
	t.Helper()
	if err := WriteBatch(db, JoinParts(nil, parts)); err != nil {
		t.Fatal(err)
	}
}

// indexedUsers returns n users in three groups, and the part that stores them with complete indexes.
func indexedUsers(db DB, first, n int) ([]shard.Record, Part) {
	var users []shard.Record
	for i := first; i < first+n; i++ {
		users = append(users, shard.Record{ID: fmt.Sprint("u", i), Email: fmt.Sprint(i, "@example.org"), Group: int64(i%3 - 1),
			Attributes: `{"tags":["a","b"]}`})
	}

	family := FamilyID(db, 0)
	part := RecordsPart(Copy{Layout: testLayout, Family: family, Counts: &Buckets{}}, users)
	part = WithIndexChanges(part, family, index.Derive(&complete, testLayout, users, nil))

	return users, WithProgress(part, family, &complete)
}

func checkIndexes(t *testing.T, db DB, users []shard.Record) index.Set {
	t.Helper()
	scan := OpenScan(db, 0)
	defer CloseScan(scan)

	check, err := NewIndexCheck(scan)
	Expect(&check, index.Derive(&check.Built, testLayout, users, nil))
	for err == nil && !check.Done {
		_, err = ReadIndexes(scan, &check, 7)
	}
	if err != nil || check.Built != complete {
		t.Fatalf("got the progress %v and the error %v", check.Progress, err)
	}

	return WrongIndexes(&check)
}

func countGroup(t *testing.T, db DB, group int64) uint64 {
	t.Helper()
	scan := OpenScan(WithoutReadahead(db), 0)
	defer CloseScan(scan)

	n, err := GroupCount(scan, group)
	if err != nil {
		t.Fatal(err)
	}

	return n
}

func TestGroupCountsAddUpAcrossFilesAndEndWithAWipe(t *testing.T) {
	db := openIndexed(t)
	family := FamilyID(db, 0)
	users, first := indexedUsers(db, 0, 30)
	_, second := indexedUsers(db, 30, 30)
	removal := WithIndexChanges(Part{}, family, []index.Change{{Index: shard.GroupIndex, Remove: true, ID: "gone",
		Value: search.IndexValue{Number: -1}}})

	writeParts(t, db, first)
	if err := FlushShard(db, 0); err != nil {
		t.Fatal(err)
	}
	merged, err := MergeParts([]Part{removal, second, removal})
	if err == nil {
		err = WriteBatch(db, merged)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := [3]uint64{countGroup(t, db, -1), countGroup(t, db, 0), countGroup(t, db, 2)}; got != [3]uint64{18, 20, 0} {
		t.Errorf("got the counts %v, want [18 20 0]", got)
	}

	cleared := WithoutIndexes(Part{}, family, index.Load(complete).Ready)
	for name, deletion := range map[string]Part{"wipe": WipePart(0, family), "clear": cleared} {
		writeParts(t, db, deletion, first)
		for _, when := range []string{"before", "after"} {
			if got, wrong := countGroup(t, db, -1), checkIndexes(t, db, users); got != 10 || wrong != 0 {
				t.Errorf("%s, %s a compaction: got the count %d and the wrong indexes %b, want 10 and none", name, when, got, wrong)
			}
			Compact(db, 0, space.AllBuckets())
		}
	}
}

func TestACheckFindsEachKindOfWrongRecord(t *testing.T) {
	t.Parallel()
	_, bucket := shard.ShardOf(testLayout, "u0")
	email := search.IndexValue{Number: int64(shard.EmailHash("0@example.org"))}
	listed := func(json string) search.IndexValue {
		return search.IndexValues(nil, "", search.FieldValue{JSON: json}, false)[0]
	}

	for name, c := range map[string]index.Change{
		"a missing email":     {Index: shard.EmailIndex, Remove: true, Value: email},
		"an old email":        {Index: shard.EmailIndex, Value: search.IndexValue{Number: 5}},
		"a missing member":    {Index: shard.GroupIndex, Remove: true, Value: search.IndexValue{Number: -1}},
		"an old group":        {Index: shard.GroupIndex, Value: search.IndexValue{Number: 1}},
		"a count added twice": {Index: shard.GroupIndex, Value: search.IndexValue{Number: -1}},
		"a missing element":   {Index: lastSlot, Remove: true, Value: listed(`["b"]`)},
		"an old name":         {Index: shard.NumIndexes, Value: listed(`"old"`)},
	} {
		c.Bucket, c.ID = bucket, "u0"
		db := openIndexed(t)
		users, part := indexedUsers(db, 0, 30)
		writeParts(t, db, WithIndexChanges(part, FamilyID(db, 0), []index.Change{c}))

		if got := checkIndexes(t, db, users); got != index.Bit(c.Index) {
			t.Errorf("%s: got the wrong indexes %b, want %b", name, got, index.Bit(c.Index))
		}
	}
}

// Email lookups are fast only if RocksDB really puts the email prefixes into its Bloom filters, and consults them.
func TestAProbeForAnAbsentEmailReadsNoBlock(t *testing.T) {
	t.Parallel()
	db := openIndexed(t)
	for file := range 3 {
		_, part := indexedUsers(db, 1000*file, 1000)
		writeParts(t, db, part)
		if file < 2 { // the rest stays in the memtable
			if err := FlushShard(db, 0); err != nil {
				t.Fatal(err)
			}
		}
	}

	countFound := func(first int) (found int) {
		for i := first; i < first+3000; i++ {
			if MayHaveEmail(db, 0, shard.EmailHash(fmt.Sprint(i, "@example.org"))) {
				found++
			}
		}
		return found
	}

	// The block cache is empty, so MayHaveEmail returns true whenever the Bloom filters do not rule the email out.
	if found := countFound(3000); found > 150 {
		t.Errorf("%d of 3000 absent emails needed a block, want about 1%% per file", found)
	}
	if found := countFound(0); found != 3000 {
		t.Errorf("empty cache: found %d of 3000 emails", found)
	}

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	if err := WalkScan(scan, []byte(FirstKey), []byte(EndOfKeys), func(_, _ []byte) bool { return true }); err != nil {
		t.Fatal(err)
	}
	if present, absent := countFound(0), countFound(3000); present != 3000 || absent > 0 {
		t.Errorf("all blocks cached: found %d of 3000 emails, and %d absent ones", present, absent)
	}
}

func TestTheWALKeepsOldValuesAndIndexRecords(t *testing.T) {
	db := openIndexed(t)
	entries := someEntries()
	entries[1].Before = shard.Before{Known: true, EmailHash: shard.EmailHash(entries[0].Email), Group: -5}
	entries[3].Before = shard.Before{Known: true, Group: 1 << 60}
	entries[1].Replaced = `{"name":["Ada"],"attributes.tags":[]}`
	entries[3].Replaced = `{"name":["Ada L."],"attributes.tags":[null]}`

	family := FamilyID(db, 0)
	_, changes := index.Maintain(index.Load(complete), testLayout, entries, nil)
	part := EntriesPart(Copy{Layout: testLayout, Family: family, Counts: &Buckets{}}, entries, true, 1)
	batch := JoinParts(nil, []Part{WithProgress(WithIndexChanges(part, family, changes), family, &complete)})

	logged, err := ReadBatch(batch, nil)
	if err != nil || len(logged) != 1 || !reflect.DeepEqual(logged[0].Entries, entries) {
		t.Errorf("got %+v and the error %v, want %+v", logged, err, entries)
	}

	replayed, err := filterBatch(batch, func(uint32) bool { return true })
	if err == nil {
		err = WriteBatch(db, replayed)
	}
	if wrong := checkIndexes(t, db, []shard.Record{shard.RecordOf(&entries[2])}); err != nil || wrong != 0 {
		t.Errorf("after a replay: got the wrong indexes %b and the error %v", wrong, err)
	}
}

func TestASuffixKeepsOldValues(t *testing.T) {
	db := openIndexed(t)
	entries := someEntries()
	entries[1].Before = shard.Before{Known: true, EmailHash: 1 << 31, Group: -5}
	entries[2].Before, entries[2].Replaced = entries[1].Before, `{"name":[]}`
	entries[3].Replaced = `{"name":["Ada L."]}`
	suffix := shard.Suffix{Named: 3, Base: 6, End: 10, History: []shard.Position{{Epoch: 3, LSN: 1}}}
	writeParts(t, db, SuffixPart(0, FamilyID(db, 0), &shard.Suffix{}, &replica.Effect{Suffix: &suffix, Entries: entries}))

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	if got, err := ReadSuffixEntries(scan, &suffix, 6, 10, 1<<20); err != nil || !reflect.DeepEqual(got, entries) {
		t.Errorf("got %+v and the error %v, want %+v", got, err, entries)
	}
}
