package wal

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/wal/format"
	"tandem/shard/space"
)

// Pruning creates and removes the spare at any time. That must not affect a new segment, which has the size stated in
// its header.
func TestPruningDoesNotDisturbNextSegment(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	dir := db.Dir
	l, err := Begin(db, format.Recovery{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	other, over, pruned := filepath.Join(dir, DirName, "other"), make(chan struct{}), make(chan error)
	go func() {
		var errs error
		for n := 0; ; n++ {
			select {
			case <-over:
				pruned <- errs
				return
			default:
			}
			errs = errors.Join(errs, os.WriteFile(other, make([]byte, space.MinSegmentBytes), 0o600), PruneSegment(other, true))
			if n%2 == 0 {
				errs = errors.Join(errs, DropSpare(dir))
			}
		}
	}()
	for n := range 30 {
		blocks := space.MinSegmentBytes/format.BlockSize + n%2
		if l, err = NextSegment(l, blocks); err != nil {
			t.Errorf("segment %d: %v", n+1, err)
			break
		}
		if info, bad := os.Stat(SegmentPath(dir, l.segment)); bad != nil || info.Size() != int64(blocks)*format.BlockSize {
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
	db := newDatabase(t)
	dir := db.Dir
	l, err := Begin(db, format.Recovery{}, 1, nil)
	for _, name := range []string{spareName, newSegmentName} {
		path := filepath.Join(dir, DirName, name)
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
			if err = errors.Join(err, bad); err != nil || !info.Mode().IsRegular() || info.Size() != space.MinSegmentBytes {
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
	db := newDatabase(t)
	dir := db.Dir
	l, err := Begin(db, format.Recovery{}, 1, nil)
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
	found, err := recoverLog(db)
	if err == nil {
		l, err = Begin(db, found, 2, nil)
	}
	if err == nil {
		l, err = NextSegment(l, 1)
	}
	if err != nil || StateOf(l).Segment != 3 {
		t.Errorf("got segment %d, error %v; want 3", StateOf(l).Segment, err)
	}
}

// The WAL has five segments of one batch each, and an empty sixth. RocksDB has flushed the first three batches.
func TestYieldSegmentsKeepsWhatAStartNeeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes   int64
		old     uint64 // the segments up to this one have only expired request ids
		garbled uint64 // a segment that is unreadable
		first   uint64 // the first segment that must remain
	}{
		"unflushed batches":   {math.MaxInt64, 6, 0, 4},
		"current request ids": {math.MaxInt64, 2, 0, 3},
		"no more than needed": {1, 6, 0, 2},
		"an unreadable one":   {math.MaxInt64, 6, 3, 3},
		"an unreadable last":  {math.MaxInt64, 6, 6, 1},
	} {
		db := newDatabase(t)
		dir := db.Dir
		l, err := Begin(db, format.Recovery{}, 1, nil)

		for batch := uint64(1); batch <= 5 && err == nil; batch++ {
			l = appendBatch(t, l, 100)
			if err = SaveFlush(l, min(batch, 3)); err == nil {
				l, err = NextSegment(AdoptSavedFlush(l, min(batch, 3)), 1)
			}
		}
		for n := uint64(1); n <= c.old; n++ {
			err = errors.Join(err, os.Chtimes(SegmentPath(dir, n), time.Time{}, time.Now().Add(-time.Hour)))
		}
		for n := c.old + 1; n <= 6; n++ { // in the future, so that a slow test cannot make them expire
			err = errors.Join(err, os.Chtimes(SegmentPath(dir, n), time.Time{}, time.Now().Add(time.Hour)))
		}
		if c.garbled > 0 {
			err = errors.Join(err, os.Truncate(SegmentPath(dir, c.garbled), 1))
		}

		_, yieldErr := YieldSegments(dir, c.bytes)
		if info, err := os.Stat(SegmentPath(dir, 6)); c.garbled == 0 && (err != nil || time.Until(info.ModTime()) > 0) {
			t.Errorf("%s: a segment is still dated in the future, so it would not age: %v", name, err)
		}
		left, _, listErr := ListSegments(dir)
		found, recoverErr := recoverLog(db)

		if err = errors.Join(err, yieldErr, listErr, recoverErr); err != nil {
			t.Fatal(err)
		}
		if want := []uint64{1, 2, 3, 4, 5, 6}[c.first-1:]; !slices.Equal(left, want) {
			t.Errorf("%s: got segments %v, want %v", name, left, want)
		}
		if c.garbled == 0 && found.Damage != "" {
			t.Errorf("%s: recovery reports: %s", name, found.Damage)
		}
	}
}

func TestBuffersDirectWrites(t *testing.T) {
	ext4 := unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC}
	for name, c := range map[string]struct {
		system unix.Statfs_t
		stat   unix.Statx_t
		want   bool
	}{
		"ext4":                   {ext4, unix.Statx_t{Mask: unix.STATX_DIOALIGN, Dio_offset_align: 512}, false},
		"ext4 before Linux 6.1":  {ext4, unix.Statx_t{}, false},
		"ext4 with data=journal": {ext4, unix.Statx_t{Mask: unix.STATX_DIOALIGN}, true},
		"btrfs":                  {unix.Statfs_t{Type: unix.BTRFS_SUPER_MAGIC}, unix.Statx_t{}, true},
	} {
		if got := buffersDirectWrites(&c.system, &c.stat); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
