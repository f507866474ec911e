package store

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/linxGnu/grocksdb"

	"tandem/internal/shell"
)

// Format is the version of a new data directory's layout: the keys and values in RocksDB, and the WAL. A directory of
// an unsupported format is rejected unchanged, so that the release that wrote it can still open it.
const Format = 5

// ExtendedFormat is the format of a directory whose cluster has changed its nodes (see AssignSlot) or enabled an index
// (see Extend). In this format Identity.Slot may be set, and Raft's state and the WAL may be unreadable to earlier
// releases.
const ExtendedFormat = 6

// StagingFormat is the format of a directory whose cluster has activated capability.StagedSnapshots. It includes
// ExtendedFormat. In addition, a shard's column family may have its alternate name, and a staged copy beside it, and
// users have times and attributes.
const StagingFormat = 7

// OverlapFormat is the format of a directory whose cluster has activated capability.OverlappingWrites. It includes
// StagingFormat. In addition, writes to the WAL may have overlapped.
const OverlapFormat = 8

// FieldIndexFormat is the format of a directory whose cluster has activated capability.FieldIndexes. It includes
// OverlapFormat. In addition, there may be field indexes, and entries with their old values.
const FieldIndexFormat = 9

// SparseIndexFormat is the format of a directory whose cluster has activated capability.SparseIndexes. It includes
// FieldIndexFormat. In addition, an index may be sparse, and may be on a nested attribute.
const SparseIndexFormat = 10

// ErasureFormat is the format of a directory whose cluster has activated capability.Erasures. It includes
// SparseIndexFormat. In addition, a shard may have erasures, and Raft's state has what that protocol version added.
const ErasureFormat = 11

// NewestFormat is the highest format that this build opens.
const NewestFormat = ErasureFormat

// MigratableFormat is the earlier released format, which "node migrate" converts to Format.
const MigratableFormat = 2

// CheckFormat returns the format of a data directory. For any format outside Format to NewestFormat, it also
// returns ErrDataDir. It changes no file, and must be called before any write to the directory: merely opening a
// RocksDB database for writing replaces its manifest and its log.
//
// It returns 0 and no error if the directory has no database yet, or is so corrupt that its format cannot be read. The
// caller must handle both cases.
func CheckFormat(dir string) (format int, err error) { return checkFormat(dir, NewOptions()) }

// checkFormat is CheckFormat with a result of NewOptions, which it destroys.
func checkFormat(dir string, options *grocksdb.Options) (format int, err error) {
	defer options.Destroy()

	identity, foreign, err := peekIdentity(dir, options)
	switch {
	case IsCorruption(err):
		return 0, nil
	case err != nil:
		return 0, fmt.Errorf("%w: reading the format of %s: %w", ErrStore, dir, err)
	case foreign:
		return 0, fmt.Errorf("%w: %s contains a RocksDB database of an unknown format", ErrDataDir, dir)
	case identity == nil:
		return 0, nil
	}

	// Decode only the format number, because the other fields may differ between formats.
	var stated struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(identity, &stated); err != nil {
		return 0, fmt.Errorf("%w: %s has an unknown format: decoding its identity: %w", ErrDataDir, dir, err)
	}

	return stated.Format, formatError(dir, stated.Format)
}

// formatError explains why a data directory of the given format is rejected and what to do. It is nil for a
// supported format.
func formatError(dir string, format int) error {
	switch {
	case format >= Format && format <= NewestFormat:
		return nil
	case format == MigratableFormat:
		return fmt.Errorf("%w: %s has format %d, but this program reads format %d: stop the cluster and run "+
			"`tandem-node migrate --data %s`, then do the same on every other node", ErrDataDir, dir, format, Format,
			shell.Word(dir))
	case format < Format:
		return fmt.Errorf("%w: %s has format %d, which this program no longer reads (it reads format %d): "+
			"open it with the older program that wrote it", ErrDataDir, dir, format, Format)
	}

	return fmt.Errorf("%w: %s has format %d, which this program is too old to read (it reads formats %d to %d): "+
		"open it with the newer program that wrote it", ErrDataDir, dir, format, Format, NewestFormat)
}

// peekIdentity opens the database in dir read-only and returns its identity, or nil if it has none. foreign is true if
// the database belongs to another program: it has data, but no identity and none of a node's column families. A node
// writes its identity before any other data.
func peekIdentity(dir string, options *grocksdb.Options) (identity []byte, foreign bool, err error) {
	options.SetParanoidChecks(false) // a missing table file must not hide the format
	options.SetSkipStatsUpdateOnDBOpen(true)

	families, err := grocksdb.ListColumnFamilies(options, dir)
	if err != nil {
		return nil, false, err
	}

	db, handles, err := grocksdb.OpenDbForReadOnlyColumnFamilies(options, dir, []string{"default"},
		[]*grocksdb.Options{options}, false)
	if err != nil {
		return nil, false, err
	}
	defer db.Close()
	defer handles[0].Destroy()

	read := grocksdb.NewDefaultReadOptions()
	defer read.Destroy()
	read.SetIgnoreRangeDeletions(true) // see UnreadableShards

	identity, err = db.GetBytes(read, []byte(identityKey))
	isOurs := func(family string) bool { return family == raftFamily || strings.HasPrefix(family, shardFamilyPrefix) }
	if identity != nil || err != nil || slices.ContainsFunc(families, isOurs) {
		return identity, false, err
	}

	it := db.NewIterator(read)
	defer it.Close()
	it.SeekToFirst()

	return nil, it.Valid() || len(families) > 1, it.Err()
}

// HasReplica reports whether a data directory has a column family for shard s, without opening the database.
func HasReplica(dir string, s int) (bool, error) {
	options := NewOptions()
	defer options.Destroy()

	families, err := grocksdb.ListColumnFamilies(options, dir)
	name := familyName(s)

	return slices.Contains(families, name) || slices.Contains(families, name+alternateSuffix), err
}

// HasStaged reports whether a data directory has a staged copy, without opening the database.
func HasStaged(dir string) bool {
	options := NewOptions()
	defer options.Destroy()

	families, _ := grocksdb.ListColumnFamilies(options, dir) // Open reports the error

	// Either name alone may be that of a current copy. A shard has both only while it has a staged one.
	hasBothNames := func(name string) bool { return slices.Contains(families, name+alternateSuffix) }

	return slices.ContainsFunc(families, hasBothNames)
}
