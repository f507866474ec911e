package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/wal"
)

// Pruning creates and removes the spare at any time. That must not affect a new segment, which has the size stated in
// its header.
func TestPruningDoesNotDisturbNextSegment(t *testing.T) {
	dir := t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	other, over, pruned := filepath.Join(dir, logDirName, "other"), make(chan struct{}), make(chan error)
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
				errs = errors.Join(errs, DropSpare(dir))
			}
		}
	}()
	for n := range 30 {
		blocks := SegmentBytes/wal.BlockSize + n%2
		if l, err = NextSegment(l, blocks); err != nil {
			t.Errorf("segment %d: %v", n+1, err)
			break
		}
		if info, bad := os.Stat(SegmentPath(dir, l.segment)); bad != nil || info.Size() != int64(blocks)*wal.BlockSize {
			t.Errorf("segment %d: want %d blocks, got file %v, error %v", n+1, blocks, info, bad)
		}
	}
	close(over)
	if errs := <-pruned; errs != nil {
		t.Error(errs)
	}
}

// NextSegment succeeds whatever is at the spare's path. A directory there is kept and reported, not deleted.
func TestInvalidSpareIsNotUsed(t *testing.T) {
	dir := t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	for _, name := range []string{spareName, newSegmentName} {
		path := filepath.Join(dir, logDirName, name)
		for _, lay := range []func() error{
			func() error { return os.MkdirAll(filepath.Join(path, "x"), 0o700) },
			func() error { return os.Symlink(SegmentPath(dir, l.segment), path) },
			func() error { return os.WriteFile(path, []byte("short"), 0o600) },
		} {
			err = errors.Join(err, lay())
			if err == nil {
				l, err = NextSegment(l, 1)
			}
			info, bad := os.Lstat(SegmentPath(dir, l.segment))
			if err = errors.Join(err, bad); err != nil || !info.Mode().IsRegular() || info.Size() != SegmentBytes {
				t.Fatal(name, info, err)
			}
		}
	}
	making, _ := NeedsSpare(dir) // as left by a process killed while filling a spare
	bad := os.WriteFile(making, []byte("short"), 0o600)
	odd, err := UnexpectedFiles(dir)
	if err = errors.Join(err, bad); err != nil || len(odd) != 2 {
		t.Fatalf("got unexpected files %v, error %v; want both directories to be kept", odd, err)
	}
	for _, path := range odd {
		if _, err = os.Stat(filepath.Join(path, "x")); err != nil {
			t.Error(err)
		}
	}
}

func TestNextSegmentNeverReplacesAFile(t *testing.T) {
	dir := t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err != nil {
		t.Fatal(err)
	}
	l, err := BeginLog(db, wal.Recovery{}, 1, nil)
	if err == nil {
		l, err = NextSegment(l, 1)
	}
	path := SegmentPath(dir, 2)
	if err = errors.Join(err, os.WriteFile(path, []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err = NextSegment(l, 1); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error that names the existing file", err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "x" {
		t.Errorf("the file was changed: %d bytes, %v", len(text), err)
	}

	// The next start continues after that file.
	found, _, err := RecoverLog(db, dir, 0, nil)
	if err == nil {
		l, err = BeginLog(db, found, 2, nil)
	}
	if err == nil {
		l, err = NextSegment(l, 1)
	}
	if err != nil || StateOf(l).Segment != 3 {
		t.Errorf("got segment %d, error %v; want 3", StateOf(l).Segment, err)
	}
}
