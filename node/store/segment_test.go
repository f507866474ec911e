package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/wal"
)

// Pruning leaves and removes spare segments at any moment: a segment that is being begun is none of its business, and
// has the size that its header says.
func TestPruningLeavesASegmentThatIsBegunAlone(t *testing.T) {
	folder := t.TempDir()
	db, err := openForTest(Options{Data: folder, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	other, over, pruned := filepath.Join(folder, logDirName, "other"), make(chan struct{}), make(chan error)
	go func() {
		var errs error
		for n := 0; ; n++ {
			select {
			case <-over:
				pruned <- errs
				return
			default:
			}
			errs = errors.Join(errs, os.WriteFile(other, make([]byte, SegmentBytes), 0o600), PruneSegment(other, true))
			if n%2 == 0 {
				errs = errors.Join(errs, DropSpare(folder))
			}
		}
	}()
	for n := range 30 {
		blocks := SegmentBytes/wal.BlockSize + n%2
		if l, err = NextSegment(l, blocks); err != nil {
			t.Errorf("segment %d: %v", n+1, err)
			break
		}
		if info, bad := os.Stat(SegmentPath(folder, l.segment)); bad != nil || info.Size() != int64(blocks)*wal.BlockSize {
			t.Errorf("segment %d of %d blocks: %v, %v", n+1, blocks, info, bad)
		}
	}
	close(over)
	if errs := <-pruned; errs != nil {
		t.Error(errs)
	}
}

// Whatever lies where a spare segment would, a segment is begun. A folder there is nobody's to delete: it is kept, and
// named.
func TestWhatIsNoSpareSegmentIsNotUsed(t *testing.T) {
	folder := t.TempDir()
	db, err := openForTest(Options{Data: folder, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	for _, name := range []string{spareName, newSegmentName} {
		path := filepath.Join(folder, logDirName, name)
		for _, lay := range []func() error{
			func() error { return os.MkdirAll(filepath.Join(path, "x"), 0o700) },
			func() error { return os.Symlink(SegmentPath(folder, l.segment), path) },
			func() error { return os.WriteFile(path, []byte("short"), 0o600) },
		} {
			err = errors.Join(err, lay())
			if err == nil {
				l, err = NextSegment(l, 1)
			}
			info, bad := os.Lstat(SegmentPath(folder, l.segment))
			if err = errors.Join(err, bad); err != nil || !info.Mode().IsRegular() || info.Size() != SegmentBytes {
				t.Fatal(name, info, err)
			}
		}
	}
	making, _ := LacksSpare(folder) // and a process was killed that made one
	bad := os.WriteFile(making, []byte("short"), 0o600)
	odd, err := OddFiles(folder)
	if err = errors.Join(err, bad); err != nil || len(odd) != 2 {
		t.Fatalf("two folders lay there, and these are kept: %v, %v", odd, err)
	}
	for _, path := range odd {
		if _, err = os.Stat(filepath.Join(path, "x")); err != nil {
			t.Error(err)
		}
	}
}

// A segment is never put in the place of a file, whoever has made that.
func TestASegmentIsNotPutInThePlaceOfAFile(t *testing.T) {
	folder := t.TempDir()
	db, err := openForTest(Options{Data: folder, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	if err == nil {
		l, err = NextSegment(l, 1)
	}
	path := SegmentPath(folder, 2)
	if err = errors.Join(err, os.WriteFile(path, []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err = NextSegment(l, 1); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a segment was begun over a file, or it is not named: %v", err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "x" {
		t.Errorf("the file is not what it was: %d bytes, %v", len(text), err)
	}
	// a start begins behind it
	found, _, err := RecoverLog(db, folder, 0, nil)
	if err == nil {
		l, err = BeginLog(db, found, 2, nil)
	}
	if err == nil {
		l, err = NextSegment(l, 1)
	}
	if err != nil || StateOf(l).Segment != 3 {
		t.Errorf("segment %d, %v", StateOf(l).Segment, err)
	}
}
