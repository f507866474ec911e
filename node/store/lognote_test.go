package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/wal"
	"tandem/shard/views"
)

// loggedFolder makes a store with so many batches of Raft's part, a segment each, of which the tables have some in
// files. at is told the folder after each batch.
func loggedFolder(t *testing.T, batches, flushed int, at func(folder string, batch int)) (db DB, l Log) {
	t.Helper()
	folder := t.TempDir()
	db, err := openForTest(Options{Data: folder, Shards: 1, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err == nil {
		l, err = BeginLog(db, wal.Recovery{}, 1, []int{0})
	}
	for n := 1; n <= batches && err == nil; n++ {
		if n > 1 {
			l, err = NextSegment(l, 1)
		}
		s := Store(Storing{DB: db, Log: l, Err: err, Parts: []Part{SavedPart(RaftFamilyID(db),
			[]views.SavedEntry{{Key: "h", Value: []byte{byte(n)}}}, nil)}})
		if l, err = s.Log, s.Err; n == flushed && err == nil {
			l, err = NoteFlushed(l, uint64(n)), Flush(db, true)
		}
		if err == nil {
			at(folder, n)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return db, l
}

// copyOf copies a store's folder, but for the names that are left out.
func copyOf(t *testing.T, folder string, without ...string) string {
	t.Helper()
	copied := t.TempDir()
	err := os.CopyFS(copied, os.DirFS(folder))
	for _, name := range without {
		err = errors.Join(err, os.RemoveAll(filepath.Join(copied, name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

// recoverIn opens the store in a folder, and reads its log.
func recoverIn(t *testing.T, folder string) (wal.Recovery, error) {
	t.Helper()
	db, err := Open(Options{Data: folder, Shards: 1, CacheMB: 1}, false, false, false)
	if err != nil {
		t.Fatal(err)
	}
	r, _, err := RecoverLog(db, folder, 0, nil)
	return r, err
}

// Tables and a log of two moments are told from each other, also if the log has all that it ever had; and so is a
// newest segment that is gone, whatever was flushed.
func TestTablesAndLogBelongTogether(t *testing.T) {
	folders := []string{}
	loggedFolder(t, 5, 3, func(folder string, _ int) { folders = append(folders, copyOf(t, folder)) })
	for i, folder := range folders {
		r, err := recoverIn(t, copyOf(t, folder))
		if err != nil || r.Damage != "" || r.Last != uint64(i+1) {
			t.Fatalf("after %d batches: %+v, %v", i+1, r, err)
		}
		gone := copyOf(t, folder, filepath.Join(logDirName, filepath.Base(SegmentPath("", uint64(i+1)))))
		if r, err = recoverIn(t, gone); err != nil || !strings.Contains(r.Damage, "is missing") {
			t.Errorf("the newest segment of %d is gone: %+v, %v", i+1, r, err)
		}
	}
	for _, c := range []struct{ tables, log int }{{1, 4}, {2, 5}, {4, 1}, {5, 2}} {
		mixed := copyOf(t, folders[c.tables-1], logDirName)
		if err := os.CopyFS(filepath.Join(mixed, logDirName), os.DirFS(filepath.Join(folders[c.log-1],
			logDirName))); err != nil {
			t.Fatal(err)
		}
		if r, err := recoverIn(t, mixed); err != nil || r.Damage == "" {
			t.Errorf("tables as of batch %d, and a log as of %d: %+v, %v", c.tables, c.log, r, err)
		}
	}
}

// Tables that were put back to a moment before a copy of a shard was replaced are told from those of the log, though
// the log has all that was ever written since: what it has of the newer copy they have no place for.
func TestTablesOfBeforeACopyWasReplacedAreFound(t *testing.T) {
	before := ""
	db, l := loggedFolder(t, 1, 0, func(folder string, _ int) { before = copyOf(t, folder, logDirName) })
	db, err := RenewFamily(db, 0)
	if err != nil {
		t.Fatal(err)
	}
	part := EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil}, someEntries(), true, 1)
	if s := Store(Storing{DB: db, Log: l, Parts: []Part{part}}); s.Err != nil {
		t.Fatal(s.Err)
	}
	now := copyOf(t, db.dir)
	if err = os.CopyFS(filepath.Join(before, logDirName), os.DirFS(filepath.Join(now, logDirName))); err != nil {
		t.Fatal(err)
	}
	for folder, harmed := range map[string]bool{before: true, now: false} {
		if r, err := recoverIn(t, folder); err != nil || (r.Damage != "") != harmed {
			t.Errorf("the tables are older: %v; %+v, %v", harmed, r, err)
		}
	}
}

// A segment that cannot be opened is never passed over: one that leads nowhere is missing, anything else ends the
// start, and the file is named. What has an odd name is named, too.
func TestASegmentThatCannotBeOpenedIsNamed(t *testing.T) {
	folder := ""
	loggedFolder(t, 4, 0, func(at string, _ int) { folder = at })
	second := filepath.Base(SegmentPath("", 2))
	path := func(folder, name string) string { return filepath.Join(folder, logDirName, name) }
	for _, newest := range []bool{false, true} {
		name := second
		if newest {
			name = filepath.Base(SegmentPath("", 4))
		}
		linked := copyOf(t, folder, filepath.Join(logDirName, name))
		if err := os.Symlink("nowhere", path(linked, name)); err != nil {
			t.Fatal(err)
		}
		if r, err := recoverIn(t, linked); err != nil || !strings.Contains(r.Damage, "broken symbolic link") {
			t.Errorf("%s is a link to nothing: %+v, %v", name, r, err)
		}
	}
	blocked := copyOf(t, folder, filepath.Join(logDirName, second))
	if err := os.Mkdir(path(blocked, second), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := recoverIn(t, blocked); err == nil || !strings.Contains(err.Error(), path(blocked, second)) {
		t.Errorf("a folder lies in the place of a segment, and is not named: %v", err)
	}
	renamed := copyOf(t, folder)
	if err := os.Rename(path(renamed, second), path(renamed, "2.wal")); err != nil {
		t.Fatal(err)
	}
	if r, err := recoverIn(t, renamed); err != nil || r.Last != 4 || len(r.Pieces) != 4 || r.Pieces[1].Kind != wal.Bad {
		t.Errorf("a segment has an odd name: %+v, %v", r, err)
	}
	if odd, err := OddFiles(renamed); err != nil || len(odd) != 1 || odd[0] != path(renamed, "2.wal") {
		t.Errorf("it is not named: %v, %v", odd, err)
	}
}

// Compactions are turned off and on for every column family, also for that of the store-local keys.
func TestCompactionsAreTurnedOffAndOn(t *testing.T) {
	c := Options{Data: t.TempDir(), Shards: 3, CacheMB: 1}
	db, err := openForTest(c)
	if err == nil {
		db, err = AddFamilies(db, []int{0, 2})
	}
	for off, families := range []int{0, 4} {
		err = errors.Join(err, SetCompactions(db, off == 0))
		paths, bad := filepath.Glob(filepath.Join(c.Data, "OPTIONS-*"))
		if err = errors.Join(err, bad); err != nil || len(paths) == 0 {
			t.Fatal(paths, err)
		}
		text, bad := os.ReadFile(paths[len(paths)-1])
		if n := strings.Count(string(text), "disable_auto_compactions=true"); bad != nil || n != families {
			t.Errorf("%d column families are not compacted, expected %d, %v", n, families, bad)
		}
	}
}
