package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard/views"
)

// storeWithSegments creates a store with one Raft batch per segment, and flushes after batch number flushed. It calls
// at with the data directory after each batch.
func storeWithSegments(t *testing.T, batches, flushed int, at func(dir string, batch int)) (db DB, l wal.Log) {
	t.Helper()
	dir := t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, []int{0})
	}
	if err == nil {
		l, err = BeginLog(db, format.Recovery{}, 1, []int{0})
	}
	for n := 1; n <= batches && err == nil; n++ {
		if n > 1 {
			l, err = wal.NextSegment(l, 1)
		}
		if err == nil {
			saved := []views.SavedEntry{{Key: "h", Value: []byte{byte(n)}}}
			l, err = Commit(db, l, RaftPart(RaftFamilyID(db), saved, nil))
		}
		if n == flushed && err == nil {
			l, err = wal.AdoptSavedFlush(l, uint64(n)), errors.Join(Flush(db, true), wal.SaveFlush(l, uint64(n)))
		}
		if err == nil {
			at(dir, n)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return db, l
}

// copyOf copies a data directory, leaving out the given paths.
func copyOf(t *testing.T, dir string, without ...string) string {
	t.Helper()
	copied := t.TempDir()
	err := os.CopyFS(copied, os.DirFS(dir))
	for _, name := range without {
		err = errors.Join(err, os.RemoveAll(filepath.Join(copied, name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

// recoverIn opens the store in a directory and recovers its WAL.
func recoverIn(t *testing.T, dir string) (format.Recovery, error) {
	t.Helper()
	db, err := Open(Options{Data: dir, Shards: 1, CacheMB: 1}, Mode{})
	if err != nil {
		t.Fatal(err)
	}
	r, _, err := RecoverLog(db, dir, 0, nil)
	return r, err
}

// Recovery detects a database and a WAL from different times, even if nothing was pruned. It also detects the loss of
// the newest segment, whatever was flushed.
func TestMismatchOfDatabaseAndWALIsDetected(t *testing.T) {
	t.Parallel()
	dirs := []string{}
	storeWithSegments(t, 5, 3, func(dir string, _ int) { dirs = append(dirs, copyOf(t, dir)) })
	for i, dir := range dirs {
		r, err := recoverIn(t, copyOf(t, dir))
		if err != nil || r.Damage != "" || r.Last != uint64(i+1) {
			t.Fatalf("after %d batches: got %+v, error %v; want all of them intact", i+1, r, err)
		}
		gone := copyOf(t, dir, filepath.Join(wal.DirName, filepath.Base(wal.SegmentPath("", uint64(i+1)))))
		if r, err = recoverIn(t, gone); err != nil || !strings.Contains(r.Damage, "is missing") {
			t.Errorf("without the newest of %d segments: got %+v, error %v; want a missing segment", i+1, r, err)
		}
	}
	for _, c := range []struct{ tables, log int }{{1, 4}, {2, 5}, {4, 1}, {5, 2}} {
		mixed := copyOf(t, dirs[c.tables-1], wal.DirName)
		if err := os.CopyFS(filepath.Join(mixed, wal.DirName), os.DirFS(filepath.Join(dirs[c.log-1],
			wal.DirName))); err != nil {
			t.Fatal(err)
		}
		if r, err := recoverIn(t, mixed); err != nil || r.Damage == "" {
			t.Errorf("database as of batch %d, WAL as of batch %d: got %+v, error %v; want corruption", c.tables, c.log, r, err)
		}
	}
}

// A database rolled back to before a replica was replaced does not match the WAL, even if the WAL has every write
// since: the new replica's column family does not exist in it.
func TestDatabaseFromBeforeARenewedReplicaIsDetected(t *testing.T) {
	t.Parallel()
	before := ""
	db, l := storeWithSegments(t, 1, 0, func(dir string, _ int) { before = copyOf(t, dir, wal.DirName) })
	_, err := ChangeFamily(db, 0, RenewCopy)
	if err != nil {
		t.Fatal(err)
	}
	part := EntriesPart(Copy{testLayout, 0, FamilyID(db, 0), &Buckets{}, nil, nil}, someEntries(), true, 1)
	if _, err := Commit(db, l, part); err != nil {
		t.Fatal(err)
	}
	now := copyOf(t, db.dir)
	if err = os.CopyFS(filepath.Join(before, wal.DirName), os.DirFS(filepath.Join(now, wal.DirName))); err != nil {
		t.Fatal(err)
	}
	for dir, corrupt := range map[string]bool{before: true, now: false} {
		if r, err := recoverIn(t, dir); err != nil || (r.Damage != "") != corrupt {
			t.Errorf("want corruption: %v; got %+v, error %v", corrupt, r, err)
		}
	}
}

// A segment that cannot be opened is never skipped. A broken link counts as corruption, and any other failure is an
// error that names the file. A file with an unexpected name is reported too.
func TestSegmentThatCannotBeOpenedIsReported(t *testing.T) {
	t.Parallel()
	dir := ""
	storeWithSegments(t, 4, 0, func(at string, _ int) { dir = at })
	second := filepath.Base(wal.SegmentPath("", 2))
	path := func(dir, name string) string { return filepath.Join(dir, wal.DirName, name) }
	for _, newest := range []bool{false, true} {
		name := second
		if newest {
			name = filepath.Base(wal.SegmentPath("", 4))
		}
		linked := copyOf(t, dir, filepath.Join(wal.DirName, name))
		if err := os.Symlink("nowhere", path(linked, name)); err != nil {
			t.Fatal(err)
		}
		if r, err := recoverIn(t, linked); err != nil || !strings.Contains(r.Damage, "broken symbolic link") {
			t.Errorf("%s is a broken link: got %+v, error %v; want that reported", name, r, err)
		}
	}
	blocked := copyOf(t, dir, filepath.Join(wal.DirName, second))
	if err := os.Mkdir(path(blocked, second), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := recoverIn(t, blocked); err == nil || !strings.Contains(err.Error(), path(blocked, second)) {
		t.Errorf("got %v, want an error that names the directory in place of a segment", err)
	}
	renamed := copyOf(t, dir)
	if err := os.Rename(path(renamed, second), path(renamed, "2.wal")); err != nil {
		t.Fatal(err)
	}
	if r, err := recoverIn(t, renamed); err != nil || r.Last != 4 || len(r.Pieces) != 4 || r.Pieces[1].Kind != format.Bad {
		t.Errorf("renamed segment: got %+v, error %v; want a Bad piece in its place", r, err)
	}
	if odd, err := wal.UnexpectedFiles(renamed); err != nil || len(odd) != 1 || odd[0] != path(renamed, "2.wal") {
		t.Errorf("the renamed segment is not reported: %v, %v", odd, err)
	}
}

// SetCompactions applies to every column family, including the default one.
func TestCompactionsAreTurnedOffAndOn(t *testing.T) {
	t.Parallel()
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
			t.Errorf("got %d column families without compactions, want %d; error %v", n, families, bad)
		}
	}
}
