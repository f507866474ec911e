package cluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"
)

// This file chooses where a disk fault strikes: which file and bit to corrupt, and how much unsynced data to lose. It
// does no I/O.

// The kinds of file in a data directory: WAL segments, and the files of RocksDB.
const (
	FileLog      = "log"
	FileTable    = "table"
	FileManifest = "manifest"
	FileCurrent  = "current"
	FileOptions  = "options"
)

// The sections of a table (SST) file.
const (
	sectionData   = "data"
	sectionFilter = "filter"
	sectionIndex  = "index"
	sectionFooter = "footer" // the locations of the metaindex block and the index block
	sectionMagic  = "magic"  // the format version and the magic number
)

// TableSections lists the sections of a table file in which a bit can be flipped.
var TableSections = []string{sectionData, sectionIndex, sectionFilter, sectionFooter, sectionMagic}

// FileKind returns the kind of a file, or "" if its name matches none.
func FileKind(name string) string {
	base := path.Base(name)
	switch {
	case strings.HasSuffix(base, ".wal") && base != "spare.wal" && base != "new.wal":
		return FileLog
	case strings.HasSuffix(base, ".sst"):
		return FileTable
	case strings.HasPrefix(base, "MANIFEST-"):
		return FileManifest
	case base == "CURRENT":
		return FileCurrent
	case strings.HasPrefix(base, "OPTIONS-"):
		return FileOptions
	}
	return ""
}

// StoredFile is a file in a data directory.
type StoredFile struct {
	Name string // relative to the directory
	Size int64
}

// pickFile chooses a non-empty file of a kind. For tables, every file is equally likely. For the WAL, it chooses the
// segment being written with probability 3/4, and otherwise a random segment. For other kinds it chooses the newest
// file, the only one in use.
func pickFile(files []StoredFile, kind string, random uint64) (StoredFile, bool) {
	candidates := slices.DeleteFunc(slices.Clone(files), func(f StoredFile) bool {
		return FileKind(f.Name) != kind || f.Size == 0
	})
	if len(candidates) == 0 {
		return StoredFile{}, false
	}

	// The numbers in the names have leading zeros, so this sorts by age.
	slices.SortFunc(candidates, func(a, b StoredFile) int {
		return cmp.Or(cmp.Compare(path.Base(a.Name), path.Base(b.Name)), cmp.Compare(a.Name, b.Name))
	})

	if kind == FileTable || kind == FileLog && random%4 == 0 {
		return candidates[random/4%uint64(len(candidates))], true
	}
	return candidates[len(candidates)-1], true
}

// span is a half-open range of bytes in a file.
type span struct{ from, to int64 }

// The layout of a table file in format version 5 (rocksdb/table/format.h). Its footer starts with 41 bytes: a checksum
// type, two block handles and padding. The format version and a magic number follow.
const (
	footerBytes  = 53
	magicBytes   = 12 // the combined size of the format version and the magic number
	tableMagic   = 0x88e241b785f4cff7
	blockTrailer = 5 // bytes after each block, for its compression type and checksum
	filterPrefix = "fullfilter."
)

// readHandle decodes a block handle, which is an offset and a size as varints, and returns the bytes after it. The
// block must not extend beyond limit.
func readHandle(b []byte, limit int64) (block span, rest []byte, ok bool) {
	offset, n := binary.Uvarint(b)
	size, m := binary.Uvarint(b[max(n, 0):])
	if n <= 0 || m <= 0 || offset > uint64(limit) || size > uint64(limit)-offset {
		return span{}, nil, false
	}
	return span{int64(offset), int64(offset + size)}, b[n+m:], true
}

// findFilterHandle searches a table's metaindex block for the filter's entry. It returns the bytes starting at the
// filter's block handle, or nil if there is no filter. Each entry starts with three varints: the lengths of the key
// prefix shared with the previous entry, of the rest of the key, and of the value. The rest of the key and the value
// follow.
func findFilterHandle(metaindex []byte) []byte {
	for len(metaindex) > 0 {
		shared, a := binary.Uvarint(metaindex)
		keyLen, b := binary.Uvarint(metaindex[max(a, 0):])
		valueLen, c := binary.Uvarint(metaindex[max(a, 0)+max(b, 0):])
		if a <= 0 || b <= 0 || c <= 0 || shared > 0 {
			return nil
		}

		entry := metaindex[a+b+c:]
		if keyLen > uint64(len(entry)) || valueLen > uint64(len(entry))-keyLen {
			return nil
		}

		if bytes.HasPrefix(entry[:keyLen], []byte(filterPrefix)) {
			return entry[keyLen:]
		}
		metaindex = entry[keyLen+valueLen:]
	}
	return nil
}

// tableSection locates a section of a table file. If section names the filter and the table has no filter, it returns
// the data section.
func tableSection(file []byte, section string) (span, error) {
	size := int64(len(file))
	if size < footerBytes || binary.LittleEndian.Uint64(file[size-8:]) != tableMagic {
		return span{}, fmt.Errorf("%w: the file to corrupt is not a RocksDB table file (%d bytes)", ErrFault, size)
	}

	footerStart := size - footerBytes
	limit := footerStart - blockTrailer
	metaindex, rest, hasMetaindex := readHandle(file[footerStart+1:], limit)
	index, padding, hasIndex := readHandle(rest, limit)
	if !hasMetaindex || !hasIndex {
		return span{}, fmt.Errorf("%w: the RocksDB table file to corrupt already has an invalid footer", ErrFault)
	}
	filter, _, hasFilter := readHandle(findFilterHandle(file[metaindex.from:metaindex.to]), limit)

	switch {
	case section == sectionFooter:
		return span{footerStart, size - int64(len(padding))}, nil
	case section == sectionMagic:
		return span{size - magicBytes, size}, nil
	case section == sectionIndex:
		return span{index.from, index.to + blockTrailer}, nil
	case section == sectionFilter && hasFilter:
		return span{filter.from, filter.to + blockTrailer}, nil
	case hasFilter:
		return span{0, min(filter.from, index.from)}, nil
	}
	return span{0, min(metaindex.from, index.from)}, nil
}

// pickBit chooses a byte in a span, and a bit in that byte. It avoids the three bits of a table's footer that may
// corrupt nothing: one extends the last varint with a zero from the padding, and two select a compatible format.
func pickBit(s span, section string, random uint64) (offset int64, bit uint) {
	offset, bit = s.from+int64((random>>3)%uint64(max(1, s.to-s.from))), uint(random&7)

	extendsVarint := section == sectionFooter && offset == s.to-1 && bit == 7
	lowersVersion := section == sectionMagic && offset == s.from && (bit == 0 || bit == 2)
	if extendsVarint || lowersVersion {
		bit = 1
	}
	return offset, bit
}

// sizeAfterPowerLoss chooses a file's size after a simulated power loss: between its synced size and its current size.
func sizeAfterPowerLoss(size int64, s Synced, random uint64) int64 {
	if !s.Known || s.Bytes >= size {
		return size
	}
	return s.Bytes + int64(random%uint64(size-s.Bytes+1))
}
