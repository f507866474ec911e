package store

import (
	"errors"
	"math"
	"os"
	"slices"
	"time"

	"tandem/node/wal"
	"tandem/shard"
)

// YieldWAL deletes optional WAL (shard.YieldLog) from a store that is not open, if its disk is short of room. It
// returns the bytes of the deleted segments. Opening a store needs free space, so a node could otherwise never start on
// a disk that its own WAL has filled.
func YieldWAL(dir string) (int64, error) {
	room := shard.Room(DiskSpace(DB{dir: dir}))
	if room >= 0 {
		return 0, nil
	}
	if _, err := CheckFormat(dir); err != nil {
		return 0, err
	}

	return yieldSegments(dir, -room)
}

// yieldSegments deletes the spare file, and as many optional segments as it takes to free the given bytes. The newest
// segment's header says what RocksDB has flushed. A segment that does not clearly belong to the same WAL stays, with
// all later ones, for recovery to judge.
func yieldSegments(dir string, bytes int64) (int64, error) {
	numbers, _, err := listSegments(dir)
	if err != nil || len(numbers) == 0 {
		return 0, err
	}

	var newest wal.Header
	segments := make([]shard.LogSegment, len(numbers))
	last := uint64(math.MaxUint64) // an upper bound on the sequence numbers in the segment

	for i, number := range slices.Backward(numbers) {
		segments[i].Last = math.MaxUint64

		head, info, err := readSegmentHead(SegmentPath(dir, number))
		header, ok := wal.ReadHeader(head)
		if i == len(numbers)-1 {
			newest = header
		}
		if err != nil || !ok || header.LogID != newest.LogID || header.Segment != number {
			continue
		}

		segments[i] = shard.LogSegment{Last: last, Bytes: info.Size(), Closed: -int64(time.Since(info.ModTime()))}
		if first := wal.SequenceOf(head[wal.BlockSize:], header.LogID, number); first > 0 {
			last = first - 1
		}
	}

	n, freed := shard.YieldLog(segments, newest.Flushed, 0, bytes)
	for _, number := range numbers[:n] {
		if err := PruneSegment(SegmentPath(dir, number), false); err != nil {
			return 0, err
		}
	}

	return freed, DropSpare(dir)
}

// readSegmentHead returns the header and the first block of a segment.
func readSegmentHead(path string) ([]byte, os.FileInfo, error) {
	head := make([]byte, 2*wal.BlockSize)
	f, err := os.Open(path)
	if err != nil {
		return head, nil, err
	}
	defer f.Close()

	info, statErr := f.Stat()
	_, err = f.ReadAt(head, 0)

	return head, info, errors.Join(statErr, err)
}
