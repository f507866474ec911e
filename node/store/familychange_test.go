package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/space"
	"tandem/shard/walcheck"
)

// unlinkedTables counts the table files of a store that are deleted, but still open and therefore on disk.
func unlinkedTables(t *testing.T, db DB) (count int) {
	t.Helper()
	links, err := filepath.Glob("/proc/self/fd/*")
	mustDo(t, err)

	for _, link := range links {
		path, _ := os.Readlink(link)
		if strings.HasPrefix(path, db.dir) && strings.HasSuffix(path, tableSuffix+" (deleted)") {
			count++
		}
	}
	return count
}

func TestDropFreesTheFilesAfterTheLastScan(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	early := db // a copy from before the drop, like those that a node makes at start-up
	scan := OpenScan(db, 0)
	before := ShardBytes(db, 0)
	if files := TablesOf(db, 0).Bytes; before < files || before > files+1<<20 {
		t.Errorf("got a size of %d bytes, want a little more than the files' %d", before, files)
	}

	released, err := ChangeFamily(db, 0, RenewCopy)
	mustDo(t, err)

	// With RocksDB 9, a scan crashes if the handle has been destroyed.
	runtime.GC()
	select {
	case <-released:
		t.Fatal("the column family was released while a scan was open")
	case <-time.After(50 * time.Millisecond):
	}

	if stray, err := StrayTables(db); err != nil || len(stray) > 0 {
		t.Errorf("got stray files %v, error %v; want none", stray, err)
	}
	if users, size := countUsers(t, early), ShardBytes(early, 0); users > 0 || size > before/10 {
		t.Errorf("a new scan got %d users in %d bytes, want an empty shard", users, size)
	}

	users := 0
	mustDo(t, WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(_, _ []byte) bool {
		users++
		return true
	}))
	if users != garbageUsers || unlinkedTables(t, db) == 0 {
		t.Errorf("the open scan got %d users from %d files, want all users", users, unlinkedTables(t, db))
	}

	CloseScan(scan)
	AwaitRelease(released, 0)
	if open := unlinkedTables(t, db); open > 0 {
		t.Errorf("%d deleted files are still open", open)
	}
	Close(early)
}

func TestReadersSurviveDrops(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	stop := make(chan struct{})
	result := make(chan error)
	go func() {
		var err error
		for err == nil {
			select {
			case <-stop:
				result <- nil
				return
			default:
			}

			scan := OpenScan(db, 0)
			_, getErr := GetUser(db, 0, garbageKey(1))
			_, _, sampleErr := SampleShard(db, 0)
			_, scanErr := GetFrom(scan, garbageKey(1))
			CachedUser(db, 0, garbageKey(1))
			Compact(db, 0, space.AllBuckets())
			CloseScan(scan)
			err = errors.Join(getErr, sampleErr, scanErr)
		}
		result <- err
	}()

	for range 10 {
		released, err := ChangeFamily(db, 0, RenewCopy)
		mustDo(t, err, db.rocks.PutCF(db.write, firstHandle(db), garbageKey(1), nil), FlushShard(db, 0))
		AwaitRelease(released, 0)
	}
	close(stop)
	mustDo(t, <-result)
}

func TestShardWithoutAFamilyReadsAsEmpty(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 3, CacheMB: 8})
	mustDo(t, err)
	db, err = AddFamilies(db, []int{2})
	mustDo(t, err)

	value, getErr := GetUser(db, 0, garbageKey(1))
	cached, known := CachedUser(db, 0, garbageKey(1))
	scanned, scanErr := GetFrom(OpenScan(Raw(db), 0), garbageKey(1))
	stamp, stampErr := SnapshotTime(db, 0)
	erased, eraseErr := EraseWindow(db, 0, 1)
	garbage, garbageErr := GarbageOf(db, 0, 0)
	sample, _, sampleErr := SampleShard(db, 0)
	Compact(db, 0, space.AllBuckets())
	mustDo(t, getErr, scanErr, stampErr, eraseErr, garbageErr, sampleErr, FlushShard(db, 0))

	if value != nil || cached != "" || !known || scanned != nil || stamp != 0 || erased || garbage.Bytes > 0 ||
		sample.Users > 0 || countUsers(t, db) > 0 || ShardBytes(db, 0) > 0 || !slices.Equal(Shards(db), []int{2}) {
		t.Error("a shard without a column family is not empty")
	}

	released, err := ChangeFamily(db, 0, RenewCopy)
	mustDo(t, err)
	<-released
	if got := Shards(db); !slices.Equal(got, []int{0, 2}) || FamilyID(db, 0) <= FamilyID(db, 2) {
		t.Errorf("got shards %v with ids %v, want a new column family for shard 0", got, FamilyIDs(db))
	}
}

