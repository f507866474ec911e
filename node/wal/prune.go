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

// PruneSegment removes a segment, or keeps its file as the spare. A segment that is already gone is not an error. The
// database must have flushed all its batches, and the older segments must be gone.
//
// The segment's name is removed durably before its file becomes the spare, which the writer may overwrite at any
// moment. Otherwise a power loss could bring back the old name with another segment's header. Syncing each removal also
// ensures that a power loss never leaves a gap between the remaining segments.
func PruneSegment(path string, asSpare bool) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	staged := filepath.Join(dir.Name(), stagedName)
	if asSpare {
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

	if gone || !asSpare {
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

	segments, flushed := describeSegments(dir, numbers)
	const now = 0 // see describeSegments
	n, freed := space.YieldLog(segments, flushed, now, bytes)

	// Oldest first, so that an interruption leaves no gap.
	for _, number := range numbers[:n] {
		if err := PruneSegment(SegmentPath(dir, number), false); err != nil {
			return 0, err
		}
	}

	return freed, DropSpare(dir)
}

// describeSegments returns what the first blocks of the given segments say about them, and the last batch that the
// database has flushed according to the newest. Times are relative to the present, and so negative.
func describeSegments(dir string, numbers []uint64) (segments []space.LogSegment, flushed uint64) {
	const neverFlushed = math.MaxUint64 // a segment with this last batch is kept

	// Go backwards, because a segment ends just before the first batch of a later one.
	var newest format.Header
	last := uint64(neverFlushed) // an upper bound on the sequence numbers in the segment
	segments = make([]space.LogSegment, len(numbers))

	for i, number := range slices.Backward(numbers) {
		path := SegmentPath(dir, number)
		head, info, err := readSegmentHead(path)
		header, ok := format.ReadHeader(head)
		if i == len(numbers)-1 {
			newest = header
		}

		readable := err == nil && ok
		belongs := header.LogID == newest.LogID && header.Segment == number
		if !readable || !belongs {
			segments[i].Last = neverFlushed
			continue
		}

		age := time.Since(info.ModTime())
		if age < 0 { // the clock was set back; count from now, or the disk would stay full until it has caught up
			_ = os.Chtimes(path, time.Time{}, time.Now())
		}
		segments[i] = space.LogSegment{Last: last, Bytes: info.Size(), Closed: -int64(age)}
		if first := format.SequenceOf(head[format.BlockSize:], header.LogID, number); first > 0 {
			last = first - 1
		}
	}

	return segments, newest.Flushed
}

// readSegmentHead returns a segment's header and the block after it.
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
