package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The WAL's directory within the data directory, and the files in it.
const (
	DirName       = "wal"
	segmentSuffix = ".wal"
	segmentFormat = "%010d" + segmentSuffix

	spareName      = "spare.wal"   // a file ready to be the next segment; pruning may add or remove it at any time
	stagedName     = "filling.wal" // the next spare.wal: a file being zeroed, or a segment just pruned
	newSegmentName = "new.wal"     // the segment being prepared; only the log's writer touches it
)

// scratchNames are the files that a killed process may leave among the segments. The next process reuses them.
var scratchNames = [...]string{spareName, stagedName, newSegmentName}

// SegmentPath returns the path of a WAL segment in a data directory.
func SegmentPath(dir string, number uint64) string {
	return filepath.Join(dir, DirName, fmt.Sprintf(segmentFormat, number))
}

// ListSegments returns the numbers of a data directory's WAL segments in ascending order, and the names of any
// unexpected entries in the WAL's directory.
func ListSegments(dir string) (numbers []uint64, unexpected []string, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, DirName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}

	for _, entry := range entries {
		name := entry.Name()
		number, err := strconv.ParseUint(strings.TrimSuffix(name, segmentSuffix), 10, 64)
		isSegment := err == nil && fmt.Sprintf(segmentFormat, number) == name // "2.wal" is none
		isScratch := slices.Contains(scratchNames[:], name) && entry.Type().IsRegular()

		switch {
		case isSegment:
			numbers = append(numbers, number)
		case !isScratch:
			unexpected = append(unexpected, name)
		}
	}
	slices.Sort(numbers)

	return numbers, unexpected, nil
}

// UnexpectedFiles returns the paths of the entries in the WAL's directory that are not part of the WAL.
func UnexpectedFiles(dir string) ([]string, error) {
	_, names, err := ListSegments(dir)

	var paths []string
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, DirName, name))
	}

	return paths, err
}

// SegmentsUpTo counts the WAL segments in a data directory whose number is at most last.
func SegmentsUpTo(dir string, last uint64) (int, error) {
	entries, err := os.ReadDir(filepath.Join(dir, DirName))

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

// Usage is the disk space that a WAL takes.
type Usage struct {
	Segments   int64 // number of files, apart from those that are waiting to be reused
	Bytes      int64 // their size
	SpareBytes int64 // size of the files that are waiting to be reused
}

// UsageOf measures the WAL in a data directory. Files that cannot be examined are left out.
func UsageOf(dir string) Usage {
	var u Usage

	entries, _ := os.ReadDir(filepath.Join(dir, DirName))
	for _, entry := range entries {
		info, err := entry.Info()
		switch {
		case err != nil: // the file was pruned since the directory was read
		case slices.Contains(scratchNames[:], entry.Name()):
			u.SpareBytes += info.Size()
		default:
			u.Segments++
			u.Bytes += info.Size()
		}
	}

	return u
}

// Remove deletes the WAL of a data directory. The unexpected entries, which ListSegments has just returned, stay, and
// the WAL's directory with them.
func Remove(dir string, unexpected []string) error {
	logDir := filepath.Join(dir, DirName)
	entries, err := os.ReadDir(logDir)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if name := entry.Name(); !slices.Contains(unexpected, name) {
			err = errors.Join(err, os.Remove(filepath.Join(logDir, name)))
		}
	}
	if err != nil || len(unexpected) > 0 {
		return err
	}

	return os.Remove(logDir)
}
