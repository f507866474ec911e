package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/node/store"
	"tandem/shard"
)

// shardData returns the keys of a database's shards with their values.
func shardData(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := dump(t, dir)
	maps.DeleteFunc(all, func(key, _ string) bool { return !strings.HasPrefix(key, "shard-") })

	return all
}

func TestShardsKeepEverythingButRequestIDs(t *testing.T) {
	dir := savedNode(t, "db-0")
	want := shardData(t, dir)
	edit(t, dir, change{"shard-00", windowKey, []byte{0x90}})

	must(t, run(Options{Dir: dir}))

	if got := shardData(t, dir); len(want) < 50 || !maps.Equal(got, want) {
		t.Errorf("the shards have %d keys, want the same %d as before", len(got), len(want))
	}
	if _, err := os.Stat(filepath.Join(dir, archiveName)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the archive of WAL files is still there: %v", err)
	}
}

// A process that dies during the commit leaves a prefix of its record in RocksDB's WAL.
func TestAnInterruptedCommitIsAllOrNothing(t *testing.T) {
	reference := savedNode(t, "db-0")
	old := dump(t, reference)
	must(t, run(Options{Dir: reference}))
	migrated := dump(t, reference)

	committed := savedNode(t, "db-0")
	plan, err := Prepare(Options{Dir: committed})
	must(t, err)
	edit(t, committed, plan.changes...)
	wal := walFile(t, committed)
	info, err := os.Stat(wal)
	must(t, err)

	for _, size := range []int64{0, 3, 7, info.Size() / 2, info.Size() - 1, info.Size()} {
		dir := t.TempDir()
		must(t, os.CopyFS(dir, os.DirFS(committed)))
		must(t, os.Truncate(filepath.Join(dir, filepath.Base(wal)), size))

		want := old
		if size == info.Size() {
			want = migrated
		}
		if !maps.Equal(dump(t, dir), want) {
			t.Errorf("%d of %d bytes written: the database is in neither format", size, info.Size())
		}

		must(t, run(Options{Dir: dir}))
		if !maps.Equal(dump(t, dir), migrated) {
			t.Errorf("%d of %d bytes written: a second run gives a different result", size, info.Size())
		}
	}
}

func TestAWriteAfterVerificationStopsTheMigration(t *testing.T) {
	dir := savedNode(t, "db-0")
	plan, err := Prepare(Options{Dir: dir})
	must(t, err)
	edit(t, dir, change{defaultFamily, startCounterKey, make([]byte, 8)})

	if err := Apply(plan); !errors.Is(err, store.ErrDataDir) {
		t.Errorf("got %v, want ErrDataDir", err)
	}
}

// RocksDB's default recovery mode would silently drop the acknowledged writes after the corrupt record.
func TestACorruptWALIsRejected(t *testing.T) {
	dir := savedNode(t, "db-0")
	flipBit(t, walFile(t, dir), 1000)

	wantRejected(t, Options{Dir: dir, MarkCorrupt: true}, "start this node with an empty directory")
}

func TestCountsAreVerified(t *testing.T) {
	dir := savedNode(t, "db-0")
	for key := range dump(t, dir) {
		if userKey, found := strings.CutPrefix(key, "shard-02/u"); found {
			edit(t, dir, change{"shard-02", "u" + userKey, nil})
			break
		}
	}

	wantRejected(t, Options{Dir: dir}, "but its stored count is")

	must(t, run(Options{Dir: dir, MarkCorrupt: true}))
	marks, err := store.ReadMarks(dir)
	if err != nil || len(marks) != 1 || !strings.Contains(marks[2].Reason, "stored count") {
		t.Errorf("got marks %v, error %v; want one for shard 2", marks, err)
	}
}

