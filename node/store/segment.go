package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
)

// beginning is a segment that is being begun.
type beginning struct {
	last   Log // in which the segment before it is open, or none
	log    Log
	folder string
	blocks int // that it is to have
	err    error
}

// segmentStages begin a segment: over a spare one, where there is one of its size. It has its header before it has its
// name, and before the first batch comes into it, it is noted that it was begun: so one that is gone is missed.
var segmentStages = [...]func(beginning) beginning{readySpare, noteTables, writeHeader, nameSegment, openNamed,
	noteSegment}

// NextSegment closes the segment that is written and begins the next one, with at least so many blocks. Error: as that
// of Store.
func NextSegment(l Log, blocks int) (Log, error) {
	b := beginning{last: l, log: l, folder: filepath.Join(l.folder, logFolder),
		blocks: max(blocks, SegmentBytes/wal.BlockSize)}
	b.log.open, b.log.segment = false, l.segment+1
	b.log.blocks, b.log.next = b.blocks, 1
	for _, stage := range segmentStages {
		if b.err == nil {
			b = stage(b)
		}
	}
	if l.open {
		closeFile(l.file)
	}
	if b.err != nil {
		b.err = fmt.Errorf("%w: beginning a segment of the WAL: %w", ErrStore, b.err)
	}
	return b.log, b.err
}

// makeFree removes a file, or a link. A folder is nothing that the log has made: it is kept under another name, which
// the next start tells of. Error: of the file system.
func makeFree(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && info.IsDir():
		now := time.Now().UTC()
		return os.Rename(path, path+".kept-"+now.Format("20060102T150405.000000000Z"))
	}
	return errors.Join(err, os.Remove(path))
}

// readySpare takes the spare segment, if there is one of the size that is needed, under a name of its own: from then on
// pruning may leave another one or remove it. Else it makes a segment, filled with zeros and synced: what is written
// over it later changes no file's size and takes no new place on the disk.
func readySpare(b beginning) beginning {
	path, size := filepath.Join(b.folder, makingName), int64(b.blocks)*wal.BlockSize
	if b.err = makeFree(path); b.err != nil { // of a process that has ended in the midst
		return b
	}
	if os.Rename(filepath.Join(b.folder, spareName), path) == nil {
		info, err := os.Lstat(path)
		if err == nil && info.Mode().IsRegular() && info.Size() == size {
			return b
		}
		if b.err = makeFree(path); b.err != nil {
			return b
		}
	}
	b.err = FillFile(path, size)
	return b
}

// FillFile creates a file of zeros, synced. A file that has the name is unlinked, never truncated: it may be a pruned
// segment that a power loss can still bring back under its old name. Error: of the file system.
func FillFile(path string, size int64) error {
	if err := makeFree(path); err != nil {
		return err
	}

	f, err := openFile(path, spareFlags)
	if err != nil {
		return err
	}
	zero := make([]byte, min(size, 1<<20))
	for at := int64(0); at < size && err == nil; at += int64(len(zero)) {
		err = writeTo(f, zero[:min(int64(len(zero)), size-at)], at)
	}
	err = errors.Join(err, syncFile(f))
	closeFile(f)
	return err
}

// LacksSpare tells whether no segment waits to be written, and where one is made (FillFile, SegmentBytes) before
// KeepSpare: who writes the log then need not wait for one.
func LacksSpare(folder string) (path string, lacks bool) {
	_, err := os.Lstat(filepath.Join(folder, logFolder, spareName))
	return filepath.Join(folder, logFolder, fillingName), err != nil
}

// KeepSpare lets the segment that was made wait to be written, or removes it if that has failed: it may take the last
// room that there is. Error: why.
func KeepSpare(folder string, failed error) error {
	path := filepath.Join(folder, logFolder, fillingName)
	if failed != nil {
		return errors.Join(failed, os.RemoveAll(path))
	}
	return os.Rename(path, filepath.Join(folder, logFolder, spareName))
}

