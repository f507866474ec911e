package cluster

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"tandem/cli/dev"
	"tandem/node/wal/format"
)

// This file inspects and modifies the files in a node's data directory.

// AsideMark is the name prefix of the subdirectories into which a node moves data that it can no longer use, such as a
// corrupt store.
const AsideMark = "set-aside-"

// FilesIn lists the files of the store in a data directory. It omits set-aside copies, which the node never reads, and
// files that vanish during the walk.
func FilesIn(dir string) []StoredFile {
	files := []StoredFile{}
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case d.IsDir() && path != dir && d.Name() != "wal":
			return fs.SkipDir
		case d.Type().IsRegular():
			if info, err := d.Info(); err == nil {
				files = append(files, StoredFile{strings.TrimPrefix(path, dir+"/"), info.Size()})
			}
		}
		return nil
	})
	return files
}

// InodeOf returns the inode number of a file.
func InodeOf(path string) (uint64, error) {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return stat.Ino, err
}

// PutByte overwrites one byte of a file.
func PutByte(path string, at int64, value byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFault, err)
	}
	defer file.Close()

	_, err = file.WriteAt([]byte{value}, at)
	return err
}

// DropAside deletes the unusable stores that a node has set aside (see AsideMark), as an operator would. It returns a
// line of text for each deleted store.
func DropAside(dir string) []string {
	stores, _ := filepath.Glob(filepath.Join(dir, AsideMark+"*")) // the pattern is well-formed

	lines := []string{}
	for _, store := range stores {
		if err := os.RemoveAll(store); err == nil {
			lines = append(lines, "removed "+filepath.Base(store))
		}
	}
	return lines
}

// Flipped describes a bit that bench flipped in a node's file to corrupt it.
type Flipped struct {
	Path     string
	Inode    uint64
	At       int64  // offset of the byte
	Was      byte   // the byte's original value
	Is       byte   // the byte's value after the flip
	Must     bool   // the node must detect the corruption if it starts and reads all its users
	Sequence uint64 // for a bit in the WAL, the sequence number of the batch that contains it
}

// flipBit flips one bit in a node's data directory, at a place that step s selects.
func flipBit(at Site, s Step) Note {
	dir := dev.DataDir(at.Plan, s.Node)
	file, found := pickFile(FilesIn(dir), s.File, s.Chance)
	path := filepath.Join(dir, file.Name)
	content, err := os.ReadFile(path)
	if !found || err != nil || len(content) == 0 {
		return Note{Text: fmt.Sprintf("no bit flipped: the %s file %q is missing or empty", s.File, file.Name)}
	}

	section := span{0, int64(len(content))}
	if s.File == FileTable {
		section, err = tableSection(content, s.Section)
		if err != nil {
			return Note{Err: err}
		}
	}

	offset, bit := pickBit(section, s.Section, s.Chance>>8)
	flip := Flipped{Path: path, At: offset, Was: content[offset], Is: content[offset] ^ 1<<bit, Must: mustBeDetected(s)}
	if s.File == FileLog {
		header, _ := format.ReadHeader(content)
		scanned := format.Scan(content, format.Classify(content, header.LogID, header.Segment, 0))
		flip.Sequence, flip.Must = batchAt(scanned, int(offset/format.BlockSize))
	}

	flip.Inode, err = InodeOf(path)
	if err == nil {
		err = PutByte(path, offset, flip.Is)
	}

	text := fmt.Sprintf("bit %d of byte %d in %s (%d bytes) %s", bit, offset, file.Name, len(content), s.Section)
	return Note{Text: text, Flip: flip, Err: err}
}

// mustBeDetected reports whether a node that starts and reads all its users must detect the bit that step s flips in a
// RocksDB file. The exceptions are the OPTIONS file, which RocksDB does not read, and a table's filter, which RocksDB
// ignores if it is unreadable.
func mustBeDetected(s Step) bool {
	return s.File != FileOptions && s.Section != sectionFilter
}

