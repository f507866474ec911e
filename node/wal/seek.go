package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"tandem/node/wal/format"
	"tandem/shard/space"
)

// OpenReader opens the WAL for reading at the first intact, unpruned batch whose sequence number is at least from. If
// there is none, the reader is at the end of the log. Begin must have been called.
//
// A repair opens the WAL once for each shard, so OpenReader avoids reading whole segments. It finds the segment and
// then the block by binary search, and scans a segment only if that fails.
func OpenReader(db Database, from uint64) (Reader, error) {
	r := Reader{dir: db.Dir, number: 1}
	fail := func(err error) (Reader, error) {
		if r.open {
			closeFile(r.file)
		}
		return Reader{}, fmt.Errorf("%w: opening the WAL at batch %d: %w", ErrIO, from, err)
	}

	numbers, _, err := ListSegments(db.Dir)
	if err != nil {
		return fail(err)
	}

	// The log's id comes from the database, so a segment with a corrupt header can still be read.
	note, err := db.ReadNote()
	if err != nil {
		return fail(err)
	}
	r.logID = note.LogID

	start, err := findSegment(&r, numbers, from)
	if err != nil {
		return fail(err)
	}

	for _, number := range numbers[start:] {
		err := openSegment(&r, number)
		if errors.Is(err, fs.ErrNotExist) { // the segment was pruned after it was listed
			continue
		}
		if err != nil {
			return fail(err)
		}

		block, window, err := findBatch(&r, from)
		if err != nil {
			return fail(err)
		}
		first := format.First(window, r.logID, number)
		found := first.Blocks > 0 && first.Sequence >= from
		mayBeTorn := number <= note.Void // an earlier process wrote it, so even an intact batch may be in a torn tail
		if found && !mayBeTorn {
			r.next = block
			r.window = window
			return r, nil
		}

		// The batch is not intact or not in this segment, or corruption has misled the search. Scan as recovery does.
		data, err := readFile(SegmentPath(db.Dir, number))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fail(err)
		}
		header, _ := format.ReadHeader(data) // without one, the zero value changes nothing
		r.last = max(r.last, header.Flushed)
		content := format.Scan(data, format.Classify(data, r.logID, number, 0))
		if skipTo(&r, content.Pieces, from) {
			return r, nil
		}
	}

	return r, nil
}

// findSegment returns the index in numbers of the last segment whose first batch is not after from, or else 0. A
// segment whose first batch is unreadable counts as too new, because starting too early only costs time.
func findSegment(r *Reader, numbers []uint64, from uint64) (int, error) {
	block := make([]byte, format.BlockSize)

	low, high := 0, len(numbers) // the segments before low are old enough, and those from high on are too new
	for low < high {
		middle := (low + high) / 2

		var first uint64 // stays 0 if the segment was pruned after it was listed
		f, err := openFile(SegmentPath(r.dir, numbers[middle]), os.O_RDONLY)
		if err == nil {
			n, err := readAt(f, block, headerBlocks*format.BlockSize)
			closeFile(f)
			if err != nil {
				return 0, err
			}
			first = format.SequenceOf(block[:n], r.logID, numbers[middle])
		} else if !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}

		if first == 0 || first > from {
			high = middle
		} else {
			low = middle + 1
		}
	}

	return max(low-1, 0), nil
}

// findBatch searches the open segment for the first block that does not belong to a batch before from. It returns that
// block's index, and the blocks of the batch that starts there, if any. The search reads about ten blocks.
func findBatch(r *Reader, from uint64) (index int, window []byte, err error) {
	block := make([]byte, format.BlockSize)

	// The blocks before low are too old. Those from high on are new enough, unreadable, or beyond the segment's data.
	low, high := headerBlocks, headerBlocks+space.MaxSegmentBytes/format.BlockSize
	for low < high {
		middle := (low + high) / 2
		n, err := readAt(r.file, block, int64(middle)*format.BlockSize)
		if err != nil {
			return 0, nil, err
		}

		if sequence := format.SequenceOf(block[:n], r.logID, r.number); sequence == 0 || sequence >= from {
			high = middle
		} else {
			low = middle + 1
		}
	}

	offset := int64(low) * format.BlockSize
	n, err := readAt(r.file, block, offset)
	if err != nil {
		return 0, nil, err
	}
	window = make([]byte, format.First(block[:n], r.logID, r.number).Want*format.BlockSize)
	n, err = readAt(r.file, window, offset)

	return low, window[:n], err
}

// skipTo moves a reader to the first intact batch among its segment's pieces whose sequence number is at least from. If
// there is none, the reader ends up after the last intact batch, where the next one will be appended.
func skipTo(r *Reader, pieces []format.Piece, from uint64) (found bool) {
	for _, piece := range pieces {
		if piece.Kind != format.Whole {
			continue
		}
		if piece.Sequence >= from {
			r.next = piece.Block
			return true
		}

		r.next = piece.Block + format.BlocksOf(len(piece.Batch))
		r.last = piece.Sequence
	}

	return false
}
