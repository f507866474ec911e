package store

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/linxGnu/grocksdb"
)

// MigratableFormat is the earlier released format, which "node migrate" converts to Format.
const MigratableFormat = 2

// CheckFormat returns the format of a data directory, with an error unless it is Format. It changes no file, and must
// precede every write to the directory: opening a RocksDB database for writing already replaces its manifest and its
// log.
//
// The format is 0, without an error, if the directory has no database yet or is too corrupt to tell: the caller handles
// both. Errors: ErrFolder, ErrStore.
func CheckFormat(dir string) (format int, err error) {
	identity, foreign, err := peekIdentity(dir)
	switch {
	case IsDamage(err):
		return 0, nil
	case err != nil:
		return 0, fmt.Errorf("%w: reading the format of %s: %w", ErrStore, dir, err)
	case foreign:
		return 0, fmt.Errorf("%w: %s contains a RocksDB database of an unknown format", ErrFolder, dir)
	case identity == nil:
		return 0, nil
	}

	// Other formats may have other fields.
	var stated struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(identity, &stated); err != nil {
		return 0, fmt.Errorf("%w: %s is of an unknown format, its identity does not decode: %w", ErrFolder, dir,
			err)
	}

	return stated.Format, formatError(dir, stated.Format)
}

// formatError returns the refusal of a data directory of a format, with what to do about it; nil for Format.
func formatError(dir string, format int) error {
	switch {
	case format == Format:
		return nil
	case format == MigratableFormat:
		return fmt.Errorf("%w: %s is of format %d, and this program reads format %d: stop the cluster and run "+
			"`node migrate --data %s`, and likewise on every other node", ErrFolder, dir, format, Format, dir)
	case format < Format:
		return fmt.Errorf("%w: %s is of format %d, which this program no longer reads (it reads format %d): "+
			"open it with the older program that wrote it", ErrFolder, dir, format, Format)
	}

	return fmt.Errorf("%w: %s is of format %d, and this program is too old to read that (it reads format %d): "+
		"open it with the newer program that wrote it", ErrFolder, dir, format, Format)
}

// peekIdentity reads the identity of the database in a directory, read-only; nil if it has none. foreign reports a
// database that has data, but neither an identity, which a node writes first, nor any column family of a node.
func peekIdentity(dir string) (identity []byte, foreign bool, err error) {
	options := grocksdb.NewDefaultOptions()
	defer options.Destroy()
	options.SetParanoidChecks(false) // a missing file of a shard must not hide the format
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
	read.SetIgnoreRangeDeletions(true) // see BadFiles

	identity, err = db.GetBytes(read, []byte(identityKey))
	isOurs := func(family string) bool { return family == raftFamily || strings.HasPrefix(family, "shard-") }
	if identity != nil || err != nil || slices.ContainsFunc(families, isOurs) {
		return identity, false, err
	}

	it := db.NewIterator(read)
	defer it.Close()
	it.SeekToFirst()

	return nil, it.Valid() || len(families) > 1, it.Err()
}

// HasReplica tells whether a data directory has a column family for shard s, without opening the database.
func HasReplica(dir string, s int) (bool, error) {
	options := grocksdb.NewDefaultOptions()
	defer options.Destroy()

	families, err := grocksdb.ListColumnFamilies(options, dir)

	return slices.Contains(families, familyName(s)), err
}
