package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sort"

	"tandem/node/wal"
	"tandem/shard/space"
)

// windowBytes is how much of a segment is read at a time.
const windowBytes = 64 * wal.BlockSize

// ErrLogCorrupt reports an unreadable part of the WAL that is known to have been durable, so no crash explains it.
var ErrLogCorrupt = errors.New("the WAL is damaged")

// LogReader is a read position in the WAL. The WAL may be appended to and pruned while it is read. A reader must be
// closed with CloseLog.
type LogReader struct {
	dir    string
	logID  uint64
	number uint64 // number of the open segment; if none is open, of the segment to open next
	file   file
	open   bool
	next   int    // index of the block at which the next batch starts
	window []byte // data that is already read, from the start of the next batch on
	buffer []byte // the memory that window points into
	last   uint64 // sequence number of the last batch read or skipped
}

// OpenLog opens the WAL for reading at the first intact, unpruned batch whose sequence number is at least from. If
// there is none, the reader is at the end of the log. BeginLog must have been called.
func OpenLog(db DB, from uint64) (LogReader, error) {
	r := LogReader{dir: db.dir, number: 1}
	fail := func(err error) (LogReader, error) {
		if r.open {
			closeFile(r.file)
		}
		return LogReader{}, fmt.Errorf("%w: opening the WAL at batch %d: %w", ErrStore, from, err)
	}

	numbers, _, err := listSegments(db.dir)
	if err != nil {
		return fail(err)
	}

	// The log's id comes from the database, so a segment with a corrupt header can still be read.
	note, err := readLogNote(db)
	if err != nil {
		return fail(err)
	}
	r.logID = note.LogID

	// Find the last segment whose first batch is not after from. If a segment's first batch cannot be read, the search
	// continues among the earlier segments.
	block := make([]byte, wal.BlockSize)
	tooNew := sort.Search(len(numbers), func(i int) bool {
		f, openErr := openFile(SegmentPath(db.dir, numbers[i]), os.O_RDONLY)
		if openErr != nil {
			if !errors.Is(openErr, fs.ErrNotExist) {
				err = cmp.Or(err, openErr)
			}
			return true
		}
		defer closeFile(f)

		n, readErr := readAt(f, block, wal.BlockSize)
		err = cmp.Or(err, readErr)
		first := wal.SequenceOf(block[:n], r.logID, numbers[i])

		return first == 0 || first > from
	})
	if err != nil {
		return fail(err)
	}

	for _, number := range numbers[max(tooNew-1, 0):] {
		if r.open {
			closeFile(r.file)
		}
		r.number = number
		r.next = 1

		path := SegmentPath(db.dir, number)
		r.file, err = openFile(path, os.O_RDONLY)
		r.open = err == nil
		if errors.Is(err, fs.ErrNotExist) { // the segment was pruned after it was listed
			continue
		}
		if err != nil {
			return fail(err)
		}

		// Look for the batch by binary search within the segment, which reads about ten blocks.
		start := 1 + sort.Search(space.MaxSegmentBytes/wal.BlockSize, func(i int) bool {
			n, readErr := readAt(r.file, block, int64(1+i)*wal.BlockSize)
			err = cmp.Or(err, readErr)
			sequence := wal.SequenceOf(block[:n], r.logID, number)

			return sequence == 0 || sequence >= from
		})
		n, blockErr := readAt(r.file, block, int64(start)*wal.BlockSize)
		window := make([]byte, wal.First(block[:n], r.logID, number).Want*wal.BlockSize)
		n, windowErr := readAt(r.file, window, int64(start)*wal.BlockSize)
		if err := cmp.Or(err, blockErr, windowErr); err != nil {
			return fail(err)
		}
		first := wal.First(window[:n], r.logID, number)
		if first.Blocks > 0 && first.Sequence >= from && number > note.Void {
			r.next = start
			r.window = window[:n]
			return r, nil
		}

		// The binary search failed: the batch is not intact or not in this segment, or corruption misled the search.
		// Or an earlier process wrote the segment, so the batch may be part of a torn tail. Read the whole segment. If
		// no batch qualifies, the reader ends up after the last intact batch, where the next one will be appended.
		data, err := readFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fail(err)
		}

		header, _ := wal.ReadHeader(data)
		r.last = max(r.last, header.Flushed)
		for _, piece := range wal.Scan(data, wal.Classify(data, r.logID, number, 0)).Pieces {
			if piece.Kind != wal.Whole {
				continue
			}
			if piece.Sequence >= from {
				r.next = piece.Block
				return r, nil
			}

			r.next = piece.Block + wal.BlocksOf(len(piece.Batch))
			r.last = piece.Sequence
		}
	}

	return r, nil
}

