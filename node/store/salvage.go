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

// Salvage makes, in the directory to, a copy of the store in from without the table files that cannot be read. The copy
// consists of hard links, and its manifest keeps every other file on its level.
//
// RocksDB's own repair cannot do this. It puts all files on level 0, which is ordered by sequence numbers, and those of
// compacted files overlap: the repair then fails, or older values hide newer ones. Errors: ErrStore, or of the file
// system.
func Salvage(from, to string) error {
	if err := linkFiles(from, to); err != nil {
		return err
	}

	options := databaseOptions(Options{Data: to, CacheMB: 8})
	options.SetParanoidChecks(false)
	tables, families, err := listTables(to, options)
	if err != nil {
		return fmt.Errorf("%w: listing the table files: %w", ErrStore, err)
	}

	current, err := os.ReadFile(filepath.Join(to, "CURRENT"))
	if err != nil {
		return err
	}
	path := filepath.Join(to, strings.TrimSpace(string(current)))
	manifest, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	for _, table := range tables {
		readable, err := isReadable(to, table.Name, options)
		if err != nil {
			return fmt.Errorf("%w: checking %s: %w", ErrStore, table.Name, err)
		}
		if readable {
			continue
		}

		number, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(table.Name), tableSuffix), 10, 64)
		if err != nil {
			return fmt.Errorf("%w: the name of a table file: %w", ErrStore, err)
		}
		manifest = appendDeletion(manifest, families[table.ColumnFamilyName], table.Level, number)
	}

	return WriteWhole(path, manifest) // a new file: the link to the store's own manifest must not be written through
}

// listTables returns the table files of a store and the ids of its column families by name, without changing it.
func listTables(dir string, options *grocksdb.Options) ([]grocksdb.LiveFileMetadata, map[string]uint32, error) {
	names, err := grocksdb.ListColumnFamilies(options, dir)
	if err != nil {
		return nil, nil, err
	}
	each := slices.Repeat([]*grocksdb.Options{options}, len(names))
	db, handles, err := grocksdb.OpenDbForReadOnlyColumnFamilies(options, dir, names, each, false)
	if err != nil {
		return nil, nil, err
	}
	defer db.Close()

	ids := map[string]uint32{}
	for i, handle := range handles {
		ids[names[i]] = handle.ID()
		handle.Destroy()
	}
	return db.GetLiveFilesMetaData(), ids, nil
}

// isReadable tells whether RocksDB can read a table file of a directory. Its C interface has no reader for a single
// file, so this repairs a scratch store that has only this one: a repair moves what it cannot read out of the way.
func isReadable(dir, name string, options *grocksdb.Options) (bool, error) {
	scratch, err := os.MkdirTemp(dir, "check-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)

	linked := filepath.Join(scratch, name)
	err = os.Link(filepath.Join(dir, name), linked)
	if err == nil {
		err = grocksdb.RepairDb(scratch, options)
	}
	if err == nil {
		_, err = os.Stat(linked)
	}

	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// The format of a manifest, from db/log_format.h, db/version_edit.h and util/crc32c.h of RocksDB. It is a log of edits
// in blocks, and a reader skips the rest of a block from a header of zeros on.
const (
	manifestBlock    = 32 << 10
	manifestRecord   = 1 // the type of a record that is not fragmented
	manifestCRCDelta = 0xa282ead8
	editDeletedFile  = 6
	editColumnFamily = 200
)

// appendDeletion appends to a manifest, in a new block, the edit that removes a table file from its level.
func appendDeletion(manifest []byte, family uint32, level int, number uint64) []byte {
	record := []byte{manifestRecord}
	for _, field := range [...]uint64{editDeletedFile, uint64(level), number, editColumnFamily, uint64(family)} {
		record = binary.AppendUvarint(record, field)
	}
	masked := bits.RotateLeft32(crc32.Checksum(record, castagnoli), -15) + manifestCRCDelta

	manifest = append(manifest, make([]byte, manifestBlock-len(manifest)%manifestBlock)...)
	manifest = binary.LittleEndian.AppendUint32(manifest, masked)
	manifest = binary.LittleEndian.AppendUint16(manifest, uint16(len(record)-1))
	return append(manifest, record...)
}

// linkedCopyPrefix begins the name of the directory that LinkedCopy makes.
const linkedCopyPrefix = "look-"

// LinkedCopy makes, in a data folder, a folder with a copy of its database, of links to the files: what is opened and
// written there changes nothing of the database itself. Error: of the file system.
func LinkedCopy(folder string) (copied string, err error) {
	if _, err = CheckFormat(folder); err != nil {
		return "", err
	}

	copied, err = os.MkdirTemp(folder, linkedCopyPrefix)
	if err != nil {
		return "", err
	}
	return copied, linkFiles(folder, copied)
}

// linkFiles makes links in a folder to the files of the store in another. Error: of the file system.
func linkFiles(from, to string) error {
	list, err := os.ReadDir(from)
	errs := []error{err}
	for _, one := range list {
		if !one.Type().IsRegular() || one.Name() == "LOCK" {
			continue
		}
		if err := os.Link(filepath.Join(from, one.Name()), filepath.Join(to, one.Name())); !errors.Is(err,
			fs.ErrNotExist) {
			errs = append(errs, err) // RocksDB may remove a log that it has moved into files
		}
	}
	return errors.Join(errs...)
}
