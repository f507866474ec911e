package store

import (
	"fmt"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

// stageUsers creates a staged copy of shard 0, and commits a snapshot of n users to it.
func stageUsers(t *testing.T, db DB, l Log, n int) Log {
	t.Helper()
	_, err := ChangeFamily(db, 0, StageCopy)
	mustDo(t, err)

	var users []shard.Record
	for i := range n {
		users = append(users, shard.Record{ID: fmt.Sprint("new", i), Epoch: 9, LSN: 1})
	}
	c := Copy{testLayout, 0, stagedID(db, 0), &Buckets{}, nil}
	chunk := RecordsPart(c, users)
	end := SnapshotEndPart(0, c.Family, &replica.Effect{LSN: 1, History: []shard.Position{{Epoch: 9, LSN: 1}}}, *c.Counts, 1)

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
	db, l := storeWithSegments(t, 1, 0, func(string, int) {})
	l, err := Commit(db, l, EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil}, someEntries(), true, 1))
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
