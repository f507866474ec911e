package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"tandem/node/internal/durable"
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
	// that were acknowledged under its id.
	ErrStaleStore = errors.New("the store is an old copy of itself")

	// ErrRemovedStore reports a store that has left the cluster, and whose node is being added again. ErrEmptiedStore
	// adds that it has given up all its replicas.
	ErrRemovedStore = errors.New("the store has left the cluster")
	ErrEmptiedStore = fmt.Errorf("%w and holds no replica", ErrRemovedStore)
)

// ListDir returns the names of a directory's entries. It leaves out those for which IsForeignLog holds, so that a name
// is enough to tell a store's files from others.
func ListDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	names := []string{}
	for _, entry := range entries {
		if !IsForeignLog(dir, entry.Name()) {
			names = append(names, entry.Name())
		}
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

	notManifest := func(name string) bool { return !manifestFile.MatchString(name) }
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

	return durable.SyncDir(dir) == nil
}

// InUse returns ErrDataDir if another process has the database in dir open. It tests the record lock that RocksDB takes
// on the file LOCK.
//
// A process that has the database open itself must not call InUse: closing any descriptor of LOCK releases the
// process's lock (see fcntl(2)).
func InUse(dir string) error {
	f, err := os.Open(filepath.Join(dir, "LOCK"))
	if err != nil {
		return nil // without the file there is no lock
	}
	defer f.Close()

	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock)
	if err == nil && lock.Type != unix.F_UNLCK {
		holder := fmt.Sprintf("process %d", lock.Pid)
		if lock.Pid <= 0 { // the holder is outside this PID namespace
			holder = "a process outside this container or machine, such as an earlier pod"
		}
		return fmt.Errorf("%w: %s is in use by %s: stop that node first", ErrDataDir, dir, holder)
	}

	return nil
}
