package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sort"

	"tandem/node/wal/format"
	"tandem/shard/space"
)

// windowBytes is how much of a segment is read at a time.
const windowBytes = 64 * format.BlockSize

// ErrCorrupt reports an unreadable part of the WAL that is known to have been durable, so no crash explains it.
var ErrCorrupt = errors.New("the WAL is damaged")

// Reader is a read position in the WAL. The WAL may be appended to and pruned while it is read. A reader must be
// closed with CloseReader.
type Reader struct {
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

// OpenReader opens the WAL for reading at the first intact, unpruned batch whose sequence number is at least from. If
// there is none, the reader is at the end of the log. Begin must have been called.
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

	// Find the last segment whose first batch is not after from. If a segment's first batch cannot be read, the search
	// continues among the earlier segments.
	block := make([]byte, format.BlockSize)
	tooNew := sort.Search(len(numbers), func(i int) bool {
		f, openErr := openFile(SegmentPath(db.Dir, numbers[i]), os.O_RDONLY)
		if openErr != nil {
			if !errors.Is(openErr, fs.ErrNotExist) {
				err = cmp.Or(err, openErr)
			}
			return true
		}
		defer closeFile(f)

		n, readErr := readAt(f, block, format.BlockSize)
		err = cmp.Or(err, readErr)
		first := format.SequenceOf(block[:n], r.logID, numbers[i])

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

		path := SegmentPath(db.Dir, number)
		r.file, err = openFile(path, os.O_RDONLY)
		r.open = err == nil
		if errors.Is(err, fs.ErrNotExist) { // the segment was pruned after it was listed
			continue
		}
		if err != nil {
			return fail(err)
		}

		// Look for the batch by binary search within the segment, which reads about ten blocks.
		start := 1 + sort.Search(space.MaxSegmentBytes/format.BlockSize, func(i int) bool {
			n, readErr := readAt(r.file, block, int64(1+i)*format.BlockSize)
			err = cmp.Or(err, readErr)
			sequence := format.SequenceOf(block[:n], r.logID, number)

			return sequence == 0 || sequence >= from
		})
		n, blockErr := readAt(r.file, block, int64(start)*format.BlockSize)
		window := make([]byte, format.First(block[:n], r.logID, number).Want*format.BlockSize)
		n, windowErr := readAt(r.file, window, int64(start)*format.BlockSize)
		if err := cmp.Or(err, blockErr, windowErr); err != nil {
			return fail(err)
		}
		first := format.First(window[:n], r.logID, number)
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

		header, _ := format.ReadHeader(data)
		r.last = max(r.last, header.Flushed)
		for _, piece := range format.Scan(data, format.Classify(data, r.logID, number, 0)).Pieces {
			if piece.Kind != format.Whole {
				continue
			}
			if piece.Sequence >= from {
				r.next = piece.Block
				return r, nil
			}

			r.next = piece.Block + format.BlocksOf(len(piece.Batch))
			r.last = piece.Sequence
		}
	}

	return r, nil
}

// CloseReader closes a reader. It accepts the zero value.
func CloseReader(r Reader) {
	if r.open {
		closeFile(r.file)
	}
}

// NextBatch returns the next batch of the WAL, or nil at its current end. A later call may then return more. It returns
// ErrCorrupt if the next batch was stored but is unreadable.
func NextBatch(r Reader) (Reader, []byte, error) {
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
		first := format.First(r.window, r.logID, r.number)
		complete := false
		if first.Blocks == 0 {
			_, err := os.Stat(SegmentPath(r.dir, r.number+1))
			complete = err == nil

			if r.buffer == nil {
				r.buffer = make([]byte, windowBytes)
			}
			offset := int64(r.next) * format.BlockSize
			n, err := readAt(r.file, r.buffer, offset)
			r.window = r.buffer[:n]
			first = format.First(r.window, r.logID, r.number)

			size := first.Want * format.BlockSize
			if err == nil && first.Blocks == 0 && size > n { // the batch is larger than the buffer
				large := make([]byte, size)
				n, err = readAt(r.file, large, offset)
				r.window = large[:n]
				first = format.First(r.window, r.logID, r.number)
			}
			if err != nil {
				return r, nil, err
			}
		}

		if first.Blocks > 0 {
			r.window = r.window[first.Blocks*format.BlockSize:]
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
					return r, nil, fmt.Errorf("%w: WAL segment %d was pruned while being read", ErrIO, r.number)
				}
				if err != nil {
					return r, nil, err
				}
				rest = data[min(r.next*format.BlockSize, len(data)):]
			}

			if format.First(rest, r.logID, r.number).Blocks > 0 { // a batch was appended since the window was read
				r.window = nil
				continue
			}

			// Gaps are normal among the batches that are being appended. In a complete segment they have two possible
			// causes: corruption, or an earlier process that crashed during those appends. After such a crash, the next
			// segment's header records their sequence numbers as flushed.
			newest, proven := format.LastSequence(rest, r.logID, r.number)
			corrupt := proven > r.last
			if complete && !corrupt && newest > r.last {
				data, err := readFile(SegmentPath(r.dir, r.number+1))
				header, ok := format.ReadHeader(data)
				corrupt = err != nil || !ok || header.Flushed < newest
			}
			if corrupt {
				return r, nil, fmt.Errorf("%w: the data after batch %d in %s is unreadable", ErrCorrupt, r.last, path)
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
