package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tandem/node/internal/durable"
	"tandem/shard"
	"tandem/shard/walcheck"
)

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
		var id uint32 // stays 0 for Raft's saved state, and for a shard without a column family
		if s < len(ids) {
			id = ids[s]
		}

		if m.Store == 0 && m.Copy == 0 { // the mark was made before the store was opened, so it has no ids yet
			m.Store = member
			m.Copy = id
		}
		if m.Accepting { // "node accept-loss" replaces the column family, and its mark must outlast that
			m.Copy = id
		}

		exists := id > 0 || s == walcheck.RaftShard
		if exists && shard.MarkHolds(m, member, id) {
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
