package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tandem/node/wal"
	"tandem/shard/walcheck"
)

// logNoteKey is the local key that stores a wal.Note, the database's record of its WAL. Each field of the note takes 8
// bytes.
const logNoteKey = "log"

// readLogNote returns the value of logNoteKey, or the zero value if the database never had a WAL.
func readLogNote(db DB) (wal.Note, error) {
	value, err := GetLocal(db, logNoteKey)
	if err != nil || value == nil {
		return wal.Note{}, err
	}
	if len(value) != 32 {
		return wal.Note{}, fmt.Errorf("%w: its record of the WAL's position is corrupt: it has %d bytes, expected "+
			"32", ErrDataDir, len(value))
	}

	return wal.Note{
		LogID:   binary.BigEndian.Uint64(value),
		Flushed: binary.BigEndian.Uint64(value[8:]),
		Void:    binary.BigEndian.Uint64(value[16:]),
		Begun:   binary.BigEndian.Uint64(value[24:]),
	}, nil
}

// encodeLogNote returns the value of logNoteKey.
func encodeLogNote(note wal.Note) []byte {
	value := binary.BigEndian.AppendUint64(nil, note.LogID)
	value = binary.BigEndian.AppendUint64(value, note.Flushed)
	value = binary.BigEndian.AppendUint64(value, note.Void)

	return binary.BigEndian.AppendUint64(value, note.Begun)
}

// listSegments returns the numbers of a data directory's WAL segments in ascending order, and the names of any
// unexpected entries in the WAL's directory.
func listSegments(dir string) (numbers []uint64, unexpected []string, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, logDirName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}

	for _, entry := range entries {
		name := entry.Name()
		number, err := strconv.ParseUint(strings.TrimSuffix(name, segmentSuffix), 10, 64)

		switch {
		case err == nil && fmt.Sprintf(segmentFormat, number) == name:
			numbers = append(numbers, number)
		case !slices.Contains(scratchNames[:], name) || !entry.Type().IsRegular():
			unexpected = append(unexpected, name)
		}
	}
	slices.Sort(numbers)

	return numbers, unexpected, nil
}

// UnexpectedFiles returns the paths of the entries in the WAL's directory that are not part of the WAL.
func UnexpectedFiles(dir string) ([]string, error) {
	_, names, err := listSegments(dir)

	var paths []string
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, logDirName, name))
	}

	return paths, err
}

// RecoverLog reads the WAL in a data directory and checks that it matches db. It writes nothing.
//
// If fold is not nil, it is called for every intact batch in order, including those that RocksDB already has. Each call
// gets the result of the previous one, starting with acc, and the last result is returned.
func RecoverLog[T any](db DB, dir string, acc T, fold func(T, []byte) T) (wal.Recovery, T, error) {
	note, err := readLogNote(db)
	if err != nil {
		return wal.Recovery{}, acc, err
	}
	recovery := wal.Begin(note)

	numbers, _, err := listSegments(dir)
	if err != nil {
		return recovery, acc, err
	}

	for _, number := range numbers {
		data, err := readFile(SegmentPath(dir, number))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return recovery, acc, err
		}

		segment := wal.Read(note.LogID, number, data)
		if err != nil {
			segment.Odd = "is a broken symbolic link"
		}
		recovery = wal.Add(recovery, segment)

		for _, piece := range segment.Pieces {
			if fold != nil && piece.Kind == wal.Whole {
				acc = fold(acc, piece.Batch)
			}
		}
	}

	// Collect what wal.End needs to compare the WAL with the database. The WAL must reach the database's last applied
	// batch, and may refer only to column families that the database has or once had.
	newestFamily, err := highestDropped(db)
	if err != nil {
		return recovery, acc, err
	}
	newestFamily = max(newestFamily, highestID(db))
	applied, err := Applied(db)

	var tables wal.Tables
	for _, sequence := range applied {
		tables.Last = max(tables.Last, sequence)
	}

	for _, piece := range recovery.Pieces {
		if piece.Kind != wal.Whole {
			continue
		}

		// Column family ids only grow, so an id above the database's highest means that the WAL is newer than the
		// database.
		_, batchErr := filterBatch(piece.Batch, func(family uint32) bool {
			tables.Lacked = tables.Lacked || family > newestFamily
			return false
		})
		err = errors.Join(err, batchErr)
	}

	return wal.End(recovery, tables), acc, err
}

// LogPieces converts the batches and defects found in the WAL into the input of walcheck.Judge. That function needs
// only the kind of each piece, and the walcheck.BatchHead of each intact batch. A batch without a valid head counts as
// corrupt.
func LogPieces(found []wal.Piece) []walcheck.Piece {
	pieces := make([]walcheck.Piece, len(found))
	for i, piece := range found {
		switch piece.Kind {
		case wal.Begun:
			pieces[i].Kind = walcheck.BegunBatch
		case wal.Bad:
			pieces[i].Kind = walcheck.BadPlace
		case wal.Cut:
			pieces[i].Kind = walcheck.CutPlace
		case wal.Whole:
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
	for i := range len(db.families) + 1 {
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
		if IsCorruption(err) {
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
func Replay(db DB, r wal.Recovery) error {
	applied, err := Applied(db)
	if err != nil {
		return err
	}

	for _, piece := range r.Pieces {
		if piece.Kind != wal.Whole {
			continue
		}

		missing, err := filterBatch(piece.Batch, func(family uint32) bool {
			last, exists := applied[family]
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
