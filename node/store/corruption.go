package store

import (
	"errors"
	"fmt"
	"runtime"
	"strings"

	"tandem/shard"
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
// shards returned here must only be read with range deletions ignored, as the scans of Raw do.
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
