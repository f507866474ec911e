package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"tandem/node/internal/durable"
	"tandem/shard"
	"tandem/shard/walcheck"
)

// IsCorruption reports whether an error means corruption: a checksum mismatch, a missing file, users that disagree with
// their bucket counts, a witness's incomplete log suffix, or a malformed event log.
func IsCorruption(err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, shard.ErrScan) || errors.Is(err, ErrSuffix) || errors.Is(err, ErrEvents) {
		return true
	}

	// RocksDB's C interface returns errors as text only.
	text := err.Error()

	return strings.Contains(text, "Corruption: ") || strings.Contains(text, "No such file or directory")
}

// UnreadableShards returns the shards that have an unreadable table file, each with the reason. It reads only the index
// and the first block of each file. An I/O error does not mean that the data is corrupt, so it is returned as an error
// instead.
//
// Its iterator ignores range deletions. In RocksDB 7.8, an iterator that applies range deletions mishandles a file that
// cannot be opened: it either drops the error and continues, or frees an invalid pointer when it is closed. So the
// shards returned here must only be read with range deletions ignored, as OpenRawScan does.
func UnreadableShards(db DB) (map[int]string, error) {
	reasons := map[int]string{}
	var diskErr error

	files := db.rocks.GetLiveFilesMetaData()
	for s := range db.families {
		family := db.families[s].Load()
		if family == nil {
			continue
		}

		it := db.rocks.NewIteratorCF(db.rawRead, family.handle)
		for _, f := range files {
			if f.ColumnFamilyName == family.name {
				it.Seek(f.SmallestKey) // makes RocksDB open f, even if newer files have the key
			}

			err := it.Err()
			if IsDiskError(err) {
				diskErr = fmt.Errorf("%w: checking the files of shard %d: %w", ErrStore, s, err)
			} else if err != nil {
				reasons[s] = err.Error()
				break
			}
		}
		it.Close()
		runtime.KeepAlive(family)
	}

	return reasons, diskErr
}

// Suspects returns a corruption mark (see MarksName) for each shard that has a table file named in the text of cause.
// cause is the error of a failed write, compaction or start-up. If it does not indicate corruption, there are no marks.
func Suspects(db DB, member uint64, cause error) map[int]shard.Mark {
	marks := map[int]shard.Mark{}
	if !IsCorruption(cause) || db.rocks == nil {
		return marks
	}

	for _, f := range db.rocks.GetLiveFilesMetaData() {
		s, isShard := parseFamilyName(f.ColumnFamilyName)
		inUse := isShard && s < len(db.families) && f.ColumnFamilyName == nameOf(db, s) // and not a staged copy
		if inUse && strings.Contains(cause.Error(), f.Name) {
			marks[s] = shard.Mark{Store: member, Copy: FamilyID(db, s), Reason: cause.Error()}
		}
	}

	return marks
}

// MarksName is the file that lists the replicas known to be corrupt. Each entry is called a corruption mark. The list
// is kept outside RocksDB, because RocksDB rejects all writes once a compaction has hit corruption. Compactions stay
// disabled while the file exists.
const MarksName = "damaged.json"

// MarksKey is the local key that is set while the file MarksName should exist, so that the loss of the file can be
// detected.
const MarksKey = "marks"

// ReadMarks returns the corruption marks by shard, with the mark of Raft's saved state under walcheck.RaftShard.
// If the file itself is corrupt, any shard might have been listed in it, so all are marked. ReadMarks fails only on a
// disk error.
func ReadMarks(dir string) (map[int]shard.Mark, error) {
	marks := map[int]shard.Mark{}

	text, err := os.ReadFile(filepath.Join(dir, MarksName))
	if errors.Is(err, fs.ErrNotExist) {
		return marks, nil
	}
	if IsDiskError(err) {
		return marks, err
	}

	valid := err == nil && Unseal(text, &marks) == nil && marks != nil
	for s := range marks {
		valid = valid && s >= 0 && s <= walcheck.RaftShard
	}
	if !valid {
		return MarkAll("cannot be read"), nil
	}

	return marks, nil
}

// MarksLost reports whether the file of marks is missing although db records that it exists. names are the entries of
// the data directory.
func MarksLost(db DB, names []string) (bool, error) {
	expected, err := GetLocal(db, MarksKey)

	return expected != nil && !slices.Contains(names, MarksName), err
}

// MarkAll returns marks for all shards and Raft's saved state, for use when the file of marks is lost. problem
// completes a sentence about the file, such as "cannot be read".
func MarkAll(problem string) map[int]shard.Mark {
	reason := "the list of corrupt shards, " + MarksName + ", " + problem + ", so any shard may be corrupt"

	marks := map[int]shard.Mark{}
	for s := range walcheck.RaftShard + 1 {
		marks[s] = shard.Mark{Reason: reason}
	}

	return marks
}

// AddMark sets the corruption mark of shard s and returns marks. It keeps a mark left by an unfinished run of "node
// accept-loss", because the next run learns from that mark that the shard's readable data was saved to a file.
func AddMark(marks map[int]shard.Mark, s int, m shard.Mark) map[int]shard.Mark {
	if !marks[s].Accepting {
		marks[s] = m
	}

	return marks
}

// ReconcileMarks returns the corruption marks that apply to the open store. member is the store's Raft member id, and
// ids has its column family ids by shard. ReconcileMarks drops the marks of other stores and of replicas that no longer
// exist. It adds a mark for each shard in badFiles, a result of UnreadableShards.
func ReconcileMarks(marks map[int]shard.Mark, badFiles map[int]string, member uint64, ids []uint32) map[int]shard.Mark {
	settled := map[int]shard.Mark{}
	for s, m := range marks {
		var id uint32
		if s < len(ids) {
			id = ids[s]
		}

		if m.Store == 0 && m.Copy == 0 { // the mark was made before the store was opened, so it has no ids yet
			m.Store = member
			m.Copy = id
		}
		if m.Accepting {
			m.Copy = id
		}

		if shard.MarkHolds(m, member, id) && (id > 0 || s == walcheck.RaftShard) {
			settled[s] = m
		}
	}

	for s, reason := range badFiles {
		settled = AddMark(settled, s, shard.Mark{Store: member, Copy: ids[s], Reason: reason})
	}

	return settled
}

// WriteMarks atomically and durably replaces the file of marks. Unlike SaveMarks, it needs no open database.
func WriteMarks(dir string, marks map[int]shard.Mark) error {
	return WriteSealed(filepath.Join(dir, MarksName), marks)
}

// SaveMarks durably replaces the file of marks, or removes it if there are none, and updates MarksKey to match. The key
// is set after the file is written and deleted before the file is removed, so a key without a file proves that the file
// was lost.
func SaveMarks(db DB, dir string, marks map[int]shard.Mark) error {
	path := filepath.Join(dir, MarksName)

	// With no marks, remove MarksKey and then the file. If the key cannot be deleted, the file must stay, so it is
	// rewritten below without marks.
	if len(marks) == 0 {
		if err := deleteLocal(db, MarksKey); err == nil {
			err := os.Remove(path)
			if errors.Is(err, fs.ErrNotExist) { // an earlier attempt may have removed the file and failed to sync
				err = nil
			}

			return errors.Join(err, durable.SyncDir(dir))
		}
	}

	if err := WriteSealed(path, marks); err != nil {
		return err
	}

	if len(marks) > 0 {
		_ = PutLocal(db, MarksKey, []byte{1}) // if the database rejects writes, the next start sets the key
	}

	return nil
}