// noteTables has the tables note up to which batch they have all, if that has changed, before a header says so.
func noteTables(b beginning) beginning {
	if l := &b.log; l.flushed != l.note.Flushed {
		l.note.Flushed, l.note.Begun = l.flushed, b.last.segment
		b.err = PutLocal(l.tables, logNoteKey, noteBytes(l.note))
	}
	return b
}

// writeHeader writes the header of the segment that is ready: by direct writes, where the file system takes them.
func writeHeader(b beginning) beginning {
	l := b.log
	if cap(l.buffer) < wal.BlockSize {
		l.buffer = alignedBytes(256 << 10)
	}
	l.header = l.note.Flushed
	l.buffer = wal.AppendHeader(l.buffer[:0], wal.Header{LogID: l.note.LogID, Segment: l.segment, Flushed: l.header,
		Blocks: b.blocks})
	for _, flags := range [...]int{directFlags, cachedFlags} {
		f, err := openFile(filepath.Join(b.folder, makingName), flags)
		if err == nil {
			err = writeTo(f, l.buffer, 0)
			if l.direct = flags == directFlags; !l.direct {
				err = errors.Join(err, syncFile(f))
			}
			closeFile(f)
		}
		if b.err = err; !errors.Is(err, unix.EINVAL) {
			break
		}
	}
	b.log = l
	return b
}

// nameSegment gives the segment the next number. Whatever has that name already is not the log's, and stays.
func nameSegment(b beginning) beginning {
	path := SegmentPath(b.log.folder, b.log.segment)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		b.err = fmt.Errorf("%s is there, which nobody but this node may make: %w", path, errors.Join(err, fs.ErrExist))
		return b
	}
	b.err = errors.Join(os.Rename(filepath.Join(b.folder, makingName), path), SyncFolder(b.folder))
	return b
}

// openNamed opens the segment by its name.
func openNamed(b beginning) beginning {
	flags := cachedFlags
	if b.log.direct {
		flags = directFlags
	}
	b.log.file, b.err = openFile(SegmentPath(b.log.folder, b.log.segment), flags)
	b.log.open = b.err == nil
	return b
}

// noteSegment notes that the segment was begun: in the footer of the one before it, or, of the first one of a start, in
// the tables.
func noteSegment(b beginning) beginning {
	l := b.log
	if !b.last.open {
		b.log.note.Begun = l.segment
		b.err = PutLocal(l.tables, logNoteKey, noteBytes(b.log.note))
		return b
	}
	l.buffer = wal.AppendFooter(l.buffer[:0], l.note.LogID, b.last.segment)
	b.err = writeTo(b.last.file, l.buffer, int64(b.last.next)*wal.BlockSize)
	if b.err == nil && !b.last.direct {
		b.err = syncFile(b.last.file)
	}
	b.log = l
	return b
}

// PruneSegment removes a segment, or keeps its file as the spare. A segment that is already gone is not an error.
//
// The segment's name is durably gone before its file becomes the spare, which the writer may overwrite at any moment.
// Otherwise a power loss could bring the name back with another segment's header. Syncing each removal also means that
// a power loss never leaves a gap between the remaining segments. Error: of the file system.
func PruneSegment(path string, spare bool) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	staged := filepath.Join(dir.Name(), fillingName)
	if spare {
		err = os.Rename(path, staged)
	} else {
		err = os.Remove(path)
	}
	gone := errors.Is(err, fs.ErrNotExist)
	if err != nil && !gone {
		return err
	}

	// Also if it was already gone: an earlier attempt may have failed at this step.
	if err = dir.Sync(); err != nil {
		return err
	}

	if gone || !spare {
		return nil
	}
	return os.Rename(staged, filepath.Join(dir.Name(), spareName))
}

// DropSpare removes the segment that waits to be written over, if there is one, and one that was being made when a
// process ended. Error: of the file system.
func DropSpare(folder string) error {
	return errors.Join(os.RemoveAll(filepath.Join(folder, logFolder, spareName)),
		os.RemoveAll(filepath.Join(folder, logFolder, fillingName)))
}
