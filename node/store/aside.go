package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/internal/durable"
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

func isAside(name string) bool { return strings.HasPrefix(name, asidePrefix) }

// CanSetAside reports whether a data directory with these entries may hold another set-aside store.
func CanSetAside(names []string) bool {
	if slices.Contains(names, UnfinishedAside) { // finishing a move adds no store
		return true
	}

	stores := 0
	for _, name := range names {
		if isAside(name) {
			stores++
		}
	}

	return stores < maxAsideStores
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
			"and move them out of the data directory", ErrUnreadable, maxAsideStores, asidePrefix)
	}

	// The marker must be durable before the first file moves, or a start could mistake the rest for a whole store.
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

	// All moves are durable, so the marker can go.
	aside := filepath.Join(dir, asidePrefix+now.UTC().Format(asideTimeFormat))
	if err := os.Rename(unfinished, aside); err != nil {
		return "", err
	}

	return aside, durable.SyncDir(dir)
}

// DeleteAside deletes a store that was set aside. It keeps any file that is not the store's own, and then fails.
func DeleteAside(aside string) error {
	isGone, err := removeOwn(aside)
	if err == nil && !isGone {
		return fmt.Errorf("%s has files that are not the store's", aside)
	}

	return err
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
