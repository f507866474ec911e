package startup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/disk"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/proc"
)

// openFolder opens the store of a data folder in the ways that shard.NextOpen names, one after another. Errors:
// ErrUnreadable if a new store must take the place of this one, ErrStore, ErrFolder, or of the file system.
func openFolder(s State) State {
	c := s.Wiring.Config
	for failed := 0; ; failed++ {
		lenient, ok := shard.NextOpen(failed)
		if !ok {
			s.Err = fmt.Errorf("%w: %w", store.ErrUnreadable, s.Err)
			return s
		}
		s.lenient = lenient
		s.compacts = len(s.marks) == 0 && !lenient
		s.Wiring.DB, s.Err = store.Open(config.StoreOptions(c), lenient, s.compacts, !store.HoldsStore(s.names))
		if !store.IsDamage(s.Err) {
			return s
		}
		s.Wiring.Log.Error("the store cannot be opened as it is", "try", failed+1, "error", s.Err)
	}
}

// markMissing notes in the folder which shards the log has lost writes of. Error: of the file system.
func markMissing(s State) State {
	if len(s.verdict.Missing) == 0 {
		return s
	}
	reason := "the WAL is damaged: " + cmp.Or(s.recovery.Damage, "writes that were stored cannot be read")
	s.Wiring.Log.Error(reason, "shards", s.verdict.Missing)
	for _, lost := range s.verdict.Missing {
		s.marks = store.AddMark(s.marks, lost, shard.Mark{Reason: reason})
	}
	s.Err = store.WriteMarks(s.Wiring.Config.Data, s.marks)
	return s
}

// countStart counts this start, once it is known what the store has, and what it has lost.
func countStart(s State) State {
	wiring, err := s.Wiring, outwait(&s.Wiring.Node, &s.Wiring.Storage)
	if err == nil {
		wiring.Start, wiring.FormerStarts, err = store.CountStart(wiring.DB, wiring.Handshake.Nonce)
	}
	s.Err = unusable(err)
	return s
}

// unusable returns an error of a store's own keys: without them it cannot be used.
func unusable(err error) error {
	if store.IsDamage(err) {
		return fmt.Errorf("%w: %w", store.ErrUnreadable, err)
	}
	return err
}

// replayLog brings the data up to the log. Errors: ErrStore, or of the file system.
func replayLog(s State) State {
	odd, err := store.OddFiles(s.Wiring.Config.Data)
	if len(odd) > 0 {
		s.Wiring.Log.Warn("files among the segments of the WAL are no part of it; they are left alone",
			"files", odd)
	}
	if s.Err = err; err == nil {
		s.Err = store.Replay(s.Wiring.DB, s.recovery)
	}
	s.recovery.Pieces = nil // they may be many
	return s
}

// beginLog lets this start write behind the log that was there, all of which the data has by now. Errors: ErrStore, or
// of the file system.
func beginLog(s State) State {
	s.Log, s.Err = store.BeginLog(s.Wiring.DB, s.recovery, s.Wiring.Start.Number, s.Shards)
	for _, found := range s.recovery.Segments {
		note := bus.Segment{Number: found.Number, Last: found.Last, Bytes: found.Bytes, ClosedAt: proc.Clock()}
		if info, err := os.Stat(store.SegmentPath(s.Wiring.Config.Data, found.Number)); err == nil {
			note.ClosedAt -= max(0, int64(time.Since(info.ModTime()))) // a process that ends again and again keeps no more
		}
		s.Segments = append(s.Segments, note)
	}
	return s
}

// readFolder makes the data folder if it is missing, and notes which names and marks it holds.
func readFolder(s State) State {
	folder := s.Wiring.Config.Data
	s.Err = os.MkdirAll(folder, 0o755)
	if to, err := os.Readlink(folder); err == nil && s.Err != nil { // it says no more than that a file exists
		s.Err = fmt.Errorf("--data %s is a symbolic link to %s, which is no folder: %w", folder, to, s.Err)
	}
	if s.Err == nil {
		s.Err = errors.Join(store.InUse(folder), store.CheckSpace(folder, store.Opening))
	}
	if s.Err == nil {
		s.names, s.Err = store.NamesIn(folder)
	}
	if s.Err == nil {
		s.marks, s.Err = store.ReadMarks(folder)
	}
	if s.Err != nil {
		return s
	}
	if store.NameManifest(folder, s.names) {
		s.Wiring.Log.Warn("CURRENT was damaged or missing; it names the only manifest again")
	}

	// Before anything that could set the store aside.
	_, s.Err = store.CheckFormat(folder)
	return s
}

// refuseVoid refuses a store that is marked so. Error: ErrUnreadable.
func refuseVoid(s State) State {
	if slices.Contains(s.names, store.UnfinishedAside) {
		s.Err = fmt.Errorf("%w: setting the store aside was interrupted", store.ErrUnreadable)
		return s
	}

	why, err := os.ReadFile(filepath.Join(s.Wiring.Config.Data, store.VoidName))
	switch {
	case err == nil:
		s.Err = fmt.Errorf("%w: %s", store.ErrUnreadable, why)
	case !errors.Is(err, fs.ErrNotExist):
		s.Err = err
	}
	return s
}

// refuseUnfinishedRecovery keeps a node from starting in a directory that "node recover" has not finished with.
func refuseUnfinishedRecovery(s State) State {
	s.Err = store.CheckRecovered(s.Wiring.Config.Data)
	return s
}

// judgeLog reads the log of the data folder, and says how it ends and whether it is the one that belongs to the tables.
// Errors: ErrStore, or of the file system.
func judgeLog(s State) State {
	folder := s.Wiring.Config.Data
	found, kept, err := store.RecoverLog(s.Wiring.DB, folder, noLogged(s.Wiring.Layout.Shards, proc.Clock()), keepParts)
	if s.WAL, s.Err = kept, err; err != nil {
		return s
	}
	s.recovery = found
	s.verdict, s.Err = disk.VerifyWAL(folder, found, s.Shards)
	return s
}