// In RocksDB 7.8.3, an iterator ends without an error if the first block of a level's second file is unreadable.
func TestAnUnreadableBlockInALaterFileIsFound(t *testing.T) {
	dir := savedNode(t, "db-0")
	db, err := openDatabase(dir, readWrite)
	must(t, err)

	family := db.families["shard-03"]
	keys := slices.Sorted(maps.Keys(shardData(t, dir)))
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, "shard-03/u") })
	db.rocks.CompactRangeCF(family, grocksdb.Range{})

	// Two more files on the same level, after the existing users.
	for _, id := range []string{"x", "y"} {
		key := shard.AppendKey(nil, 255, id)
		must(t, commit(db, []change{{"shard-03", string(key), []byte{0x95, 1, 1, 0xa0, 0xa0, 0}}}))
		db.rocks.CompactRangeCF(family, grocksdb.Range{Start: key, Limit: key})
	}
	must(t, commit(db, []change{{"shard-03", bucketKey + "\xff", []byte{2, 1}}}))

	live := slices.DeleteFunc(db.rocks.GetLiveFilesMetaData(), func(f grocksdb.LiveFileMetadata) bool {
		return f.ColumnFamilyName != "shard-03" || f.Level == 0
	})
	closeDatabase(db)
	if len(live) != 3 {
		t.Fatalf("got files %+v, want three on one level", live)
	}

	plan, err := Prepare(Options{Dir: dir})
	if err != nil || plan.Shards[2].Users != uint64(len(keys)+2) {
		t.Fatalf("before the corruption: got %+v, error %v; want all users verified", plan.Shards, err)
	}

	flipBit(t, filepath.Join(dir, live[1].Name), 5)
	wantRejected(t, Options{Dir: dir}, strings.TrimPrefix(live[1].Name, "/"))
}

func TestKnownCorruptionIsCarriedOver(t *testing.T) {
	dir := savedNode(t, "db-0")
	must(t, os.WriteFile(filepath.Join(dir, store.MarksName), []byte(`{"3":{"why":"bad block","drop":false}}`), 0o644))

	// The first run is interrupted after it wrote the corruption marks, and before the commit.
	plan, err := Prepare(Options{Dir: dir})
	must(t, err)
	must(t, writeMarks(dir, plan.Shards))
	must(t, run(Options{Dir: dir}))

	marks, err := store.ReadMarks(dir)
	if err != nil || !maps.Equal(marks, map[int]shard.Mark{3: {Reason: "bad block"}}) {
		t.Errorf("got marks %v, error %v; want one for shard 3", marks, err)
	}
}

// A directory that was created in format 1 still has its bucket counts and its log position under that format's keys.
func TestKeysOfFormat1AreConverted(t *testing.T) {
	dir := savedNode(t, "db-0")
	before, err := Prepare(Options{Dir: dir})
	must(t, err)
	want := before.Shards[0]

	changes := []change{{"shard-00", oldPositionKey, binary.BigEndian.AppendUint64(make([]byte, 8), want.last)}}
	for bucket, users := range want.counts {
		suffix := string([]byte{byte(bucket)})
		if bucket%2 == 0 {
			changes = append(changes, change{"shard-00", bucketKey + suffix, nil})
		} else {
			changes = append(changes, change{"shard-00", bucketKey + suffix, []byte{byte(users), 1}})
			users = 99 // outdated, and overridden by the newer key
		}
		changes = append(changes, change{"shard-00", oldBucketKey + suffix, binary.BigEndian.AppendUint64(nil, users)})
	}
	edit(t, dir, changes...)

	must(t, run(Options{Dir: dir}))

	db, err := openDatabase(dir, readOnly)
	must(t, err)
	defer closeDatabase(db)
	got, err := verifyShard(db, 0)
	if err != nil || len(got.oldKeys) > 0 || got.last != want.last || got.counts != want.counts {
		t.Errorf("got %d old keys, LSN %d, %d users; want no old keys, LSN %d, %d users; error %v", len(got.oldKeys), got.last,
			got.Users, want.last, want.Users, err)
	}
}

func TestTheFirstStartCompletesTheRing(t *testing.T) {
	dir := savedNode(t, "db-1")
	must(t, run(Options{Dir: dir}))
	db, err := store.Open(store.Options{Data: dir, Shards: 6, CacheMB: 1}, store.Mode{})
	must(t, err)

	for _, start := range []struct {
		node, ring string
		shards     int
		accepted   bool
	}{
		{"db-1", "db-1,db-0,db-2", 6, false},
		{"db-1", "db-0,db-1,db-2,db-3", 6, false},
		{"db-1", "db-0,db-1,db-2", 12, false},
		{"db-0", "db-1,db-0,db-2", 6, false},
		{"db-1", "db-0,db-1,db-2", 6, true},
		{"db-1", "db-2,db-1,db-0", 6, false},
		{"db-1", "db-0,db-1,db-2", 6, true},
	} {
		_, err := store.Claim(db, store.Identity{Format: store.Format, Cluster: "tandem", Node: start.node,
			Ring: start.ring, Shards: start.shards})
		if (err == nil) != start.accepted {
			t.Errorf("start %+v: got error %v", start, err)
		}
	}
}

