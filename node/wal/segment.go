package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/internal/durable"
	"tandem/node/wal/format"
	"tandem/shard/space"
)

// The blocks of a segment that hold no batch: its first, and the one after its last batch.
const (
	headerBlocks = 1
	footerBlocks = 1
)

// initialBufferBytes is the size of a new Log's write buffer, which grows with the batches.
const initialBufferBytes = 256 << 10

// Flags for opening a segment for writing.
const (
	directFlags   = unix.O_RDWR | unix.O_DIRECT | unix.O_DSYNC // bypasses the page cache; writes are durable
	bufferedFlags = unix.O_RDWR                                // the fallback: each write is followed by a sync
)

// NextSegment closes the current segment and starts the next, with at least the given number of blocks (see also
// WithSegmentBytes). After an error the log must not be written again.
//
// Recovery depends on the order of the steps. The new file gets its header before it is renamed to its segment name.
// Before the new segment receives a batch, its existence is recorded in the previous segment's footer or in the
// database, so that recovery notices if the file is lost.
func NextSegment(previous Log, blocks int) (Log, error) {
	if previous.open {
		defer closeFile(previous.file)
	}

	l := previous
	l.open = false
	l.segment++
	l.next = headerBlocks

	fail := func(err error) (Log, error) {
		return l, fmt.Errorf("%w: starting WAL segment %d: %w", ErrIO, l.segment, err)
	}

	// Get a file that already has its full size and is synced. Appends then change no file system metadata, which would
	// slow their syncs.
	logDir := filepath.Join(l.db.Dir, DirName)
	temp := filepath.Join(logDir, newSegmentName)
	if err := clearPath(temp); err != nil { // a killed process may have left a file at this path
		return fail(err)
	}
	least := max(int64(blocks)*format.BlockSize, space.MinSegmentBytes)
	wanted := max(least, l.nextSegmentBytes)
	size := takeSpare(logDir, temp)
	if suitable := least <= size && size <= 2*wanted; !suitable { // a much larger file would waste space
		size = wanted
		if err := CreateZeroFile(temp, size); err != nil {
			return fail(err)
		}
	}
	l.blocks = int(size / format.BlockSize)

	if cap(l.buffer) < format.BlockSize {
		l.buffer = alignedBuffer(initialBufferBytes)
	}
	l.headerFlushed = l.note.Flushed
	header := format.Header{LogID: l.note.LogID, Segment: l.segment, Flushed: l.headerFlushed, Blocks: l.blocks}
	l.buffer = format.AppendHeader(l.buffer[:0], header)

	flags, err := writeHeader(temp, l.buffer)
	if err != nil {
		return fail(err)
	}
	l.direct = flags == directFlags

	path := SegmentPath(l.db.Dir, l.segment)
	if err := nameSegment(temp, path); err != nil {
		return fail(err)
	}
	l.file, err = openFile(path, flags)
	if err != nil {
		return fail(err)
	}
	l.open = true

	// Record that the new segment exists. The first segment since the process started is recorded in the database, and
	// each later one by the footer of the previous segment.
	if previous.open {
		l.buffer = format.AppendFooter(l.buffer[:0], l.note.LogID, previous.segment)
		err = writeAt(previous.file, l.buffer, int64(previous.next)*format.BlockSize)
		if err == nil && !previous.direct {
			err = syncFile(previous.file)
		}
	} else {
		l.note.Begun = l.segment
		err = l.db.SaveNote(l.note)
	}
	if err != nil {
		return fail(err)
	}

	return l, nil
}

// writeHeader durably writes the first block of a file, and returns the best flags with which that works.
func writeHeader(path string, block []byte) (flags int, err error) {
	for _, flags = range flagChoices(path) {
		var f file
		f, err = openFile(path, flags)
		if err == nil {
			err = writeAt(f, block, 0)
			if flags == bufferedFlags {
				err = errors.Join(err, syncFile(f))
			}
			closeFile(f)
		}

		// Most file systems without direct I/O fail the open or the write with EINVAL.
		if !errors.Is(err, unix.EINVAL) {
			break
		}
	}

	return flags, err
}

// nameSegment durably renames a prepared file to its segment's path. An existing file there was not created by this
// WAL, which uses no number twice, and must not be replaced.
func nameSegment(prepared, path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s was not created by this node: %w", path, errors.Join(err, fs.ErrExist))
	}

	return errors.Join(os.Rename(prepared, path), durable.SyncDir(filepath.Dir(path)))
}

// buffersDirectWrites reports whether writes to a file are known to pass through the page cache even if O_DIRECT is
// accepted. ext4 with data=journal says so from Linux 6.1 on. btrfs does it for files with checksums, without saying.
func buffersDirectWrites(system *unix.Statfs_t, stat *unix.Statx_t) bool {
	saysSo := stat.Mask&unix.STATX_DIOALIGN != 0 && stat.Dio_offset_align == 0

	return saysSo || system.Type == unix.BTRFS_SUPER_MAGIC
}

// flagChoices returns the flags to try for writing a segment, best first.
func flagChoices(path string) []int {
	var system unix.Statfs_t
	var stat unix.Statx_t
	_ = unix.Statfs(path, &system) // after an error of either call, its result says nothing
	_ = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_DIOALIGN, &stat)

	if buffersDirectWrites(&system, &stat) {
		return []int{bufferedFlags}
	}

	return []int{directFlags, bufferedFlags}
}

// takeSpare renames the spare file, if there is one, to path, where the pruning loop does not touch it. It returns the
// file's size, or 0 if there is no regular file.
func takeSpare(logDir, path string) int64 {
	if err := os.Rename(filepath.Join(logDir, spareName), path); err != nil {
		return 0
	}

	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}

	return info.Size()
}

// clearPath removes the file or link at path, if any. The WAL creates no directories there, so a directory is someone
// else's: it is renamed instead of removed, and the next start logs it as unexpected.
func clearPath(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && info.IsDir() {
		now := time.Now().UTC()
		return os.Rename(path, path+".kept-"+now.Format("20060102T150405.000000000Z"))
	}

	return errors.Join(err, os.Remove(path))
}

// CreateZeroFile creates a file of zeros and syncs it. An existing file is unlinked, never truncated. It may be a
// pruned segment whose rename is not durable yet, and a power loss would then bring the truncated file back as a
// segment.
func CreateZeroFile(path string, size int64) error {
	if err := clearPath(path); err != nil {
		return err
	}

	f, err := openFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY)
	if err != nil {
		return err
	}
	defer closeFile(f)

	zeros := make([]byte, min(size, 1<<20))
	for offset := int64(0); offset < size && err == nil; offset += int64(len(zeros)) {
		err = writeAt(f, zeros[:min(int64(len(zeros)), size-offset)], offset)
	}

	return errors.Join(err, syncFile(f))
}
