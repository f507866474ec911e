package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"tandem/node/wal/format"
)

// windowBytes is how much of a segment is read at a time.
const windowBytes = 64 * format.BlockSize

// ErrCorrupt reports an unreadable part of the WAL that is known to have been durable, so no crash explains it.
var ErrCorrupt = errors.New("the WAL is damaged")

// Reader is a read position in the WAL. The WAL may be appended to and pruned while it is read. A reader must be closed
// with CloseReader. Use only the Reader that was returned last: copies share the file and the buffer.
type Reader struct {
	dir    string // the data directory
	logID  uint64
	number uint64 // number of the open segment; if none is open, of the segment to open next
	file   file
	open   bool   // file is valid
	next   int    // index of the block at which the next batch starts
	window []byte // data that is already read, from the start of the next batch on
	buffer []byte // the memory that window points into
	last   uint64 // sequence number of the last batch read or skipped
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
			err := openSegment(&r, r.number)
			if errors.Is(err, fs.ErrNotExist) {
				return r, nil, nil
			}
			if err != nil {
				return r, nil, err
			}
		}

		first, complete, err := peek(&r)
		switch {
		case err != nil:
			return r, nil, err
		case first.Blocks > 0:
			r.window = r.window[first.Blocks*format.BlockSize:]
			r.next += first.Blocks
			r.last = first.Sequence
			return r, first.Batch, nil
		case first.Closed:
			leaveSegment(&r)
			continue
		}

		// Neither a batch nor the footer starts at r.next. Only the blocks after this gap can tell the end of the
		// segment's data from corruption. While the segment is being written, those in the window are enough.
		rest := r.window
		if complete {
			data, err := readFile(SegmentPath(r.dir, r.number))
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

		newest, proven := format.LastSequence(rest, r.logID, r.number)
		switch {
		case proven > r.last: // a later block proves that the missing batch was durable
			return r, nil, gapError(&r)

		case !complete: // gaps are normal among the batches that are being appended
			r.window = nil
			return r, nil, nil

		case newest > r.last:
			// The batches after the gap are a torn tail only if their writer crashed. The next process has then
			// recorded their sequence numbers as flushed, in the header of its first segment.
			data, err := readFile(SegmentPath(r.dir, r.number+1))
			header, ok := format.ReadHeader(data)
			if isTornTail := err == nil && ok && header.Flushed >= newest; !isTornTail {
				return r, nil, gapError(&r)
			}
			r.last = newest
		}
		leaveSegment(&r)
	}
}

// peek decodes what starts at r.next, without advancing. Unless the window begins with an intact batch, it refills the
// window from the file. complete then reports whether the writer had left the segment before that read.
func peek(r *Reader) (first format.Next, complete bool, err error) {
	first = format.First(r.window, r.logID, r.number)
	if first.Blocks > 0 {
		return first, false, nil
	}

	// Look for the next segment before reading. In the other order, a batch that was appended in between would be
	// missing from a segment that counts as complete.
	_, err = os.Stat(SegmentPath(r.dir, r.number+1))
	complete = err == nil

	if r.buffer == nil {
		r.buffer = make([]byte, windowBytes)
	}
	offset := int64(r.next) * format.BlockSize
	n, err := readAt(r.file, r.buffer, offset)
	r.window = r.buffer[:n]
	first = format.First(r.window, r.logID, r.number)

	size := first.Want * format.BlockSize
	if exceedsWindow := first.Blocks == 0 && size > n; exceedsWindow && err == nil {
		large := make([]byte, size)
		n, err = readAt(r.file, large, offset)
		r.window = large[:n]
		first = format.First(r.window, r.logID, r.number)
	}

	return first, complete, err
}

// openSegment closes the reader's segment, if any, and moves it to the first batch of another.
func openSegment(r *Reader, number uint64) (err error) {
	if r.open {
		closeFile(r.file)
	}
	r.number = number
	r.next = headerBlocks
	r.window = nil

	r.file, err = openFile(SegmentPath(r.dir, number), os.O_RDONLY)
	r.open = err == nil

	return err
}

// leaveSegment closes the reader's segment, so that it continues with the following one.
func leaveSegment(r *Reader) {
	closeFile(r.file)
	r.open = false
	r.number++
	r.window = nil
}

// gapError returns the error for a stored batch that should start at r.next.
func gapError(r *Reader) error {
	return fmt.Errorf("%w: the data after batch %d in %s is unreadable", ErrCorrupt, r.last, SegmentPath(r.dir, r.number))
}
