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

// SetAside moves the contents of a data directory into a subdirectory, making room for a new store, and returns the
// subdirectory's path. Nothing is deleted, because the old store may have the only copy of some data. After a crash or
// power loss the store is untouched, completely set aside, or marked by UnfinishedAside.
//
// It returns ErrUnreadable if too many stores were already set aside.
func SetAside(dir string, now time.Time) (string, error) {
	names, err := ListDir(dir)
	if err != nil {
		return "", err
	}

	isAside := func(name string) bool { return strings.HasPrefix(name, asidePrefix) }
	rest := slices.DeleteFunc(slices.Clone(names), isAside)
	if len(names)-len(rest) >= maxAsideStores && !slices.Contains(names, UnfinishedAside) {
		return "", fmt.Errorf("%w, and %d earlier stores were already set aside (%s*): check the disk, "+
			"copy what you need from them, then remove them", ErrUnreadable, maxAsideStores, asidePrefix)
	}

	unfinished := filepath.Join(dir, UnfinishedAside)
	if err := os.MkdirAll(unfinished, 0o755); err != nil {
		return "", err
	}
	if err := SyncDir(dir); err != nil {
		return "", err
	}

	if err := moveInto(unfinished, dir, rest); err != nil {
		return "", err
	}
	if err := errors.Join(SyncDir(unfinished), SyncDir(dir)); err != nil {
		return "", err
	}

	aside := filepath.Join(dir, asidePrefix+now.UTC().Format(asideTimeFormat))
	if err := os.Rename(unfinished, aside); err != nil {
		return "", err
	}

	return aside, SyncDir(dir)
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
		if name == "lost+found" { // this directory belongs to the file system, not to the store
			continue
		}
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}

	return nil
}
