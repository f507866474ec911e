package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrFull is the class of a disk that has no room for another write.
var ErrFull = errors.New("the disk refuses writes")

// diskErrors are what the system says of a disk that does not do what it is asked, which says nothing about the data:
// it may do it the next time. A file system that has met errors may let itself be read only. The table never changes.
var diskErrors = [...]error{unix.EIO, unix.ENOSPC, unix.EDQUOT, unix.EROFS}

// IsDiskError tells whether an error says that the disk did not do what it was asked (diskErrors). RocksDB hands on
// their texts only (strerror(3)), which begin with a capital letter.
func IsDiskError(err error) bool {
	return errors.Is(err, ErrFull) || err != nil && slices.ContainsFunc(diskErrors[:], func(trouble error) bool {
		return errors.Is(err, trouble) || strings.Contains(strings.ToLower(err.Error()), trouble.Error())
	})
}

// space is how many bytes of a file system are to be free: most, but never more than its share-th part.
type space struct {
	most, share uint64
	what        string // what for
}

// What is wanted. The table never changes.
var (
	// RocksDB must not meet a full disk, because a WAL that failed once may not be written again, and its files
	// need room to be compacted.
	Reserve = space{32 << 20, 8, "are kept in reserve"}
	// For a store to be opened a log, a manifest and a file of options are written. An assertion of RocksDB ends the
	// process where the disk does not take them. It is less than the reserve.
	Opening = space{4 << 20, 16, "are wanted for a start"}
)

// fileSystemBytes returns the free and the total bytes of a file system. Blocks are counted in units of Frsize
// (statvfs(3)); Bsize is only the preferred size of a transfer, and 256 times larger on virtiofs.
func fileSystemBytes(fs *unix.Statfs_t) (free, size uint64) {
	return fs.Bavail * uint64(fs.Frsize), fs.Blocks * uint64(fs.Frsize)
}

// CheckSpace returns an error of class ErrFull unless the file system of a folder has that much free.
func CheckSpace(dir string, w space) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrFull, dir, err)
	}

	free, size := fileSystemBytes(&fs)
	least := min(w.most, size/w.share)
	if free < least {
		return fmt.Errorf("%w: no space left: %d KiB are free in %s and %d %s", ErrFull, free>>10, dir, least>>10, w.what)
	}
	return nil
}

// InUse returns an error of class ErrFolder if another process has the database in a folder open: RocksDB holds a
// record lock on the file LOCK (fcntl(2)). Who has the database open must not ask: closing the file gives up a
// process's own lock.
func InUse(folder string) error {
	file, err := os.OpenFile(filepath.Join(folder, "LOCK"), os.O_RDWR, 0)
	if err != nil {
		return nil // a folder without the file is in nobody's use
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err = unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err == nil && lock.Type != unix.F_UNLCK {
		return fmt.Errorf("%w: %s is in use by process %d: stop that node first", ErrFolder, folder, lock.Pid)
	}
	return nil
}

// TryDisk writes, syncs and removes a small file in a folder. Error: of the file system.
func TryDisk(dir string) error {
	path := filepath.Join(dir, "probe")
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 64<<10))
	return errors.Join(err, file.Sync(), file.Close(), os.Remove(path))
}
