package store

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// PurgeKey is the store-local key of a PurgeRecord. Releases that do not know it ignore it.
const PurgeKey = "purge"

// PurgeRecord is what a store remembers about purges across restarts.
type PurgeRecord struct {
	// Since is when the last complete purge started: nothing deleted earlier is in a file. Before the first purge it is
	// when the store was first seen without a record.
	Since  time.Time
	Purged bool // there has been a complete purge
}

// PurgeBytes returns the value of PurgeKey: ms since 1970 in 8 bytes, big-endian, and 1 if there has been a purge.
func PurgeBytes(r PurgeRecord) []byte {
	value := binary.BigEndian.AppendUint64(nil, uint64(r.Since.UnixMilli()))
	if r.Purged {
		return append(value, 1)
	}

	return append(value, 0)
}

// ReadPurge is the inverse of PurgeBytes. Error: ErrStore.
func ReadPurge(value []byte) (PurgeRecord, error) {
	if len(value) != 9 {
		return PurgeRecord{}, fmt.Errorf("%w: the record of the last purge has %d bytes, expected 9", ErrStore, len(value))
	}

	return PurgeRecord{time.UnixMilli(int64(binary.BigEndian.Uint64(value))), value[8] == 1}, nil
}

// SegmentsUpTo returns how many segments of the WAL up to a number are in a data directory. Error: of the file system.
func SegmentsUpTo(folder string, last uint64) (int, error) {
	entries, err := os.ReadDir(filepath.Join(folder, logFolder))

	count := 0
	for _, entry := range entries {
		var number uint64
		_, bad := fmt.Sscanf(entry.Name(), segmentFormat, &number)
		if bad == nil && number <= last && entry.Name() == fmt.Sprintf(segmentFormat, number) {
			count++
		}
	}

	return count, err
}

// OwnFolders returns the directories of a data directory that a purge removes files from.
func OwnFolders(folder string) []string { return []string{folder, filepath.Join(folder, logFolder)} }

// OtherFolders returns the directories in a data directory that are not part of the store, such as stores that were
// set aside. They may hold users, and no purge touches them. Error: of the file system.
func OtherFolders(folder string) ([]string, error) {
	entries, err := os.ReadDir(folder)

	var others []string
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != logFolder && entry.Name() != "lost+found" {
			others = append(others, filepath.Join(folder, entry.Name()))
		}
	}

	return others, err
}
