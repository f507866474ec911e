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

	"tandem/shard"
)

// Salvage copies the store in directory from to directory to, leaving out the unreadable table files. The copy
// consists of hard links, and its manifest keeps every other file on its level.
//
// RocksDB's own repair is no substitute. It puts all files on level 0, where files are ordered by their sequence
// numbers. The sequence number ranges of compacted files overlap, so the repair fails, or older values hide newer ones.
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
			return fmt.Errorf("%w: parsing the name of a table file: %w", ErrStore, err)
		}
		manifest = appendDeletion(manifest, families[table.ColumnFamilyName], table.Level, number)
	}

	return WriteFileAtomic(path, manifest) // a new file replaces the hard link, so the original is unchanged
}

// listTables returns the table files of a store and the ids of its column families by name, without changing the store.
func listTables(dir string, options *grocksdb.Options) ([]grocksdb.LiveFileMetadata, map[string]uint32, error) {
	names, err := grocksdb.ListColumnFamilies(options, dir)
	if err != nil {
		return nil, nil, err
	}
	perFamily := slices.Repeat([]*grocksdb.Options{options}, len(names))
	db, handles, err := grocksdb.OpenDbForReadOnlyColumnFamilies(options, dir, names, perFamily, false)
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

// isReadable reports whether RocksDB can read a table file of a directory. RocksDB's C interface cannot read a single
// file, so isReadable runs a repair on a scratch store that has only this file. If the file is unreadable, the repair
// moves it away.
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

// Constants of RocksDB's manifest format, from db/log_format.h, db/version_edit.h and util/crc32c.h. A manifest is a
// log of edits, split into blocks. A record header of zeros makes a reader skip to the next block.
const (
	manifestBlock    = 32 << 10
	manifestRecord   = 1 // the type of a record that is not fragmented
	manifestCRCDelta = 0xa282ead8
	editDeletedFile  = 6
	editColumnFamily = 200
)

// appendDeletion appends an edit that removes a table file from its level. The edit starts a new block.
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

// linkedCopyPrefix starts the name of each directory that LinkedCopy creates.
const linkedCopyPrefix = "look-"

// LinkedCopy creates a copy of a data directory's database in a new subdirectory, from hard links, and returns its
// path. Opening and writing to the copy does not change the original. The path may be set even if there is an error.
func LinkedCopy(dir string) (string, error) {
	if _, err := CheckFormat(dir); err != nil {
		return "", err
	}

	linked, err := os.MkdirTemp(dir, linkedCopyPrefix)
	if err != nil {
		return "", err
	}

	return linked, linkFiles(dir, linked)
}

// linkFiles hard-links the regular files of one directory into another, except RocksDB's lock.
func linkFiles(from, to string) error {
	entries, err := os.ReadDir(from)

	errs := []error{err}
	for _, entry := range entries {
		if !entry.Type().IsRegular() || entry.Name() == "LOCK" {
			continue
		}

		err := os.Link(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()))
		if !errors.Is(err, fs.ErrNotExist) { // RocksDB may have removed a log file after a flush
			errs = append(errs, err)
		}
	}

	return errors.Join(errs...)
}

// Leftover is the data that can still be read from a corrupt shard. It is saved as JSON under these field names.
type Leftover struct {
	Users       []shard.Record
	Epoch, Last uint64 // epoch and LSN of the last known write
	Unread      int    // number of buckets with a read error, or with fewer users than their stored count
	Beyond      uint64 // number of users in excess of their buckets' counts, a sign that deleted users reappeared

	Reservations []shard.Record `json:",omitempty"` // the check after the loss rebuilds the unreadable ones

	Kept bool `json:"-"` // the data was loaded from a file that an earlier "node accept-loss" saved
}

// ReadLeftover reads as much of corrupt shard s as possible. hasHistory reports whether the shard's metadata records
// any epoch.
//
// An error means that the metadata is unreadable. left is still usable then, with two caveats: Epoch and Last may
// reflect only the newest user found, and the users have not been checked against the bucket counts.
func ReadLeftover(db DB, s int) (left Leftover, hasHistory bool, err error) {
	scan := OpenScan(db, s)
	defer func() { CloseScan(scan) }()

	var found Buckets
	var failed [len(found)]bool
	for bucket := range len(found) {
		err := WalkScan(scan, []byte{shard.UserPrefix, byte(bucket)}, func(key, value []byte) bool {
			id, isUser := shard.KeyID(key)
			if !isUser || key[1] != byte(bucket) {
				return false
			}

			user, err := DecodeValue(value)
			if err != nil {
				return true
			}
			user.ID = id
			left.Users = append(left.Users, user)
			found[bucket]++

			return true
		})

		// An iterator's error is permanent, so the next bucket needs a new scan.
		if err != nil {
			failed[bucket] = true
			CloseScan(scan)
			scan = OpenScan(db, s)
		}
	}

	left.Reservations = readableReservations(db, s)
	for _, records := range [][]shard.Record{left.Users, left.Reservations} {
		for _, r := range records {
			if r.Epoch > left.Epoch || r.Epoch == left.Epoch && r.LSN > left.Last {
				left.Epoch, left.Last = r.Epoch, r.LSN
			}
		}
	}

	var meta Meta
	err = WalkScan(scan, []byte{MetaPrefix}, func(key, value []byte) bool {
		AddMeta(&meta, key, value)
		return key[0] == MetaPrefix
	})
	left.Last = max(left.Last, meta.Last)
	for _, first := range meta.History {
		left.Epoch = max(left.Epoch, first.Epoch)
	}

	haveCounts := err == nil
	for bucket := range len(found) {
		if failed[bucket] || haveCounts && found[bucket] < meta.Counts[bucket] {
			left.Unread++
		}
		if haveCounts && found[bucket] > meta.Counts[bucket] {
			left.Beyond += found[bucket] - meta.Counts[bucket]
		}
	}

	return left, len(meta.History) > 0, err
}

// readableReservations returns the reservations of shard s that can be read. A read error loses at most those whose
// hash has the same first byte.
func readableReservations(db DB, s int) (found []shard.Record) {
	for first := range 256 {
		scan := OpenScan(db, s)
		for w := NewWalk(scan, []byte{shard.ReservationPrefix, byte(first)}); Advance(&w); {
			id, ok := shard.ReservationKeyID(w.Key)
			if !ok || w.Key[1] != byte(first) {
				break
			}
			if r, err := DecodeValue(w.Value); err == nil {
				r.ID = id
				found = append(found, r)
			}
		}
		CloseScan(scan)
	}

	return found
}
