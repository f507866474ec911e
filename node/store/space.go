package store

// #define _GNU_SOURCE
// #include <limits.h>
// #include <stdio.h>
// #include <sys/vfs.h>
//
// /* Like the WAL's I/O (see package wal), this goes through the C library, so that a preloaded library can simulate
//  * a small disk. out points to a unix.Statfs_t. */
// static int stat_fs(_GoString_ dir, void *out) {
//   char path[PATH_MAX];
//   snprintf(path, sizeof path, "%.*s", (int)_GoStringLen(dir), _GoStringPtr(dir));
//   return statfs64(path, out);
// }
import "C"

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/space"
)

// ErrFull reports a disk that has no room for another write, or whose free space cannot be read. Its text names no
// cause, because it also begins the message with which a node rejects writes after any failure of the WAL loop.
var ErrFull = errors.New("cannot write to the disk")

// diskErrors are the errors that a failing or full disk returns. They do not mean that the data is corrupt, and a retry
// may succeed. EROFS is included because a file system may remount itself read-only after errors.
var diskErrors = [...]error{unix.EIO, unix.ENOSPC, unix.EDQUOT, unix.EROFS}

// IsDiskError reports whether err is an I/O error or means a full or read-only disk, as opposed to corrupt data.
func IsDiskError(err error) bool {
	if err == nil {
		return false
	}

	// RocksDB passes on only the text of strerror(3), which is capitalized, unlike Go's.
	return errors.Is(err, ErrFull) || slices.ContainsFunc(diskErrors[:], func(diskErr error) bool {
		return errors.Is(err, diskErr) || strings.Contains(strings.ToLower(err.Error()), diskErr.Error())
	})
}

// freeSpace is a requirement for free disk space: maxBytes, or 1/divisor of the file system if that is less.
type freeSpace struct {
	maxBytes, divisor uint64
	purpose           string // why the space is needed, as the last words of CheckSpace's error
}

// Requirements for CheckSpace.
var (
	// Reserve is the space that must be free before a write. The disk must never fill up, because the WAL cannot be
	// appended to after a failed write, and compactions need room.
	Reserve = freeSpace{maxBytes: shard.WriteReserve, divisor: 8, purpose: "must stay free as a reserve"}

	// Witnessing is the space that must be free for a witness to take new writes. It stops short of Reserve, so that the
	// node stays in Raft, and can learn that its suffixes may go.
	Witnessing = freeSpace{maxBytes: shard.WitnessReserve, divisor: shard.WitnessReserveDivisor,
		purpose: "must stay free on a witness"}

	// Opening is the space that must be free before Open. It is less than Reserve. RocksDB writes a log, a manifest and
	// an options file when it opens, and aborts the process with a failed assertion if it cannot.
	Opening = freeSpace{maxBytes: 4 << 20, divisor: 16, purpose: "are needed to start"}
)

// fileSystemBytes returns the free and the total bytes of a file system. Blocks are counted in units of Frsize
// (statvfs(3)). Bsize must not be used: it is only the preferred transfer size, and is 256 times larger on virtiofs.
func fileSystemBytes(fs *unix.Statfs_t) (free, size uint64) {
	return fs.Bavail * uint64(fs.Frsize), fs.Blocks * uint64(fs.Frsize)
}

// statDisk returns the free and the total bytes of the file system of dir, or ErrFull if they are unavailable.
func statDisk(dir string) (free, size uint64, err error) {
	var fs unix.Statfs_t
	if status, err := C.stat_fs(dir, unsafe.Pointer(&fs)); status != 0 {
		return 0, 0, fmt.Errorf("%w: %s: %w", ErrFull, dir, err)
	}
	free, size = fileSystemBytes(&fs)

	return free, size, nil
}

// DiskSpace returns the free and the total bytes of the data directory's file system, or zeros if they are unavailable.
func DiskSpace(db DB) (free, size uint64) {
	free, size, _ = statDisk(db.dir)
	return free, size
}

// CheckSpace returns ErrFull unless the file system of dir has the required free space.
func CheckSpace(dir string, required freeSpace) error {
	free, size, err := statDisk(dir)
	if err != nil {
		return err
	}

	need := min(required.maxBytes, size/required.divisor)
	if free < need {
		return fmt.Errorf("%w: no space left: %d KiB are free in %s, but %d KiB %s", ErrFull, free>>10, dir, need>>10,
			required.purpose)
	}

	return nil
}

// CheckCompactionSpace returns ErrFull unless the disk has room for need bytes of new files, plus a margin. The margin
// is the smaller of need and the maximum size of Reserve. It keeps a large compaction from using up the reserved space,
// which would make writes wait.
func CheckCompactionSpace(db DB, need uint64) error {
	free, _, err := statDisk(db.dir)
	if err != nil {
		return err
	}

	need += min(need, Reserve.maxBytes)
	if free < need {
		return fmt.Errorf("%w: a compaction needs %d KiB, but only %d KiB are free", ErrFull, need>>10, free>>10)
	}

	return nil
}

// YieldWAL deletes optional WAL (space.YieldLog) from a store that is not open, if its disk is short of room. It
// returns the bytes of the deleted segments. Opening a store needs free space, so a node could otherwise never start on
// a disk that its own WAL has filled. Dropped copies stay, because no leader can be asked about them yet.
func YieldWAL(dir string) (int64, error) {
	room := space.Room(DiskSpace(DB{dir: dir}))
	if room >= 0 {
		return 0, nil
	}
	if _, err := CheckFormat(dir); err != nil {
		return 0, err
	}

	return wal.YieldSegments(dir, -room)
}

// probeName is the file that ProbeDisk writes.
const probeName = "tandem-probe.tmp"

// ProbeDisk tests whether dir is writable, by writing, syncing and removing a small file.
func ProbeDisk(dir string) error {
	path := filepath.Join(dir, probeName)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(make([]byte, 64<<10))

	return errors.Join(err, f.Sync(), f.Close(), os.Remove(path))
}