// The WAL refers to the newest column family. A crash after it was dropped, and before its successor was created, must
// not make the database look older than the WAL.
func TestCrashInTheMiddleOfADropIsNotCorruption(t *testing.T) {
	t.Parallel()
	db, l := storeWithSegments(t, 1, 0, func(string, int) {})
	_, err := ChangeFamily(db, 0, RenewCopy)
	mustDo(t, err)
	_, err = Commit(db, l, EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil, nil}, someEntries(), true, 1))
	mustDo(t, err)

	_, err = ChangeFamily(db, 0, RenewCopy)
	mustDo(t, err, db.rocks.DropColumnFamily(firstHandle(db))) // as if the successor had never been created

	dir := copyOf(t, db.dir)
	crashed, err := openForTest(Options{Data: dir, Shards: testLayout.Shards, CacheMB: 8})
	mustDo(t, err)
	recovery, _, err := RecoverLog(crashed, dir, 0, nil)
	mustDo(t, err, Replay(crashed, recovery))
	if recovery.Damage != "" || HasShard(crashed, 0) {
		t.Errorf("got damage %q and shards %v, want neither", recovery.Damage, Shards(crashed))
	}

	_, err = ChangeFamily(crashed, 0, RenewCopy)
	if err != nil || FamilyID(crashed, 0) <= FamilyID(db, 0) {
		t.Errorf("got id %d, error %v; want an id that was never used", FamilyID(crashed, 0), err)
	}
}

// Each batch head has the number of parts written so far for each shard, so that recovery can tell which shards a lost
// batch affected. Those numbers must include a shard that was added after start-up.
func TestBatchesCountAnAddedShard(t *testing.T) {
	db, l := storeWithSegments(t, 1, 0, func(string, int) {})
	l, _ = EncodeBatch(db, l, []Part{{Shard: 7, Wiped: true}}, nil)
	_, batch := EncodeBatch(db, l, []Part{ProbePart(nil)}, nil)

	head := LogPieces([]format.Piece{{Kind: format.Whole, Batch: batch}})[0].Head
	if !slices.Contains(head.Counts, walcheck.PartCount{Shard: 7, Total: 1}) {
		t.Errorf("got counts %v, want one for shard 7", head.Counts)
	}
}

func TestRetargetEqualsSerializingAgain(t *testing.T) {
	var changes []index.Change
	for _, i := range []shard.Index{shard.EmailIndex, shard.GroupIndex} {
		changes = append(changes, index.Change{Index: i}, index.Change{Index: i, Remove: true})
	}

	parts := func(family uint32) []Part {
		return []Part{
			EntriesPart(Copy{testLayout, 0, family, &Buckets{}, nil, nil}, someEntries(), true, 1),
			WipePart(0, family),
			RecordsPart(Copy{testLayout, 0, family, &Buckets{}, nil, nil}, []shard.Record{{ID: "a"}, {ID: "b"}}),
			WindowPart(0, family, someEntries()[0].LSN, EncodeWindow(someEntries(), 1)),
			SnapshotEndPart(0, family, &replica.Effect{LSN: 3}, Buckets{}, EncodeWindow(nil, 1)),
			WithIndexChanges(Part{}, family, changes),
			WithProgress(Part{}, family, &index.Built{Progress: index.Progress{1, 2}}),
			WithoutIndexes(Part{}, family, index.Bit(shard.EmailIndex)|index.Bit(shard.GroupIndex)),
			{Wiped: true},
		}
	}

	for _, ids := range [][2]uint32{{0, 5}, {5, 5}, {127, 128}, {300, 2}} {
		want := parts(ids[1])
		for i, part := range parts(ids[0]) {
			if got := Retarget(part, ids[1]); !bytes.Equal(got.Bytes, want[i].Bytes) {
				t.Errorf("part %d from family %d to %d: got %x, want %x", i, ids[0], ids[1], got.Bytes, want[i].Bytes)
			}
		}
	}
}

// stageUsers creates a staged copy of shard 0, and commits a snapshot of n users to it.
func stageUsers(t *testing.T, db DB, l wal.Log, n int) wal.Log {
	t.Helper()
	_, err := ChangeFamily(db, 0, StageCopy)
	mustDo(t, err)

	var users []shard.Record
	for i := range n {
		users = append(users, shard.Record{ID: fmt.Sprint("new", i), Epoch: 9, LSN: 1})
	}
	c := Copy{testLayout, 0, stagedID(db, 0), &Buckets{}, nil, nil}
	chunk := RecordsPart(c, users)
	end := SnapshotEndPart(0, c.Family, &replica.Effect{LSN: 1, History: []shard.Position{{Epoch: 9, LSN: 1}}}, *c.Counts, EncodeWindow(nil, 1))

	for _, part := range []Part{chunk, end} {
		part.Staged = true
		l, err = Commit(db, l, part)
		mustDo(t, err)
	}
	return l
}

