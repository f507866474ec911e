package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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

// UnusableName is the file that records why a store must not be used again. The next start moves the store, including
// this file, into a subdirectory (see SetAside).
const UnusableName = "void.txt"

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

// unusable is the content of the file UnusableName. As an error, it wraps the one that its code stands for.
type unusable struct {
	Code   int    `json:"code"` // an index into unusableCauses
	Reason string `json:"reason"`
}

// unusableCauses may only be appended to. A cause comes after any that it wraps.
var unusableCauses = [...]error{ErrUnreadable, ErrStaleStore, ErrRemovedStore, ErrEmptiedStore}

func (u unusable) Error() string { return u.Reason }
func (u unusable) Unwrap() error { return unusableCauses[u.Code] }

// MarkUnusable durably records why the store in dir must not be used again.
func MarkUnusable(dir string, reason error) error {
	u := unusable{Reason: reason.Error()}
	for code, cause := range unusableCauses {
		if errors.Is(reason, cause) {
			u.Code = code
		}
	}

	if err := WriteSealed(filepath.Join(dir, UnusableName), u); err != nil {
		return fmt.Errorf("marking the store as unusable: %w", err)
	}

	return nil
}

// CheckUsable returns ErrUnreadable, with the reason, if MarkUnusable was called. A file that is damaged, or in which
// an earlier release has left only a text, wraps no other error.
func CheckUsable(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, UnusableName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var u unusable
	if Unseal(text, &u) != nil || u.Code < 0 || u.Code >= len(unusableCauses) {
		u = unusable{Reason: string(text)}
	}

	return fmt.Errorf("%w: %w", ErrUnreadable, u)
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

// A store that can no longer be used is set aside: moved into a subdirectory whose name is asidePrefix followed by the
// current time.
const (
	asidePrefix     = "set-aside-"
	asideTimeFormat = "20060102T150405.000Z"
)

// UnfinishedAside is the directory that SetAside moves a store's files into, one by one. While it exists, the data
// directory contains only part of a store and must not be opened; SetAside continues the move.
const UnfinishedAside = asidePrefix + "unfinished"

// maxAsideStores is how many set-aside stores a data directory may hold. SetAside refuses to add more, because so many
// unusable stores mean that the disk needs an operator's attention.
const maxAsideStores = 3

func isAside(name string) bool { return strings.HasPrefix(name, asidePrefix) }

// CanSetAside reports whether a data directory with these entries may hold another set-aside store.
func CanSetAside(names []string) bool {
	rest := slices.DeleteFunc(slices.Clone(names), isAside)
	return len(names)-len(rest) < maxAsideStores || slices.Contains(names, UnfinishedAside)
}

// SetAside moves the store of a data directory into a subdirectory, making room for a new store, and returns the
// subdirectory's path. Nothing is deleted, because the old store may have the only copy of some data. After a crash or
// power loss the store is untouched, completely set aside, or marked by UnfinishedAside.
//
// It returns ErrUnreadable if too many stores were already set aside.
func SetAside(dir string, now time.Time) (string, error) {
	names, err := ListDir(dir)
	if err != nil {
		return "", err
	}

	if !CanSetAside(names) {
		return "", fmt.Errorf("%w, and %d earlier stores were already set aside (%s*): check the disk, "+
			"copy what you need from them, then remove them", ErrUnreadable, maxAsideStores, asidePrefix)
	}

	unfinished := filepath.Join(dir, UnfinishedAside)
	if err := os.MkdirAll(unfinished, 0o755); err != nil {
		return "", err
	}
	if err := durable.SyncDir(dir); err != nil {
		return "", err
	}

	// The record of a revival goes too, because it must not apply to the new store.
	stays := func(name string) bool { return !movesWithStore(dir, name) && !strings.HasPrefix(name, recoveryName) }
	if err := moveInto(unfinished, dir, slices.DeleteFunc(names, stays)); err != nil {
		return "", err
	}
	if err := errors.Join(durable.SyncDir(unfinished), durable.SyncDir(dir)); err != nil {
		return "", err
	}

	aside := filepath.Join(dir, asidePrefix+now.UTC().Format(asideTimeFormat))
	if err := os.Rename(unfinished, aside); err != nil {
		return "", err
	}

	return aside, durable.SyncDir(dir)
}

// DeleteAside deletes a store that was set aside. It keeps any file that is not the store's own, and then fails.
func DeleteAside(aside string) error {
	names, err := ListDir(aside)
	for _, name := range names {
		if isStoreFile(name) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(aside, name)))
		}
	}

	return errors.Join(err, os.Remove(aside))
}

// moveInto moves the named files from one directory into another. If a name exists in both, it fails and moves nothing,
// because the files must belong to two different stores. The exception is CURRENT: after an interrupted move,
// RepairCurrent may have recreated it in from.
func moveInto(to, from string, names []string) error {
	moved, err := ListDir(to)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name != "CURRENT" && slices.Contains(moved, name) {
			return fmt.Errorf("cannot set the store aside: %s exists in both %s and %s: "+
				"move %s elsewhere", name, from, to, to)
		}
	}

	for _, name := range names {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}

	return nil
}
