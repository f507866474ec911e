package store

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/linxGnu/grocksdb"
)

// Names of column families.
const (
	raftFamily        = "raft" // holds Raft's saved state
	shardFamilyFormat = "shard-%02d"
)

func familyName(s int) string { return fmt.Sprintf(shardFamilyFormat, s) }

// parseFamilyName is the inverse of familyName.
func parseFamilyName(name string) (s int, isShard bool) {
	n, _ := fmt.Sscanf(name, shardFamilyFormat, &s)
	return s, n == 1
}

// familyAt returns the column family of shard i, or Raft's column family if i equals the number of shards. It returns
// nil if that column family does not exist.
func familyAt(db DB, i int) *grocksdb.ColumnFamilyHandle {
	if i == len(db.families) {
		return db.raft
	}

	return db.families[i]
}

// FamilyID returns the column family id of shard s, or 0 if there is none. Ids are never reused, so the id
// distinguishes a replica from earlier replicas of the same shard.
func FamilyID(db DB, s int) uint32 { return db.ids[s] }

// FamilyIDs returns the column family ids by shard. The caller must not modify the slice.
func FamilyIDs(db DB) []uint32 { return db.ids }

// RaftFamilyID returns the column family id of Raft's saved state.
func RaftFamilyID(db DB) uint32 { return db.raftID }

// HasShard reports whether shard s has a column family.
func HasShard(db DB, s int) bool { return s < len(db.families) && db.families[s] != nil }

// HasRaft reports whether Raft's saved state has a column family.
func HasRaft(db DB) bool { return db.raft != nil }

// AddFamilies creates the column families of Raft and of the given shards, unless they exist, and returns the new DB.
func AddFamilies(db DB, shards []int) (DB, error) {
	db.families = slices.Clone(db.families)
	db.ids = slices.Clone(db.ids)

	if db.raft == nil {
		family, err := db.rocks.CreateColumnFamily(db.options, raftFamily)
		if err != nil {
			return db, fmt.Errorf("%w: creating column family %s: %w", ErrStore, raftFamily, err)
		}
		db.raft = family
		db.raftID = family.ID()
	}

	for _, s := range shards {
		if db.families[s] != nil {
			continue
		}

		family, err := db.rocks.CreateColumnFamily(db.options, familyName(s))
		if err != nil {
			return db, fmt.Errorf("%w: creating column family %s: %w", ErrStore, familyName(s), err)
		}
		db.families[s] = family
		db.ids[s] = family.ID()
	}

	return db, nil
}

// RecreateFamily replaces the column family of shard s with an empty one, and deletes its files without reading them.
// It must not run concurrently with writes.
//
// The old handle stays usable for readers, because its files remain open. SwitchFamily releases it.
func RecreateFamily(db DB, s int) (DB, error) {
	name := db.families[s].Name()
	files := db.rocks.GetLiveFilesMetaData()
	if err := db.rocks.DropColumnFamily(db.families[s]); err != nil {
		return db, fmt.Errorf("%w: dropping column family %s: %w", ErrStore, name, err)
	}

	// Remove the dropped column family's files now. RocksDB would keep them until no DB value refers to the old handle,
	// which may be never. Users that are deleted later would then remain on disk in those files. A file that cannot be
	// removed now is removed at the next start.
	for _, f := range files {
		if f.ColumnFamilyName == name {
			_ = os.Remove(filepath.Join(db.dir, f.Name))
		}
	}

	family, err := db.rocks.CreateColumnFamily(db.options, name)
	if err != nil {
		return db, fmt.Errorf("%w: creating column family %s: %w", ErrStore, name, err)
	}

	db.families = slices.Clone(db.families)
	db.ids = slices.Clone(db.ids)
	db.families[s] = family
	db.ids[s] = family.ID()

	return db, nil
}

// RecreateRaft replaces Raft's column family with an empty one. The old handle is destroyed, so it must not be in use.
func RecreateRaft(db DB) (DB, error) {
	if err := db.rocks.DropColumnFamily(db.raft); err != nil {
		return db, fmt.Errorf("%w: dropping column family %s: %w", ErrStore, raftFamily, err)
	}
	db.raft.Destroy()
	db.raft = nil

	family, err := db.rocks.CreateColumnFamily(db.options, raftFamily)
	if err != nil {
		return db, fmt.Errorf("%w: creating column family %s: %w", ErrStore, raftFamily, err)
	}
	db.raft = family
	db.raftID = family.ID()

	return db, nil
}

// SwitchFamily returns db with shard s switched to the column family in renewed, a result of RecreateFamily.
//
// Once nothing refers to the old handle, a finalizer destroys it, which frees the old column family's disk space.
// Readers on other goroutines must therefore keep their handle alive during each call into RocksDB.
func SwitchFamily(db, renewed DB, s int) DB {
	runtime.SetFinalizer(db.families[s], (*grocksdb.ColumnFamilyHandle).Destroy)

	db.families = slices.Clone(db.families)
	db.ids = slices.Clone(db.ids)
	db.families[s] = renewed.families[s]
	db.ids[s] = renewed.ids[s]

	return db
}
