package store

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

// The description and the entries are encoded from structs, so a change of their fields would change the disk format.
func TestSuffixFormat(t *testing.T) {
	suffix := shard.Suffix{Named: 2, Marker: 3, Base: 6, End: 7, History: []shard.Position{{Epoch: 3, LSN: 6}}, Bytes: 81,
		Wall: 5}
	part := SuffixPart(0, 9, &shard.Suffix{}, &replica.Effect{Suffix: &suffix, Entries: someEntries()[:1]})

	const want = "050901730b9702030607919203065105" + "0509097300000000000000073c" +
		"99c4100100000000000000000000000000000002a731334145373432a3416461" +
		"af616461406578616d706c652e6f7267fb0307cf000001a0c4506c7b"
	if got := hex.EncodeToString(part.Bytes); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// After random appends, truncations at either end and clears, the stored suffix has exactly the entries of an in-memory
// model, whether they are in memtables or files. Users that a former replica left in the same column family are
// untouched.
func TestSuffixAgreesWithModel(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := openForTest(Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1})
	must(err)
	db, err = AddFamilies(db, []int{0})
	must(err)
	defer Close(db)

	family := FamilyID(db, 0)
	leftover := EntriesPart(Copy{Layout: testLayout, Family: family, Counts: &Buckets{}}, someEntries(), true, 1)
	must(WriteBatch(db, JoinParts(nil, []Part{leftover})))

	random := rand.New(rand.NewPCG(1, 2))
	var suffix shard.Suffix
	var model []shard.Entry

	for epoch := uint64(1); epoch <= 400; epoch++ {
		before := suffix
		fx := replica.Effect{Suffix: &suffix}

		if random.IntN(12) == 0 {
			suffix, model = shard.Suffix{}, nil
		} else {
			if suffix.Named == 0 {
				base := random.Uint64N(300)
				suffix = shard.Suffix{Named: epoch, Base: base, End: base}
			}
			cut := min(random.Uint64N(4), suffix.End-suffix.Base)
			suffix.End -= cut
			model = model[:len(model)-int(cut)]
			suffix.History = slices.DeleteFunc(slices.Clone(suffix.History),
				func(h shard.Position) bool { return h.LSN > suffix.End })
			suffix.History = append(suffix.History, shard.Position{Epoch: epoch, LSN: suffix.End + 1})

			for range random.IntN(10) {
				suffix.End++
				fx.Entries = append(fx.Entries, loggedEntry(0, suffix.End, epoch))
			}
			trim := min(random.Uint64N(4), suffix.End-suffix.Base)
			suffix.Base += trim
			model = append(model, fx.Entries...)[trim:]
		}

		parts := []Part{SuffixPart(0, family, &before, &fx)}
		batch := JoinParts(nil, parts)
		if !parts[0].AtOnce { // like the node, merge only parts that do not have AtOnce set
			batch, err = MergeParts(parts)
			must(err)
		}
		must(WriteBatch(db, batch))
		if random.IntN(40) == 0 {
			must(FlushShard(db, 0))
		}

		scan := OpenScan(db, 0)
		stored, err := ReadSuffix(scan)
		must(err)
		entries, err := ReadSuffixEntries(scan, &stored, stored.Base, 1<<20, 1<<30)
		must(err)
		keys := 0
		must(WalkScan(scan, []byte{0}, []byte(EndOfKeys), func(key, _ []byte) bool {
			if len(key) > 1 && bytes.HasPrefix(key, []byte(SuffixKey)) {
				keys++
			}
			return true
		}))
		cursor, err := NewCursor(scan)
		must(err)
		users, _, err := ReadUsers(scan, cursor, 10, 1<<20)
		must(err)
		CloseScan(scan)

		if stored.Named != suffix.Named {
			t.Fatalf("step %d: got a suffix named in epoch %d, want %d", epoch, stored.Named, suffix.Named)
		}
		if !slices.Equal(entries, model) {
			t.Fatalf("step %d: got the %d entries of %+v, want the %d of %+v", epoch, len(entries), stored, len(model), suffix)
		}
		if keys != len(model) {
			t.Fatalf("step %d: got %d keys of entries, want %d", epoch, keys, len(model))
		}
		if len(users) != 1 {
			t.Fatalf("step %d: got %d users, want the former replica's 1", epoch, len(users))
		}
	}
}

func TestLoadSuffixChecksAShortSuffixWhole(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: testLayout.Shards, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer Close(db)

	fx := replica.Effect{Suffix: &shard.Suffix{Named: 1, End: 3, History: []shard.Position{{Epoch: 1, LSN: 1}}},
		Entries: []shard.Entry{loggedEntry(0, 1, 1), loggedEntry(0, 3, 1)}}
	if err = WriteBatch(db, JoinParts(nil, []Part{SuffixPart(0, FamilyID(db, 0), &shard.Suffix{}, &fx)})); err != nil {
		t.Fatal(err)
	}

	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	_, err = LoadSuffix(scan)
	if !IsCorruption(err) {
		t.Fatalf("got %v, want corruption", err)
	}
	if !strings.Contains(err.Error(), "LSN 2") {
		t.Errorf("got %v, want an error that names LSN 2", err)
	}
}
