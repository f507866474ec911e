package store

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/node/wal"
)

// PurgeKey is the local key of the PurgeRecord.
const PurgeKey = "purge"

// PurgeRecord is the state of purging that survives restarts. A purge removes deleted users from the node's files.
type PurgeRecord struct {
	// Since is when the last complete purge started: no file contains data that was deleted before then. If there has
	// been no purge yet, Since is when the record was created.
	Since  time.Time
	Purged bool // at least one purge has completed
}

// EncodePurge encodes the value of PurgeKey: Since in Unix ms (8 bytes, big-endian), then Purged (1 byte).
func EncodePurge(r PurgeRecord) []byte {
	value := binary.BigEndian.AppendUint64(nil, uint64(r.Since.UnixMilli()))
	if r.Purged {
		return append(value, 1)
	}

	return append(value, 0)
}

// ReadPurge decodes the value of PurgeKey.
func ReadPurge(value []byte) (PurgeRecord, error) {
	const sinceSize = 8
	if len(value) != sinceSize+1 {
		return PurgeRecord{}, fmt.Errorf("%w: the stored record of the last purge has %d bytes, expected 9",
			ErrStore, len(value))
	}

	since := time.UnixMilli(int64(binary.BigEndian.Uint64(value)))

	return PurgeRecord{Since: since, Purged: value[sinceSize] == 1}, nil
}

// StoreDirs returns the directories from which a purge removes files.
func StoreDirs(dir string) []string { return []string{dir, filepath.Join(dir, wal.DirName)} }

// ForeignDirs returns the subdirectories of a data directory that are not part of the store, such as stores that were
// set aside. They may contain users, and purges do not touch them.
func ForeignDirs(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	// The WAL is part of the store. The other two come with a mount point or an account's home, and hold no users.
	expected := []string{wal.DirName, "lost+found", ".ssh"}

	var others []string
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(expected, entry.Name()) {
			others = append(others, filepath.Join(dir, entry.Name()))
		}
	}

	return others, err
}

// StrayTables returns the table files in the data directory that are not part of the database: obsolete files that a
// scan still uses, and files that are being written.
func StrayTables(db DB) ([]string, error) {
	entries, err := os.ReadDir(db.dir)
	if err != nil {
		return nil, err
	}

	live := map[string]bool{}
	for _, f := range db.rocks.GetLiveFilesMetaData() {
		live[strings.TrimPrefix(f.Name, "/")] = true
	}

	var stray []string
	for _, entry := range entries {
		if tableFile.MatchString(entry.Name()) && !live[entry.Name()] {
			stray = append(stray, entry.Name())
		}
	}

	return stray, nil
}

// RemoveOrphanedTables has RocksDB delete the table files that nothing uses. A flush or a compaction leaves one behind
// if its column family is dropped meanwhile. RocksDB searches for them only every six hours, and when deletions resume.
func RemoveOrphanedTables(db DB) error {
	if err := db.rocks.DisableFileDeletions(); err != nil {
		return err
	}

	// The binding for RocksDB 9 lacks the parameter force, and this must compile with either.
	if before9, ok := any(db.rocks).(interface{ EnableFileDeletions(force bool) error }); ok {
		return before9.EnableFileDeletions(false)
	}

	return any(db.rocks).(interface{ EnableFileDeletions() error }).EnableFileDeletions()
}
