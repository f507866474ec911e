package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"tandem/node/internal/durable"
	"tandem/shard"
	"tandem/shard/replica"
)

// droppedPrefix starts the name of an extract that keeps a copy which has left the cluster (shard.SetAside). It differs
// from asidePrefix, because every release takes a directory with that prefix for a whole store.
//
// The time, the copy's kind and its shard follow, as in "dropped-20260102T150405.000Z-leftover-shard-07". The name is
// the only record of these, so they survive any damage to the files.
const droppedPrefix = "dropped-"

// asideTags has the part of a dropped copy's name that records its kind. It is never modified.
var asideTags = [...]string{replica.Uncertain: "-", replica.Leftover: "-leftover-", replica.Proof: "-lost-writes-"}

var droppedName = regexp.MustCompile(`^` + droppedPrefix + `\d.*-shard-\d+$`)

func isDropped(name string) bool { return droppedName.MatchString(name) }

// IsDroppedCopyOf reports whether a directory's name is that of a dropped copy of shard s.
func IsDroppedCopyOf(name string, s int) bool {
	return isDropped(name) && strings.HasSuffix(name, familyName(s))
}

// SetCopyAside makes a lasting extract of shard s, and returns its path. The shard must have been flushed.
func SetCopyAside(db DB, s int, kind replica.AsideKind) (string, error) {
	temp, err := Extract(db, s, nil)
	defer os.RemoveAll(temp) // finds nothing after the rename
	if err != nil {
		return "", err
	}

	// The caller erases the original next, so the copy must be durable before it gets its lasting name.
	names, err := ListDir(temp)
	for _, name := range names {
		if !strings.HasSuffix(name, tableSuffix) { // table files are synced already
			err = errors.Join(err, durable.SyncDir(filepath.Join(temp, name))) // works for a file too
		}
	}
	err = errors.Join(err, durable.SyncDir(temp))

	stamp := time.Now().UTC().Format(asideTimeFormat)
	path := filepath.Join(db.dir, droppedPrefix+stamp+asideTags[kind]+familyName(s))
	if err == nil {
		err = os.Rename(temp, path)
	}

	return path, errors.Join(err, durable.SyncDir(db.dir))
}

// AsideCopy is a result of SetCopyAside, as STATUS reports it.
type AsideCopy struct {
	Path        string `json:"path"`
	Shard       int    `json:"shard"`
	Bytes       int64  `json:"bytes"`
	SecondsLeft int64  `json:"secondsLeft"`          // 0 with LostWrites, because such a copy never expires
	Leftover    bool   `json:"leftover,omitempty"`   // see replica.Leftover
	LostWrites  bool   `json:"lostWrites,omitempty"` // see replica.Proof
}

// describeCopies returns the dropped copies among a data directory's entries, in the order in which they yield:
// leftovers first, and otherwise oldest first. names must be sorted, which orders the copies by time.
func describeCopies(dir string, names []string) []AsideCopy {
	var leftovers, others []AsideCopy

	for _, name := range names {
		if !isDropped(name) {
			continue
		}

		c := AsideCopy{
			Path:       filepath.Join(dir, name),
			Leftover:   strings.Contains(name, asideTags[replica.Leftover]),
			LostWrites: strings.Contains(name, asideTags[replica.Proof]),
		}
		number := name[strings.LastIndex(name, "-")+1:]
		c.Shard, _ = strconv.Atoi(number) // it is only reported

		files, _ := os.ReadDir(c.Path) // what cannot be listed is not counted
		for _, file := range files {
			if info, err := file.Info(); err == nil {
				c.Bytes += info.Size()
			}
		}

		if c.Leftover {
			leftovers = append(leftovers, c)
		} else {
			others = append(others, c)
		}
	}

	return append(leftovers, others...)
}

// PruneAsideCopies removes the copies in a data directory that have been aside for keepFor ns, and others until
// shortfall bytes are freed, as far as shard.FateOf allows. It returns the copies that remain, and the others' paths.
func PruneAsideCopies(dir string, ages shard.Ages, keepFor, shortfall int64) (kept []AsideCopy, removed []string,
	err error) {
	names, err := ListDir(dir)

	for _, c := range describeCopies(dir, names) {
		left := keepFor - shard.AgeOf(ages, filepath.Base(c.Path))
		if !c.LostWrites {
			c.SecondsLeft = left / int64(time.Second)
		}

		stake := shard.Stake{Dropped: true, Proof: c.LostWrites, Expired: left <= 0, NoRoom: shortfall > 0}
		if shard.FateOf(stake) != shard.Erase {
			kept = append(kept, c)
			continue
		}

		if removeErr := os.RemoveAll(c.Path); removeErr != nil {
			err = errors.Join(err, removeErr) // go on, because the next copy may free the space instead
			continue
		}
		removed = append(removed, c.Path)
		shortfall -= c.Bytes
	}

	return kept, removed, err
}

// RemoveAsideCopy deletes a result of SetCopyAside on an operator's word, whatever it is worth.
func RemoveAsideCopy(path string) error {
	path = filepath.Clean(path)

	// Only the name counts, because the copy may be damaged or half deleted.
	if matches, _ := filepath.Match(droppedPrefix+"*Z-*shard-*", filepath.Base(path)); !matches {
		return fmt.Errorf("expected a directory named %s…-shard-N in a node's data directory, found %q", droppedPrefix, path)
	}
	if _, err := os.Stat(path); err != nil {
		return err
	}

	return errors.Join(os.RemoveAll(path), durable.SyncDir(filepath.Dir(path)))
}

// OpenAsideCopy opens what is readable of a result of SetCopyAside, without changing it. The result has one shard, and
// must be closed with CloseStopped, also after an error.
func OpenAsideCopy(dir string) (s Stopped, err error) {
	if _, err := os.Stat(filepath.Join(dir, extractNote)); err != nil {
		return s, fmt.Errorf("expected a directory named %s… in a node's data directory: %w", droppedPrefix, err)
	}

	// Salvaging removes files, so it works on a clone.
	s.isCopy = true
	s.Path, err = os.MkdirTemp(dir, extractPrefix)
	if err == nil {
		err = cloneFiles(dir, s.Path)
	}
	if err == nil {
		onlyOptions := newDB(Options{}, nil, nil, nil, nil) // there is no open store whose options the copy could use
		s.DB, err = SalvageExtract(onlyOptions, s.Path)
	}

	return s, err
}
