package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/internal/durable"
	"tandem/shard"
	"tandem/shard/replica"
)

// This file has the only two ways in which a dropped copy is deleted: by shard.FateOf, and on an operator's word.

// AsidePruning is what decides the fate of the dropped copies.
type AsidePruning struct {
	Dir     string                          // the data directory
	Answers map[string]replica.LeaderAnswer // by path
	Known   []AsideCopy                     // what the previous pruning has kept
	Clock   func() int64                    // the clock on which they expire

	// The reasons to erase a copy.
	Ages      shard.Ages
	KeepFor   int64    // the age at which its time ends, in ns
	Purged    []string // the paths of those whose time a purge has ended
	Shortfall int64    // how many bytes must be freed
}

// PrunedCopies is the result of PruneAsideCopies.
type PrunedCopies struct {
	Kept        []AsideCopy
	Removed     []string // paths
	ShortOfRoom bool     // there was a shortfall to begin with
	Err         error    // the failures, none of which ends the pruning
}

// PruneAsideCopies removes the dropped copies whose time has ended, and others until the shortfall is freed, as far as
// shard.FateOf allows.
//
// A copy that turns out to have lost writes is renamed, so that it keeps that kind without any further answer.
func PruneAsideCopies(p AsidePruning) PrunedCopies {
	copies, err := AsideCopies(p.Dir)
	pruned := PrunedCopies{ShortOfRoom: p.Shortfall > 0}

	for _, c := range copies {
		dir, name := filepath.Split(c.Path)
		if !slices.Contains(p.Purged, c.Path) {
			c.Left = time.Duration(max(p.KeepFor-shard.AgeOf(p.Ages, name), 0))
		}

		// The clock is read for each copy, because an answer can expire while another copy is being removed.
		answer, now := p.Answers[c.Path], p.Clock()
		current := replica.DroppedStake(c.Kind, answer, 0, now)
		expired, cramped := current, current
		expired.Expired = true
		cramped.NoRoom = true
		c.Needed = shard.FateOf(expired) != shard.Erase
		c.Yields = shard.FateOf(cramped) == shard.Erase

		var dispensableFor time.Duration
		if !c.Needed {
			dispensableFor = time.Duration(answer.Until - now)
		}
		noteDispensable(c.Path, dispensableFor)

		// A reason to erase the copy counts once a later question has been answered.
		if i := slices.IndexFunc(p.Known, func(k AsideCopy) bool { return k.Path == c.Path }); i >= 0 {
			c.DueAt = p.Known[i].DueAt
		}
		c.DueAt = shard.Since(c.DueAt, c.Left == 0 || p.Shortfall > 0, now)
		stake := replica.DroppedStake(c.Kind, answer, c.DueAt, now)
		stake.Expired = c.Left == 0
		stake.NoRoom = p.Shortfall > 0
		switch {
		case shard.FateOf(stake) == shard.Erase:
			isGone, removeErr := removeOwn(c.Path)
			if removeErr == nil && !isGone {
				_, removeErr = keepOtherFiles(c)
			}
			if removeErr != nil {
				err = errors.Join(err, removeErr) // go on, because the next copy may free the space instead
				continue
			}
			pruned.Removed = append(pruned.Removed, c.Path)
			p.Shortfall -= c.Bytes
			continue

		case stake.Proof && c.Kind != replica.Proof:
			stamp, _, _ := strings.Cut(strings.TrimPrefix(name, droppedPrefix), "-")
			c.Kind = replica.Proof
			renamed := filepath.Join(dir, copyName(stamp, c.End, c.Kind, c.Shard))

			renameErr := os.Rename(c.Path, renamed)
			if renameErr == nil || errors.Is(renameErr, fs.ErrNotExist) { // another call may have been quicker
				c.Path, renameErr = renamed, durable.SyncDir(dir)
			}
			err = errors.Join(err, renameErr)
		}
		pruned.Kept = append(pruned.Kept, c)
	}
	pruned.Err = err

	return pruned
}

// FindAsideCopy returns the dropped copy at a path. Only the name counts, because the copy may be damaged.
func FindAsideCopy(path string) (AsideCopy, error) {
	path = filepath.Clean(path)
	info, err := os.Stat(path)
	if err != nil {
		return AsideCopy{}, err
	}

	copies, err := AsideCopies(filepath.Dir(path))
	i := slices.IndexFunc(copies, func(c AsideCopy) bool { return c.Path == path })
	if i >= 0 && info.IsDir() {
		return copies[i], nil
	}

	return AsideCopy{}, cmp.Or(err,
		fmt.Errorf("expected a directory named %s…-shard-N in a node's data directory, found %q", droppedPrefix, path))
}

// RemoveAsideCopy deletes a dropped copy, whatever it is worth. If somebody has put other files there, such as its
// export, the directory keeps them under another name, which is returned.
func RemoveAsideCopy(c AsideCopy) (rest string, err error) {
	isGone, err := removeOwn(c.Path)
	if err != nil || isGone {
		return "", err
	}

	return keepOtherFiles(c)
}

// keepOtherFiles renames the directory of a deleted copy, so that it no longer counts as one, and returns the new path.
func keepOtherFiles(c AsideCopy) (string, error) {
	dir, name := filepath.Split(c.Path)
	rest := filepath.Join(dir, "files-from-"+name)

	return rest, os.Rename(c.Path, rest)
}