// afterCrash opens a copy of a running store as a starting node does.
func afterCrash(t *testing.T, db DB) DB {
	t.Helper()
	dir := copyOf(t, db.dir)
	crashed, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 8})
	mustDo(t, err)

	for range 2 { // the second time, as after another crash, the WAL refers to a staged copy that is gone
		recovery, _, err := RecoverLog(crashed, dir, 0, nil)
		mustDo(t, err, Replay(crashed, recovery))
		_, err = ChangeFamily(crashed, 0, UnstageCopy)
		mustDo(t, err)
		if recovery.Damage != "" {
			t.Fatalf("got the damage %q, want none", recovery.Damage)
		}
	}
	return crashed
}

// The copies alternate between two names, so the test swaps twice.
func TestACrashLeavesTheOldCopyOrTheNewOne(t *testing.T) {
	t.Parallel()
	db, l := storeWithSegments(t, 1, 0, func(string, int) {})
	l, err := Commit(db, l, EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil, nil}, someEntries(), true, 1))
	mustDo(t, err)

	old := 1
	for _, users := range []int{5, 3} {
		l = stageUsers(t, db, l, users)
		mustDo(t, FlushStaged(db, 0))
		if running, crashed := countUsers(t, db), countUsers(t, afterCrash(t, db)); running != old || crashed != old {
			t.Fatalf("before the swap: got %d users, and %d after a crash; want %d", running, crashed, old)
		}

		released, err := ChangeFamily(db, 0, SwapCopy)
		mustDo(t, err)
		AwaitRelease(released, 0)
		if running, crashed := countUsers(t, db), countUsers(t, afterCrash(t, db)); running != users || crashed != users {
			t.Fatalf("after the swap: got %d users, and %d after a crash; want %d", running, crashed, users)
		}

		if exists, err := HasReplica(db.dir, 0); !exists || len(TablesOf(db, 0).Names) != 1 {
			t.Errorf("got HasReplica = %v (error %v) and the files %v, want the new copy's", exists, err, TablesOf(db, 0).Names)
		}
		old = users
	}
}

// The old copy may be the last one, so corruption in a staged copy must not get it dropped.
func TestACorruptStagedFileIsNoSuspect(t *testing.T) {
	db, l := storeWithSegments(t, 1, 0, func(string, int) {})
	stageUsers(t, db, l, 1)
	mustDo(t, FlushStaged(db, 0))

	file := tablesAt(db, familyName(0)+alternateSuffix, 0)[0]
	if marks := Suspects(db, 1, fmt.Errorf("Corruption: block checksum mismatch in %s", file.Name)); len(marks) > 0 {
		t.Errorf("got the marks %v, want none", marks)
	}
}

func TestTheFileOfAFlushThatADropOvertakesIsRemoved(t *testing.T) {
	t.Parallel()
	db, _ := layeredShard(t)
	defer Close(db)
	countStray := func() int {
		stray, err := StrayTables(db)
		mustDo(t, err)
		return len(stray)
	}
	isFlushing := func() bool {
		running, _ := db.rocks.GetIntProperty("rocksdb.num-running-flushes")
		return running > 0
	}

	// The flush is slowed down, but on a busy machine it can still win the race.
	SetPauses(db, int64(5*time.Millisecond), 0)
	for attempt := 0; countStray() == 0; attempt++ {
		if attempt == 20 {
			t.Fatal("RocksDB leaves no file behind")
		}

		f, err := createFamily(db, "dropped")
		mustDo(t, err)
		for n := range garbageUsers {
			mustDo(t, db.rocks.PutCF(db.write, f.handle, garbageKey(n), noise(n, 300)))
		}
		mustDo(t, flushFamily(db, f, false))
		for began := time.Now(); countStray() == 0 && time.Since(began) < time.Second; {
			time.Sleep(time.Millisecond)
		}

		mustDo(t, dropFamily(db, f))
		for isFlushing() {
			time.Sleep(time.Millisecond)
		}
		f.handle.Destroy()
	}

	mustDo(t, RemoveOrphanedTables(db))
	if n := countStray(); n > 0 {
		t.Errorf("%d files remain", n)
	}
}