// batchAt returns the sequence number of the batch that contains a block of a WAL segment, or 0 if there is none.
// mustDetect reports whether a starting node must detect corruption in that batch. The node must if another batch
// follows, in this segment or the next. Corruption in the last batch cannot be told from a write that a crash
// interrupted.
func batchAt(content format.Content, block int) (sequence uint64, mustDetect bool) {
	for _, p := range content.Pieces {
		if p.Kind == format.Whole && p.Block <= block && block < p.Block+format.BlocksOf(len(p.Batch)) {
			return p.Sequence, p.Sequence < content.Last || content.Closed
		}
	}
	return 0, false
}

// FlippedFile returns the path of the file in a data directory that still contains a flipped bit. It returns "" if
// there is none, or if the bit is in a part of the WAL that has been flushed to RocksDB and is no longer read.
func FlippedFile(dir string, f Flipped) string {
	files := FilesIn(dir)

	var flushed uint64
	for _, file := range files {
		if FileKind(file.Name) != FileLog {
			continue
		}
		if content, err := os.ReadFile(filepath.Join(dir, file.Name)); err == nil {
			header, _ := format.ReadHeader(content)
			flushed = max(flushed, header.Flushed)
		}
	}

	for _, file := range files {
		path := filepath.Join(dir, file.Name)
		if inode, err := InodeOf(path); err != nil || inode != f.Inode {
			continue
		}

		content, err := os.ReadFile(path)
		stillFlipped := err == nil && int64(len(content)) > f.At && content[f.At] == f.Is
		if stillFlipped && (FileKind(file.Name) != FileLog || flushed < f.Sequence) {
			return path
		}
	}
	return ""
}

// loseUnsynced simulates a power loss: it truncates each file to a length between what was synced and what was written.
// It then resets the control file of the fault injection library (see shim.go), which ends the disk fault and makes the
// remaining bytes count as synced.
func loseUnsynced(dir, control string, random uint64) Note {
	state, err := ReadShim(control)

	truncated := []string{}
	for i, file := range FilesIn(dir) {
		if err != nil || FileKind(file.Name) == "" {
			continue
		}

		path := filepath.Join(dir, file.Name)
		inode, statErr := InodeOf(path)
		size := sizeAfterPowerLoss(file.Size, state.Synced[inode], random>>(i%32))
		if statErr == nil && size < file.Size {
			truncated = append(truncated, fmt.Sprintf("%s from %d to %d", file.Name, file.Size, size))
			err = os.Truncate(path, size)
		}
	}
	if err == nil {
		err = resetControl(control)
	}

	return Note{Text: fmt.Sprintf("%d system calls affected, files truncated: %v", state.Hits, truncated),
		Hits: state.Hits, Err: err}
}

// copySuffix is appended to the path of a data directory to get the path of its copy.
const copySuffix = ".copy"

// saveCopy copies a data directory, replacing any earlier copy.
func saveCopy(at Site, s Step) Note {
	dir := dev.DataDir(at.Plan, s.Node)
	if err := os.RemoveAll(dir + copySuffix); err != nil {
		return Note{Err: err}
	}
	return Note{Err: os.CopyFS(dir+copySuffix, os.DirFS(dir))}
}

// restoreCopy replaces a data directory with its copy. It also resets the control file of the fault injection library,
// whose entries describe the replaced files.
func restoreCopy(at Site, s Step) Note {
	dir := dev.DataDir(at.Plan, s.Node)
	if err := os.RemoveAll(dir); err != nil {
		return Note{Err: err}
	}
	if err := os.Rename(dir+copySuffix, dir); err != nil {
		return Note{Err: err}
	}
	return Note{Err: resetControl(ControlFile(at.Plan, s.Node))}
}

// ControlFile returns the path of the file that controls the fault injection library in a node (see shim.go).
func ControlFile(p dev.Plan, name string) string {
	return filepath.Join(p.Dir, name+".disk")
}
