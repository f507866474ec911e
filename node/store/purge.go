package store

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// PurgeKey is the local key of the PurgeRecord. Earlier releases ignore it.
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
	if len(value) != 9 {
		return PurgeRecord{}, fmt.Errorf("%w: the stored record of the last purge has %d bytes, expected 9",
			ErrStore, len(value))
	}

	since := time.UnixMilli(int64(binary.BigEndian.Uint64(value)))

	return PurgeRecord{Since: since, Purged: value[8] == 1}, nil
}

// SegmentsUpTo counts the WAL segments in a data directory whose number is at most last.
func SegmentsUpTo(dir string, last uint64) (int, error) {
	entries, err := os.ReadDir(filepath.Join(dir, logDirName))

	count := 0
	for _, entry := range entries {
		var number uint64
		_, err := fmt.Sscanf(entry.Name(), segmentFormat, &number)
		if err == nil && number <= last && entry.Name() == fmt.Sprintf(segmentFormat, number) {
			count++
		}
	}

	return count, err
}

// StoreDirs returns the directories from which a purge removes files.
func StoreDirs(dir string) []string { return []string{dir, filepath.Join(dir, logDirName)} }

// ForeignDirs returns the subdirectories of a data directory that are not part of the store, such as stores that were
// set aside. They may contain users, and purges do not touch them.
func ForeignDirs(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)

	var others []string
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != logDirName && entry.Name() != "lost+found" {
			others = append(others, filepath.Join(dir, entry.Name()))
		}
	}

	return others, err
}
