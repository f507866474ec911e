package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/linxGnu/grocksdb"
)

// SalvagePrefix starts the name of a temporary subdirectory of a data directory that is the target of Salvage.
const SalvagePrefix = "salvage-"

// Salvage copies the store in directory from to directory to, leaving out the unreadable table files. The copy
// is made by cloneFiles, and its manifest keeps every other file on its level.
//
// RocksDB's own repair is no substitute. It puts all files on level 0, where files are ordered by their sequence
// numbers. The sequence number ranges of compacted files overlap, so the repair fails, or older values hide newer ones.
func Salvage(from, to string) error {
	if err := cloneFiles(from, to); err != nil {
		return err
	}

	options := databaseOptions(NewOptions(), Options{}, grocksdb.NewLRUCache(8<<20))
	options.SetParanoidChecks(false)
	names, err := grocksdb.ListColumnFamilies(options, to)
	if err != nil {
		return fmt.Errorf("%w: listing the column families: %w", ErrStore, err)
	}

	return omitUnreadable(to, options, names)
}

// omitUnreadable removes the unreadable table files of the named column families from dir and its manifest. dir must
// be a temporary copy, because an error may leave it incomplete.
func omitUnreadable(dir string, options *grocksdb.Options, names []string) error {
	tables, families, err := listTables(dir, options, names)
	if err != nil {
		return err
	}
	name, manifest, err := readManifest(dir)
	if err != nil {
		return err
	}

	for _, table := range tables {
		readable, err := isReadable(dir, table.Name, options)
		if err != nil {
			return fmt.Errorf("%w: checking %s: %w", ErrStore, table.Name, err)
		}
		if readable {
			continue
		}

		number, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(table.Name), tableSuffix), 10, 64)
		if err != nil {
			return fmt.Errorf("%w: parsing the name of a table file: %w", ErrStore, err)
		}
		manifest = appendDeletion(manifest, families[table.ColumnFamilyName], table.Level, number)
	}

	// A new file replaces the hard link, so the original is unchanged.
	return WriteFileAtomic(filepath.Join(dir, name), manifest)
}

// readManifest returns the name and the contents of a store's current manifest.
func readManifest(dir string) (name string, manifest []byte, err error) {
	current, err := os.ReadFile(filepath.Join(dir, "CURRENT"))
	if err != nil {
		return "", nil, err
	}
	name = strings.TrimSpace(string(current))
	manifest, err = os.ReadFile(filepath.Join(dir, name))

	return name, manifest, err
}

// listTables returns the table files and the ids of the named column families, without changing the store.
func listTables(dir string, options *grocksdb.Options,
	names []string) ([]grocksdb.LiveFileMetadata, map[string]uint32, error) {
	perFamily := slices.Repeat([]*grocksdb.Options{options}, len(names))
	db, handles, err := grocksdb.OpenDbForReadOnlyColumnFamilies(options, dir, names, perFamily, false)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: listing the table files: %w", ErrStore, err)
	}
	defer db.Close()

	ids := map[string]uint32{}
	for i, handle := range handles {
		ids[names[i]] = handle.ID()
		handle.Destroy()
	}

	return db.GetLiveFilesMetaData(), ids, nil
}

// checkPrefix starts the name of the scratch store that isReadable makes in a temporary copy.
const checkPrefix = "check-"

// isReadable reports whether RocksDB can read a table file of a directory. RocksDB's C interface cannot read a single
// file, so isReadable runs a repair on a scratch store that has only this file. If the file is unreadable, the repair
// moves it away, and dir loses it.
func isReadable(dir, name string, options *grocksdb.Options) (bool, error) {
	scratch, err := os.MkdirTemp(dir, checkPrefix)
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)

	path, moved := filepath.Join(dir, name), filepath.Join(scratch, name)
	err = os.Rename(path, moved)
	if err == nil {
		err = grocksdb.RepairDb(scratch, options)
	}
	if err == nil {
		err = os.Rename(moved, path)
	}

	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}

	return err == nil, err
}

// Constants of RocksDB's manifest format, from db/log_format.h, db/version_edit.h and util/crc32c.h. A manifest is a
// log of edits, split into blocks. A record header of zeros makes a reader skip to the next block.
const (
	manifestBlock    = 32 << 10
	manifestRecord   = 1 // the type of a record that is not fragmented
	manifestCRCDelta = 0xa282ead8
	editDeletedFile  = 6
	editColumnFamily = 200
)

// appendDeletion appends an edit that removes a table file from its level. The edit starts a new block, so that it
// never has to be fragmented. Its record is a masked CRC (4 bytes), the edit's length (2), the type (1) and the edit.
func appendDeletion(manifest []byte, family uint32, level int, number uint64) []byte {
	record := []byte{manifestRecord}
	for _, field := range [...]uint64{editDeletedFile, uint64(level), number, editColumnFamily, uint64(family)} {
		record = binary.AppendUvarint(record, field)
	}
	editSize := len(record) - 1 // the CRC covers the type, but the length does not

	masked := bits.RotateLeft32(crc32.Checksum(record, castagnoli), -15) + manifestCRCDelta // crc32c::Mask

	padding := manifestBlock - len(manifest)%manifestBlock
	manifest = append(manifest, make([]byte, padding)...)
	manifest = binary.LittleEndian.AppendUint32(manifest, masked)
	manifest = binary.LittleEndian.AppendUint16(manifest, uint16(editSize))

	return append(manifest, record...)
}
