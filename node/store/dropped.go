package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/shard"
)

// droppedPrefix starts the name of an extract that keeps a copy which has left the cluster (shard.SetAside). It differs
// from asidePrefix, because every release takes a directory with that prefix for a whole store.
const droppedPrefix = "dropped-"

func isDropped(name string) bool { return strings.HasPrefix(name, droppedPrefix) }

// IsDroppedCopyOf reports whether a directory's name is that of a dropped copy of shard s.
func IsDroppedCopyOf(name string, s int) bool {
	return isDropped(name) && strings.HasSuffix(name, familyName(s))
}

// SetCopyAside makes a lasting extract of shard s, and returns its path. It fails if the disk is short of room. The
// shard must have been flushed.
func SetCopyAside(db DB, s int, room int64) (string, error) {
	if room < 0 {
		return "", fmt.Errorf("%w: it is short of room", ErrFull)
	}

	temp, err := Extract(db, s)
	defer os.RemoveAll(temp)
	if err != nil {
		return "", err
	}

	names, err := ListDir(temp)
	for _, name := range append(names, ".") {
		if !strings.HasSuffix(name, tableSuffix) { // RocksDB has synced those
			err = errors.Join(err, SyncDir(filepath.Join(temp, name)))
		}
	}

	stamp := time.Now().UTC().Format(asideTimeFormat)
	path := filepath.Join(db.dir, droppedPrefix+stamp+"-"+familyName(s))
	if err == nil {
		err = os.Rename(temp, path)
	}

	return path, errors.Join(err, SyncDir(db.dir))
}

// AsideCopy is a result of SetCopyAside, as STATUS reports it.
type AsideCopy struct {
	Path        string `json:"path"`
	Bytes       int64  `json:"bytes"`
	SecondsLeft int64  `json:"secondsLeft"`
}

// PruneAsideCopies removes the copies in a data directory that have been aside for keepFor ns, and then the oldest
// until shortfall bytes are freed. It returns the copies that remain, and the paths of the others.
func PruneAsideCopies(dir string, ages shard.Ages, keepFor, shortfall int64) (kept []AsideCopy, removed []string,
	err error) {
	names, err := ListDir(dir)

	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isDropped(name) }) {
		left := keepFor - shard.AgeOf(ages, name)
		c := AsideCopy{Path: filepath.Join(dir, name), SecondsLeft: max(0, left/1e9)}
		files, _ := os.ReadDir(c.Path) // what cannot be listed is not counted
		for _, file := range files {
			if info, err := file.Info(); err == nil {
				c.Bytes += info.Size()
			}
		}

		if left > 0 && shortfall <= 0 {
			kept = append(kept, c)
		} else if removeErr := os.RemoveAll(c.Path); removeErr != nil {
			err = errors.Join(err, removeErr)
		} else {
			removed = append(removed, c.Path)
			shortfall -= c.Bytes
		}
	}

	return kept, removed, err
}

// OpenAsideCopy opens what is readable of a result of SetCopyAside, without changing it. The result has one shard, and
// must be closed with CloseStopped, also after an error.
func OpenAsideCopy(dir string) (s Stopped, err error) {
	if _, err := os.Stat(filepath.Join(dir, extractNote)); err != nil {
		return s, fmt.Errorf("expected a directory named %s… in a node's data directory: %w", droppedPrefix, err)
	}

	s.isCopy = true
	s.Path, err = os.MkdirTemp(dir, extractPrefix)
	if err == nil {
		err = linkFiles(dir, s.Path, "")
	}
	if err == nil {
		s.DB, err = SalvageExtract(newDB(Options{}, nil, nil, nil, nil), s.Path)
	}

	return s, err
}
