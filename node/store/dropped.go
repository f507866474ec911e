package store

import (
	"bytes"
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
// The time, the epoch and LSN at which the copy ends, its kind and its shard follow, as in
// "dropped-20260102T150405.000Z-4.1207-leftover-shard-07". The name is the only record of these, so they survive any
// damage to the files. Earlier releases wrote no end.
const droppedPrefix = "dropped-"

// asideTags has the part of a dropped copy's name that records its kind. It is never modified.
var asideTags = [...]string{replica.Uncertain: "-", replica.Leftover: "-leftover-", replica.Proof: "-lost-writes-"}

var (
	droppedName = regexp.MustCompile(`^` + droppedPrefix + `\d{8}T[\d.]+Z-.*shard-(\d+)$`)
	droppedEnd  = regexp.MustCompile(`Z-(\d+)\.(\d+)-`)
)

// copyName returns the name of a dropped copy that was set aside at a time in asideTimeFormat.
func copyName(stamp string, end shard.Position, kind replica.AsideKind, s int) string {
	return fmt.Sprintf("%s%s-%d.%d%s%s", droppedPrefix, stamp, end.Epoch, end.LSN, asideTags[kind], familyName(s))
}

// SetCopyAside makes a lasting extract of shard s, and returns its path. The shard must have been flushed. end is the
// position by which the shard's leader will judge the copy.
func SetCopyAside(db DB, s int, kind replica.AsideKind, end shard.Position) (string, error) {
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
	path := filepath.Join(db.dir, copyName(stamp, end, kind, s))
	if err == nil {
		err = os.Rename(temp, path)
	}

	return path, errors.Join(err, durable.SyncDir(db.dir))
}

// ReadEnd returns the position of the last write of a corrupt replica or suffix, or zero if that cannot be read.
func ReadEnd(db DB, s int) shard.Position {
	scan := OpenScan(Raw(db), s) // any other scan is unsafe; see UnreadableShards
	defer CloseScan(scan)

	var meta Meta
	w := WalkKind(scan, []byte{MetaPrefix})
	for Advance(&w) {
		AddMeta(&meta, w.Key, w.Value)
	}
	if w.Err == nil && meta.Last > 0 {
		return shard.Position{Epoch: shard.EpochAt(meta.History, meta.Last), LSN: meta.Last}
	}

	if suffix, err := ReadSuffix(scan); err == nil && suffix.End > suffix.Base {
		return shard.Position{Epoch: shard.EpochAt(suffix.History, suffix.End), LSN: suffix.End}
	}

	return shard.Position{}
}

// AsideCopy is a result of SetCopyAside.
type AsideCopy struct {
	Path  string
	Shard int
	Bytes int64
	Kind  replica.AsideKind
	End   shard.Position // zero if an earlier release has set it aside

	// These are set by PruneAsideCopies.
	Left   time.Duration // until its time ends
	Needed bool          // it would stay beyond that time
	Yields bool          // it would go if the disk were short of room
	DueAt  int64         // since when there has been a reason to erase it, on the clock of the answers; 0 if there is none
}

// AsideCopies returns the dropped copies in a data directory, in the order in which they yield: leftovers first, and
// otherwise oldest first.
func AsideCopies(dir string) ([]AsideCopy, error) {
	var leftovers, others []AsideCopy

	entries, err := os.ReadDir(dir) // sorted, which orders the copies by time
	for _, entry := range entries {
		name := entry.Name()
		parts := droppedName.FindStringSubmatch(name)
		if parts == nil {
			continue
		}

		// A number that is too large becomes the largest one, for which no leader vouches.
		c := AsideCopy{Path: filepath.Join(dir, name)}
		c.Shard, _ = strconv.Atoi(parts[1])
		if end := droppedEnd.FindStringSubmatch(name); end != nil {
			c.End.Epoch, _ = strconv.ParseUint(end[1], 10, 64)
			c.End.LSN, _ = strconv.ParseUint(end[2], 10, 64)
		}

		files, _ := os.ReadDir(c.Path) // what cannot be listed is not counted
		for _, file := range files {
			if info, err := file.Info(); err == nil {
				c.Bytes += info.Size()
			}
		}

		switch {
		case strings.Contains(name, asideTags[replica.Leftover]):
			c.Kind = replica.Leftover
			leftovers = append(leftovers, c)
		case strings.Contains(name, asideTags[replica.Proof]):
			c.Kind = replica.Proof
			others = append(others, c)
		default:
			others = append(others, c)
		}
	}

	return append(leftovers, others...), err
}

// OpenAsideCopy opens what is readable of a result of SetCopyAside, without changing it. It makes a temporary directory
// in scratch. The result has one shard, and must be closed with CloseStopped, also after an error.
func OpenAsideCopy(dir, scratch string) (s Stopped, err error) {
	if _, err := os.Stat(filepath.Join(dir, extractNote)); err != nil {
		return s, fmt.Errorf("expected a directory named %s… in a node's data directory: %w", droppedPrefix, err)
	}

	// Salvaging removes files, so it works on a clone.
	s.isCopy = true
	s.Path, err = os.MkdirTemp(scratch, extractPrefix)
	if err == nil {
		err = cloneFiles(dir, s.Path)
	}
	if err == nil {
		// There is no open store whose options the copy could use.
		onlyOptions := newDB(Options{}, nil, uncachedOptions(NewOptions()), nil, nil, nil)
		s.DB, err = SalvageExtract(onlyOptions, s.Path)
	}
	if err == nil {
		_, original, _ := readManifest(dir) // a failure makes them differ
		_, opened, _ := readManifest(s.Path)
		s.Salvaged = !bytes.Equal(original, opened)
	}

	return s, err
}
