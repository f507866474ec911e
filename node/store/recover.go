package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard/walcheck"
)

// RecoverLog reads the WAL in a data directory and checks that it matches db. It writes nothing. acc and fold are
// those of wal.Recover, which passes every intact batch to fold.
func RecoverLog[T any](db DB, dir string, acc T, fold func(T, []byte) T) (format.Recovery, T, error) {
	note, err := ForWAL(db).ReadNote()
	if err != nil {
		return format.Recovery{}, acc, err
	}
	recovery, acc, err := wal.Recover(dir, note, acc, fold)
	if err != nil {
		return recovery, acc, err
	}

	// Collect what format.End needs to compare the WAL with the database. The WAL must reach the database's last
	// applied batch, and may refer only to column families that the database has or once had.
	newestFamily, err := highestDropped(db)
	if err != nil {
		return recovery, acc, err
	}
	newestFamily = max(newestFamily, highestID(db))
	applied, err := Applied(db)

	var tables format.Tables
	for _, sequence := range applied {
		tables.Last = max(tables.Last, sequence)
	}

	for _, piece := range recovery.Pieces {
		if piece.Kind != format.Whole {
			continue
		}

		// Column family ids only grow, so an id above the database's highest means that the WAL is newer than the
		// database. The filter only visits the ids, and keeps nothing.
		_, batchErr := filterBatch(piece.Batch, func(family uint32) bool {
			tables.Lacked = tables.Lacked || family > newestFamily
			return false
		})
		err = errors.Join(err, batchErr)
	}

	return format.End(recovery, tables), acc, err
}

// VerifyWAL compares the WAL that was recovered from a data directory with the sync note. It reports how the WAL ends,
// and which of the given shards have lost writes.
func VerifyWAL(dir string, found format.Recovery, shards []int) (walcheck.Verdict, error) {
	note, err := wal.ReadSyncNote(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return walcheck.Verdict{}, err
	}
	if note.Sequence <= found.Note.Flushed { // ignore the note: its batch is flushed, and may have been pruned
		note.Head = walcheck.BatchHead{}
	}

	boot := wal.BootID()
	known := walcheck.Known{Synced: note.Head, SameBoot: note.Boot == boot && boot != 0, Broken: found.Damage != ""}

	return walcheck.Judge(LogPieces(found.Pieces), shards, known), nil
}

// LogPieces converts the batches and defects found in the WAL into the input of walcheck.Judge. That function needs
// only the kind of each piece, and the walcheck.BatchHead of each intact batch. A batch without a valid head counts as
// corrupt.
func LogPieces(found []format.Piece) []walcheck.Piece {
	pieces := make([]walcheck.Piece, len(found))
	for i, piece := range found {
		switch piece.Kind {
		case format.Begun:
			pieces[i].Kind = walcheck.BegunBatch
		case format.Bad:
			pieces[i].Kind = walcheck.BadPlace
		case format.Cut:
			pieces[i].Kind = walcheck.CutPlace
		case format.Whole:
			pieces[i].Kind = walcheck.BadPlace
			if len(piece.Batch) <= batchPrefixSize {
				continue
			}

			first, _, err := cutRecord(piece.Batch[batchPrefixSize:])
			if head, ok := decodeBatchHead(first); ok && err == nil {
				pieces[i] = walcheck.Piece{Kind: walcheck.WholeBatch, Head: head}
			}
		}
	}

	return pieces
}

// Applied maps the id of each shard's column family, and of Raft's, to the sequence number of the last WAL batch
// applied to it. The number is 0 if its stored value is missing or corrupt.
func Applied(db DB) (map[uint32]uint64, error) {
	applied := map[uint32]uint64{}
	for i := range numCurrent(db) {
		family := familyAt(db, i)
		if family == nil {
			continue
		}

		key := raftAppliedKey
		if i < len(db.families) {
			key = MetaApplied
		}
		applied[family.id] = 0

		value, err := getValue(db, family, db.read, []byte(key))
		if IsCorruption(err) { // one corrupt shard must not keep the others from starting
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%w: reading the last applied WAL batch: %w", ErrStore, err)
		}

		if len(value) == 8 {
			applied[family.id] = binary.BigEndian.Uint64(value)
		}
	}

	return applied, nil
}

// Replay applies the recovered batches that RocksDB is missing. Each column family resumes after its own last applied
// batch. Replay flushes before it returns, because the next step, BeginLog, makes the recovered segments obsolete.
func Replay(db DB, r format.Recovery) error {
	applied, err := Applied(db)
	if err != nil {
		return err
	}

	for _, piece := range r.Pieces {
		if piece.Kind != format.Whole {
			continue
		}

		missing, err := filterBatch(piece.Batch, func(family uint32) bool {
			last, exists := applied[family] // a dropped column family or a staged copy gets nothing
			return exists && walcheck.Replays(last, piece.Sequence)
		})
		if err != nil {
			return err
		}
		if missing == nil {
			continue
		}

		if err := WriteBatch(db, missing); err != nil {
			return err
		}
	}

	return Flush(db, true)
}
