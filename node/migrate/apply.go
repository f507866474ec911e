package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linxGnu/grocksdb"

	"tandem/node/store"
)

// archiveName is the subdirectory in which format 2 kept flushed WAL files for repairs.
const archiveName = "archive"

// Apply carries out a plan from Prepare. After an error or an interruption, the directory is intact in one of the two
// formats.
func Apply(plan Plan) error {
	if plan.Format != store.MigratableFormat {
		return store.RaiseFormat(plan.dir, store.NewestFormat)
	}

	// Remove the archived WAL files first, which frees as much as 1 GiB. If they were removed last, an interruption
	// after the commit would leave them on disk forever.
	if err := removeArchive(plan.dir); err != nil {
		return err
	}

	if err := store.CheckSpace(plan.dir, store.Reserve); err != nil {
		return err
	}

	db, err := openDatabase(plan.dir, readWrite)
	if err != nil {
		return err
	}
	defer closeDatabase(db)

	// Prepare opened the database read-only, which takes no lock, so a node may have written to it since.
	if db.rocks.GetLatestSequenceNumber() != plan.sequence {
		return fmt.Errorf("%w: %s was written to while it was being verified: stop the node that uses it, "+
			"then migrate again", store.ErrDataDir, plan.dir)
	}

	// Record the corrupt shards before the commit. In the other order, an interruption would leave a directory of
	// format 5 with no such record, and a node would serve those shards.
	if err := writeMarks(plan.dir, plan.Shards); err != nil {
		return err
	}

	if err := commit(db, plan.changes); err != nil {
		return fmt.Errorf("writing the migration: %w", err)
	}

	// The commit is already durable in RocksDB's own WAL. Flush it to table files anyway, because format 5 does not
	// otherwise use that WAL and never verifies it.
	flush := grocksdb.NewDefaultFlushOptions()
	defer flush.Destroy()
	for name, family := range db.families {
		if err := db.rocks.FlushCF(family, flush); err != nil {
			return fmt.Errorf("flushing %s: %w", name, err)
		}
	}

	return nil
}

// commit writes all changes as one synced batch.
func commit(db database, changes []change) error {
	batch := grocksdb.NewWriteBatch()
	defer batch.Destroy()
	for _, c := range changes {
		if c.value == nil {
			batch.DeleteCF(db.families[c.family], []byte(c.key))
		} else {
			batch.PutCF(db.families[c.family], []byte(c.key), c.value)
		}
	}

	options := grocksdb.NewDefaultWriteOptions()
	defer options.Destroy()
	options.SetSync(true)

	return db.rocks.Write(options, batch)
}

// removeArchive removes the archived WAL files, which may contain deleted users. The directory stays usable in format
// 2: all archived writes are also in table files, and the older program sends a snapshot when its archive is too short
// for a repair.
func removeArchive(dir string) error {
	archive := filepath.Join(dir, archiveName)
	names, err := store.ListDir(archive)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	// The names are sorted, so the oldest file is removed first and an interruption leaves no gap.
	for _, name := range names {
		if !store.IsLog(name) {
			continue
		}
		if err := os.Remove(filepath.Join(archive, name)); err != nil {
			return err
		}
	}

	// The directory stays if it has other files.
	if err := os.Remove(archive); !errors.Is(err, fs.ErrExist) {
		return err
	}

	return nil
}