func TestNamesThatAreNoLongerValidMustBeReplaced(t *testing.T) {
	dir := savedNode(t, "db-0")
	identity := strings.NewReplacer(`"db-0"`, `"db 0"`, `"tandem"`, `"prod/eu"`).Replace(dump(t, dir)["default/facts"])
	edit(t, dir, change{defaultFamily, identityKey, []byte(identity)})

	wantRejected(t, Options{Dir: dir}, "--name")
	wantRejected(t, Options{Dir: dir, Node: "db-0"}, "--cluster")

	plan, err := Prepare(Options{Dir: dir, Node: "a", Cluster: "prod"})
	if got := plan.Identity; err != nil || got.Node != "a" || got.Cluster != "prod" || got.Ring != "a,?,?" {
		t.Errorf("got identity %+v, error %v; want node a of cluster prod", got, err)
	}
}

func TestOtherFormatsAreRejectedUnchanged(t *testing.T) {
	for identity, text := range map[string]string{
		`{"format":1}`: "older program",
		`{"format":4}`: "older program",
		fmt.Sprintf(`{"format":%d,"shards":[]}`, store.NewestFormat+1): "newer program",
		"\x93binary": "unknown format",
	} {
		dir := savedNode(t, "db-0")
		edit(t, dir, change{defaultFamily, identityKey, []byte(identity)})
		wantRejected(t, Options{Dir: dir}, text)

		// Every other command opens the directory through one of these two functions.
		before := files(t, dir)
		_, openErr := store.Open(store.Options{Data: dir, Shards: 6, CacheMB: 1}, store.Mode{Lenient: true})
		_, copyErr := store.LinkedCopy(dir)
		for _, err := range []error{openErr, copyErr} {
			if !errors.Is(err, store.ErrDataDir) || !strings.Contains(err.Error(), text) {
				t.Errorf("identity %q: got %v, want ErrDataDir with %q", identity, err, text)
			}
		}
		if !maps.Equal(before, files(t, dir)) {
			t.Errorf("identity %q: the directory was changed", identity)
		}
	}

	wantRejected(t, Options{Dir: t.TempDir()}, "there is no store")
}

func TestAnotherProgramsDatabaseIsRejectedUnchanged(t *testing.T) {
	dir := t.TempDir()
	options := grocksdb.NewDefaultOptions()
	options.SetCreateIfMissing(true)
	db, err := grocksdb.OpenDb(options, dir)
	must(t, err)
	must(t, db.Put(grocksdb.NewDefaultWriteOptions(), []byte("key"), []byte("value")))
	db.Close()

	wantRejected(t, Options{Dir: dir}, "unknown format")
	if _, err := store.CheckFormat(dir); !errors.Is(err, store.ErrDataDir) {
		t.Errorf("CheckFormat: got %v, want ErrDataDir", err)
	}
}

func TestAMigrationDeletesNoStrayFile(t *testing.T) {
	dir := savedNode(t, "db-0")
	must(t, os.MkdirAll(filepath.Join(dir, archiveName), 0o700))
	const doubtful = "20260102.log"
	strays := []string{"LOGBOOK.txt", "2026.log", "archive/app.log", "archive/20260102.log"}
	for _, name := range append(strays, doubtful) {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("somebody's notes"), 0o600))
	}

	if err := run(Options{Dir: dir}); err == nil || !strings.Contains(err.Error(), doubtful) {
		t.Errorf("got %v, want a refusal that names %s", err, doubtful)
	}
	must(t, os.Remove(filepath.Join(dir, doubtful)))
	must(t, run(Options{Dir: dir}))
	for _, name := range strays {
		_, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
	}
}
