package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/linxGnu/grocksdb"

	"tandem/node/store"
)

// archiveName is the subdirectory in which format 2 kept flushed WAL files for repairs.
const archiveName = "archive"

// Apply carries out a plan from Prepare. After an error or an interruption, the directory is intact in one of the two
// formats.
func Apply(plan Plan) error {
	// This goes first: it frees up to a GiB, and nothing would remove it after the commit.
	if err := removeArchive(plan.dir); err != nil {
		return err
	}

	if err := store.CheckSpace(plan.dir, store.Reserve); err != nil {
		return err
	}

	db, err := openDatabase(plan.dir, false)
	if err != nil {
		return err
	}
	defer closeDatabase(db)

	// Prepare could not take the lock, since a read-only database has none.
	if db.rocks.GetLatestSequenceNumber() != plan.sequence {
		return fmt.Errorf("%w: %s was written to while it was being verified", store.ErrDataDir, plan.dir)
	}

	// The corruption marks must be on disk before a node can see format 5.
	if err := writeMarks(plan.dir, plan.Shards); err != nil {
		return err
	}

	if err := commit(db, plan.changes); err != nil {
		return fmt.Errorf("writing the migration: %w", err)
	}

	// The commit is durable in RocksDB's WAL, which a node would replay. But format 5 does not otherwise use that
	// file and never verifies it, so flush now.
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

// removeArchive removes the archived WAL files, which may contain deleted users. All their writes are in table
// files, and the older program falls back to a snapshot when its archive is too short, so format 2 stays usable.
func removeArchive(dir string) error {
	archive := filepath.Join(dir, archiveName)
	files, err := os.ReadDir(archive)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	// Sorted by name is oldest first, so an interruption leaves no gap.
	remaining := len(files)
	for _, file := range files {
		if !strings.HasSuffix(file.Name(), ".log") {
			continue
		}
		if err := os.Remove(filepath.Join(archive, file.Name())); err != nil {
			return err
		}
		remaining--
	}
	if remaining > 0 {
		return nil
	}

	return os.Remove(archive)
}
