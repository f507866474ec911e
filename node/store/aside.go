package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// UnfinishedAside is the directory that a store's files are moved into, one by one. While it exists, what remains in
// the data directory is part of a store and must not be opened; SetAside continues the move.
const UnfinishedAside = asidePrefix + "unfinished"

// mostAside is how many unusable stores are kept. With that many, the disk needs attention.
const mostAside = 3

// SetAside moves everything in a data directory into a subdirectory, so that a new store can begin there, and returns
// the subdirectory's path. Nothing is deleted: it may be the only copy of something. After a crash or power loss the
// store is untouched, completely set aside, or marked by UnfinishedAside. Errors: ErrUnreadable when too many stores
// were set aside already, or of the file system.
func SetAside(folder string, now time.Time) (string, error) {
	names, err := NamesIn(folder)
	if err != nil {
		return "", err
	}

	isAside := func(name string) bool { return strings.HasPrefix(name, asidePrefix) }
	rest := slices.DeleteFunc(slices.Clone(names), isAside)
	if len(names)-len(rest) >= mostAside && !slices.Contains(names, UnfinishedAside) {
		return "", fmt.Errorf("%w, and %d stores were set aside in it before (%s…): look at the disk, keep what you "+
			"need of them elsewhere, and remove them",
			ErrUnreadable, mostAside, asidePrefix)
	}

	unfinished := filepath.Join(folder, UnfinishedAside)
	if err = os.MkdirAll(unfinished, 0o755); err != nil {
		return "", err
	}
	if err = SyncFolder(folder); err != nil {
		return "", err
	}

	if err = moveInto(unfinished, folder, rest); err != nil {
		return "", err
	}
	if err = errors.Join(SyncFolder(unfinished), SyncFolder(folder)); err != nil {
		return "", err
	}

	aside := filepath.Join(folder, asidePrefix+now.UTC().Format("20060102T150405.000Z"))
	if err = os.Rename(unfinished, aside); err != nil {
		return "", err
	}
	return aside, SyncFolder(folder)
}

// moveInto moves files from one directory into another. If a name exists in both, the files are of two stores, and
// nothing is moved. CURRENT is exempt, because a start recreates it beside a manifest (NameManifest). Error: of the
// file system.
func moveInto(to, from string, names []string) error {
	moved, err := NamesIn(to)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name != "CURRENT" && slices.Contains(moved, name) {
			return fmt.Errorf("%s exists in both %s and %s: move the latter directory elsewhere", name, from, to)
		}
	}

	for _, name := range names {
		if name == "lost+found" { // the file system's own
			continue
		}
		if err = os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}
