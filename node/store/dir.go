package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

var (
	// ErrDataDir reports a data directory that this process must not use, for example because it belongs to another
	// node or cluster. Such a directory is rejected, never wiped.
	ErrDataDir = errors.New("cannot use the data directory")

	// ErrOtherSettings is the ErrDataDir for a directory of another node, ring, cluster or number of shards.
	ErrOtherSettings = fmt.Errorf("%w with these settings", ErrDataDir)

	// ErrUnreadable reports a data directory from which nothing can be recovered.
	ErrUnreadable = errors.New("the data directory is unreadable")

	// ErrStaleStore reports a store that was rolled back to an earlier state, so it may be missing writes and votes
	// that were acknowledged under its id. The error's text must not change: it is saved in the file UnusableName and
	// matched at the next start.
	ErrStaleStore = errors.New("the store is an old copy of itself")
)

// UnusableName is the file that records why a store must not be used again. The next start moves the store, including
// this file, into a subdirectory (see SetAside).
const UnusableName = "void.txt"

// storeFile matches the names of a store's own files. No new store is created in a directory that has such a file.
// Among *.log files it matches only numbered ones, which are RocksDB's, so that an ordinary log file does not make a
// directory look like a store.
var storeFile = regexp.MustCompile(`^(CURRENT|MANIFEST-|IDENTITY|OPTIONS-)|\.sst$|^(\d+\.log|` + logDirName + `)$`)

// ContainsStore reports whether a directory with these entries contains a store, or the remains of one.
func ContainsStore(names []string) bool {
	return slices.ContainsFunc(names, storeFile.MatchString)
}

// ListDir returns the names of a directory's entries.
func ListDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	names := []string{}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}

	return names, err
}

// RepairCurrent rewrites RocksDB's CURRENT file, which names the manifest in use, if the file is missing or wrong. It
// does so only if dir has exactly one manifest. names are the entries of dir. The result reports whether CURRENT was
// rewritten.
func RepairCurrent(dir string, names []string) bool {
	path := filepath.Join(dir, "CURRENT")
	current, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false
	}

	notManifest := func(name string) bool { return !strings.HasPrefix(name, "MANIFEST-") }
	manifests := slices.DeleteFunc(slices.Clone(names), notManifest)
	if len(manifests) != 1 {
		return false
	}

	want := manifests[0] + "\n"
	if string(current) == want {
		return false
	}
	if err := WriteFileAtomic(path, []byte(want)); err != nil {
		return false
	}

	return SyncDir(dir) == nil
}

// MarkUnusable durably records why the store in dir must not be used again.
func MarkUnusable(dir string, reason error) error {
	err := WriteFileAtomic(filepath.Join(dir, UnusableName), []byte(reason.Error()))
	if err := errors.Join(err, SyncDir(dir)); err != nil {
		return fmt.Errorf("marking the store as unusable: %w", err)
	}

	return nil
}

// InUse returns ErrDataDir if another process has the database in dir open. It tests the record lock that RocksDB takes
// on the file LOCK.
//
// A process that has the database open itself must not call InUse: closing any descriptor of LOCK releases the
// process's lock (see fcntl(2)).
func InUse(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, "LOCK"), os.O_RDWR, 0)
	if err != nil {
		return nil // without the file there is no lock
	}
	defer f.Close()

	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock)
	if err == nil && lock.Type != unix.F_UNLCK {
		return fmt.Errorf("%w: %s is in use by process %d: stop that node first", ErrDataDir, dir, lock.Pid)
	}

	return nil
}