// CloseLog closes a reader. It accepts the zero value.
func CloseLog(r LogReader) {
	if r.open {
		closeFile(r.file)
	}
}

// NextBatch returns the next batch of the WAL, or nil at its current end. A later call may then return more. It returns
// ErrLogCorrupt if the next batch was stored but is unreadable.
func NextBatch(r LogReader) (LogReader, []byte, error) {
	for {
		if !r.open {
			f, err := openFile(SegmentPath(r.dir, r.number), os.O_RDONLY)
			if errors.Is(err, fs.ErrNotExist) {
				return r, nil, nil
			}
			if err != nil {
				return r, nil, err
			}

			r.file = f
			r.open = true
			r.next = 1
			r.window = nil
		}

		// Refill r.window from the file, unless it starts with an intact batch. Before reading, check whether the next
		// segment exists: if so, the current segment is complete and nothing more will be appended to it.
		first := wal.First(r.window, r.logID, r.number)
		complete := false
		if first.Blocks == 0 {
			_, err := os.Stat(SegmentPath(r.dir, r.number+1))
			complete = err == nil

			if r.buffer == nil {
				r.buffer = make([]byte, windowBytes)
			}
			offset := int64(r.next) * wal.BlockSize
			n, err := readAt(r.file, r.buffer, offset)
			r.window = r.buffer[:n]
			first = wal.First(r.window, r.logID, r.number)

			size := first.Want * wal.BlockSize
			if err == nil && first.Blocks == 0 && size > n { // the batch is larger than the buffer
				large := make([]byte, size)
				n, err = readAt(r.file, large, offset)
				r.window = large[:n]
				first = wal.First(r.window, r.logID, r.number)
			}
			if err != nil {
				return r, nil, err
			}
		}

		if first.Blocks > 0 {
			r.window = r.window[first.Blocks*wal.BlockSize:]
			r.next += first.Blocks
			r.last = first.Sequence
			return r, first.Batch, nil
		}

		// No intact batch starts at r.next. If that block is not the segment's footer, it is either the end of the
		// segment's data or corrupt. It is corrupt if later blocks prove that it was durable.
		if !first.Closed {
			path := SegmentPath(r.dir, r.number)
			rest := r.window // if the segment is still being written, checking the window is enough
			if complete {
				data, err := readFile(path)
				if errors.Is(err, fs.ErrNotExist) {
					return r, nil, fmt.Errorf("%w: WAL segment %d was pruned while being read", ErrStore, r.number)
				}
				if err != nil {
					return r, nil, err
				}
				rest = data[min(r.next*wal.BlockSize, len(data)):]
			}

			if wal.First(rest, r.logID, r.number).Blocks > 0 { // a batch was appended since the window was read
				r.window = nil
				continue
			}

			// Gaps are normal among the batches that are being appended. In a complete segment they have two possible
			// causes: corruption, or an earlier process that crashed during those appends. After such a crash, the next
			// segment's header records their sequence numbers as flushed.
			newest, proven := wal.LastSequence(rest, r.logID, r.number)
			corrupt := proven > r.last
			if complete && !corrupt && newest > r.last {
				data, err := readFile(SegmentPath(r.dir, r.number+1))
				header, ok := wal.ReadHeader(data)
				corrupt = err != nil || !ok || header.Flushed < newest
			}
			if corrupt {
				return r, nil, fmt.Errorf("%w: the data after batch %d in %s is unreadable", ErrLogCorrupt, r.last, path)
			}

			if !complete {
				r.window = nil
				return r, nil, nil
			}
			r.last = max(r.last, newest)
		}

		closeFile(r.file)
		r.open = false
		r.number++
		r.window = nil
	}
}
