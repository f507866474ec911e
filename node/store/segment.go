package store

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/space"
)

// The WAL's directory within the data directory, and the files in it.
const (
	logDirName    = "wal"
	segmentSuffix = ".wal"
	segmentFormat = "%010d" + segmentSuffix

	spareName      = "spare.wal"   // a file ready to be the next segment; pruning may add or remove it at any time
	stagedName     = "filling.wal" // the next spare.wal: a file being zeroed, or a segment just pruned
	newSegmentName = "new.wal"     // the segment being prepared; only the log's writer touches it
)

// scratchNames are the files that a killed process may leave among the segments. The next process reuses them.
var scratchNames = [...]string{spareName, stagedName, newSegmentName}

// Flags for opening a segment for writing.
const (
	directFlags   = unix.O_RDWR | unix.O_DIRECT | unix.O_DSYNC // bypasses the page cache; writes are durable
	bufferedFlags = unix.O_RDWR                                // the fallback: each write is followed by a sync
)

// SegmentPath returns the path of a WAL segment in a data directory.
func SegmentPath(dir string, number uint64) string {
	return filepath.Join(dir, logDirName, fmt.Sprintf(segmentFormat, number))
}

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
	l.next = 1

	fail := func(err error) (Log, error) {
		return l, fmt.Errorf("%w: starting WAL segment %d: %w", ErrStore, l.segment, err)
	}

	// Get a file that already has its full size and is synced. Appends then change no file system metadata, which would
	// slow their syncs.
	logDir := filepath.Join(l.db.dir, logDirName)
	temp := filepath.Join(logDir, newSegmentName)
	if err := clearPath(temp); err != nil { // a killed process may have left a file at this path
		return fail(err)
	}
	least := max(int64(blocks)*wal.BlockSize, space.MinSegmentBytes)
	wanted := max(least, l.nextSegmentBytes)
	size := takeSpare(logDir, temp)
	if size < least || size > 2*wanted {
		size = wanted
		if err := CreateZeroFile(temp, size); err != nil {
			return fail(err)
		}
	}
	l.blocks = int(size / wal.BlockSize)

	if cap(l.buffer) < wal.BlockSize {
		l.buffer = alignedBuffer(256 << 10)
	}
	l.headerFlushed = l.note.Flushed
	header := wal.Header{LogID: l.note.LogID, Segment: l.segment, Flushed: l.headerFlushed, Blocks: l.blocks}
	l.buffer = wal.AppendHeader(l.buffer[:0], header)

	// Write the header. Most file systems without direct I/O fail the open or the write with EINVAL.
	var flags int
	var err error
	for _, flags = range flagChoices(temp) {
		var f file
		f, err = openFile(temp, flags)
		if err == nil {
			err = writeAt(f, l.buffer, 0)
			if flags == bufferedFlags {
				err = errors.Join(err, syncFile(f))
			}
			closeFile(f)
		}

		if !errors.Is(err, unix.EINVAL) {
			break
		}
	}
	if err != nil {
		return fail(err)
	}
	l.direct = flags == directFlags

	// Rename the file to its segment name. An existing file with that name was not created by this WAL, and must not be
	// replaced.
	path := SegmentPath(l.db.dir, l.segment)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fail(fmt.Errorf("%s was not created by this node: %w", path, errors.Join(err, fs.ErrExist)))
	}
	if err := errors.Join(os.Rename(temp, path), SyncDir(logDir)); err != nil {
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
		l.buffer = wal.AppendFooter(l.buffer[:0], l.note.LogID, previous.segment)
		err = writeAt(previous.file, l.buffer, int64(previous.next)*wal.BlockSize)
		if err == nil && !previous.direct {
			err = syncFile(previous.file)
		}
	} else {
		l.note.Begun = l.segment
		err = PutLocal(l.db, logNoteKey, encodeLogNote(l.note))
	}
	if err != nil {
		return fail(err)
	}

	return l, nil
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

// NeedsSpare reports whether the WAL lacks a spare: a preallocated file that saves the writer from zeroing its next
// segment itself. To create a spare, call CreateZeroFile with the returned path, then KeepSpare.
func NeedsSpare(dir string) (path string, lacks bool) {
	_, err := os.Lstat(filepath.Join(dir, logDirName, spareName))

	return filepath.Join(dir, logDirName, stagedName), err != nil
}

// KeepSpare makes the file at the path from NeedsSpare the spare. fillErr is the result of filling that file with
// zeros. If it is not nil, KeepSpare returns it and removes the file, which may be using the last free space.
func KeepSpare(dir string, fillErr error) error {
	staged := filepath.Join(dir, logDirName, stagedName)
	if fillErr != nil {
		return errors.Join(fillErr, os.RemoveAll(staged))
	}

	return os.Rename(staged, filepath.Join(dir, logDirName, spareName))
}

// DropSpare removes the spare file, and any unfinished one that a killed process left.
func DropSpare(dir string) error {
	logDir := filepath.Join(dir, logDirName)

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

// YieldWAL deletes optional WAL (space.YieldLog) from a store that is not open, if its disk is short of room. It
// returns the bytes of the deleted segments. Opening a store needs free space, so a node could otherwise never start on
// a disk that its own WAL has filled.
func YieldWAL(dir string) (int64, error) {
	room := space.Room(DiskSpace(DB{dir: dir}))
	if room >= 0 {
		return 0, nil
	}
	if _, err := CheckFormat(dir); err != nil {
		return 0, err
	}

	// Copies that were set aside yield first. The running node reports those that cannot be removed.
	_, _, _ = PruneAsideCopies(dir, shard.Ages{}, space.Forever, -room)

	return yieldSegments(dir, -space.Room(DiskSpace(DB{dir: dir})))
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
	segments := make([]space.LogSegment, len(numbers))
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

		age := time.Since(info.ModTime())
		if age < 0 { // the clock was set back; count from now, or the disk would stay full until it has caught up
			_ = os.Chtimes(SegmentPath(dir, number), time.Time{}, time.Now())
		}
		segments[i] = space.LogSegment{Last: last, Bytes: info.Size(), Closed: -int64(age)}
		if first := wal.SequenceOf(head[wal.BlockSize:], header.LogID, number); first > 0 {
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
