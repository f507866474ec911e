package wal

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tandem/node/wal/format"
	"tandem/shard/space"
)

// NeedsSpare reports whether the WAL lacks a spare: a preallocated file that saves the writer from zeroing its next
// segment itself. To create a spare, call CreateZeroFile with the returned path, then KeepSpare.
func NeedsSpare(dir string) (path string, lacks bool) {
	_, err := os.Lstat(filepath.Join(dir, DirName, spareName))

	return filepath.Join(dir, DirName, stagedName), err != nil
}

// KeepSpare makes the file at the path from NeedsSpare the spare. fillErr is the result of filling that file with
// zeros. If it is not nil, KeepSpare returns it and removes the file, which may be using the last free space.
func KeepSpare(dir string, fillErr error) error {
	staged := filepath.Join(dir, DirName, stagedName)
	if fillErr != nil {
		return errors.Join(fillErr, os.RemoveAll(staged))
	}

	return os.Rename(staged, filepath.Join(dir, DirName, spareName))
}

// DropSpare removes the spare file, and any unfinished one that a killed process left.
func DropSpare(dir string) error {
	logDir := filepath.Join(dir, DirName)

	return errors.Join(os.RemoveAll(filepath.Join(logDir, spareName)), os.RemoveAll(filepath.Join(logDir, stagedName)))
}

// PruneSegment removes a segment, or keeps its file as the spare. A segment that is already gone is not an error.
//
// The segment's name is removed durably before its file becomes the spare, which the writer may overwrite at any
// moment. Otherwise a power loss could bring back the old name with another segment's header. Syncing each removal also
// ensures that a power loss never leaves a gap between the remaining segments.
func PruneSegment(path string, spare bool) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	staged := filepath.Join(dir.Name(), stagedName)
	if spare {
		err = os.Rename(path, staged)
	} else {
		err = os.Remove(path)
	}
	gone := errors.Is(err, fs.ErrNotExist)
	if err != nil && !gone {
		return err
	}

	// Sync even if the segment was already gone: an earlier attempt may have removed it and then failed to sync.
	if err := dir.Sync(); err != nil {
		return err
	}

	if gone || !spare {
		return nil
	}

	return os.Rename(staged, filepath.Join(dir.Name(), spareName))
}

// YieldSegments deletes the spare file, and as many optional segments as it takes to free the given bytes. The newest
// segment's header says what RocksDB has flushed. A segment that does not clearly belong to the same WAL stays, with
// all later ones, for recovery to judge.
func YieldSegments(dir string, bytes int64) (int64, error) {
	numbers, _, err := ListSegments(dir)
	if err != nil || len(numbers) == 0 {
		return 0, err
	}

	var newest format.Header
	segments := make([]space.LogSegment, len(numbers))
	last := uint64(math.MaxUint64) // an upper bound on the sequence numbers in the segment

	for i, number := range slices.Backward(numbers) {
		segments[i].Last = math.MaxUint64

		head, info, err := readSegmentHead(SegmentPath(dir, number))
		header, ok := format.ReadHeader(head)
		if i == len(numbers)-1 {
			newest = header
		}
		if err != nil || !ok || header.LogID != newest.LogID || header.Segment != number {
			continue
		}

		age := time.Since(info.ModTime())
		if age < 0 { // the clock was set back; count from now, or the disk would stay full until it has caught up
			_ = os.Chtimes(SegmentPath(dir, number), time.Time{}, time.Now())
		}
		segments[i] = space.LogSegment{Last: last, Bytes: info.Size(), Closed: -int64(age)}
		if first := format.SequenceOf(head[format.BlockSize:], header.LogID, number); first > 0 {
			last = first - 1
		}
	}

	n, freed := space.YieldLog(segments, newest.Flushed, 0, bytes)
	for _, number := range numbers[:n] {
		if err := PruneSegment(SegmentPath(dir, number), false); err != nil {
			return 0, err
		}
	}

	return freed, DropSpare(dir)
}

// readSegmentHead returns the header and the first block of a segment.
func readSegmentHead(path string) ([]byte, os.FileInfo, error) {
	head := make([]byte, 2*format.BlockSize)
	f, err := os.Open(path)
	if err != nil {
		return head, nil, err
	}
	defer f.Close()

	info, statErr := f.Stat()
	_, err = f.ReadAt(head, 0)

	return head, info, errors.Join(statErr, err)
}
