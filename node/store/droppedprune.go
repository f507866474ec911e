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

	"tandem/node/internal/durable"
	"tandem/shard"
	"tandem/shard/replica"
)

// This file has the only two ways in which a dropped copy is deleted: by shard.FateOf, and on an operator's word.

// AsidePruning is what decides the fate of the dropped copies.
type AsidePruning struct {
	Answers map[string]replica.LeaderAnswer // by path
	Clock   func() int64                    // the clock on which they expire

	// The reasons to erase a copy.
	Ages      shard.Ages
	KeepFor   int64    // the age at which its time ends, in ns
	Purged    []string // the paths of those whose time a purge has ended
	Shortfall int64    // how many bytes must be freed
}

// PruneAsideCopies removes the dropped copies whose time has ended, and others until the shortfall is freed, as far as
// shard.FateOf allows. It returns the copies that remain, and the others' paths.
//
// A copy that turns out to have lost writes is renamed, so that it keeps that kind without any further answer.
func PruneAsideCopies(copies []AsideCopy, p AsidePruning) (kept []AsideCopy, removed []string, err error) {
	for _, c := range copies {
		dir, name := filepath.Split(c.Path)
		if !slices.Contains(p.Purged, c.Path) {
			c.Left = time.Duration(max(p.KeepFor-shard.AgeOf(p.Ages, name), 0))
		}

		// The clock is read for each copy, because an answer can expire while another copy is being removed.
		stake := replica.DroppedStake(c.Kind, p.Answers[c.Path], p.Clock())
		expired, cramped := stake, stake
		expired.Expired = true
		cramped.NoRoom = true
		c.Needed = shard.FateOf(expired) != shard.Erase
		c.Yields = shard.FateOf(cramped) == shard.Erase

		stake.Expired = c.Left == 0
		stake.NoRoom = p.Shortfall > 0
		switch {
		case shard.FateOf(stake) == shard.Erase:
			if removeErr := os.RemoveAll(c.Path); removeErr != nil {
				err = errors.Join(err, removeErr) // go on, because the next copy may free the space instead
				continue
			}
			removed = append(removed, c.Path)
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
		kept = append(kept, c)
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
