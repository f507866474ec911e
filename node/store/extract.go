package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
)

// An extract is a subdirectory with one copy of one shard: its table files, hard-linked if possible, and the manifest.
// It is opened as a database of its own, without a cache, so it shows what the files hold, and a read error in it does
// not affect the store.
const (
	extractPrefix = "extract-" // starts the name of one that is temporary
	extractNote   = "FAMILY"   // the file that names its column family
)

// IsExtract reports whether a directory with these entries is an extract.
func IsExtract(names []string) bool { return slices.Contains(names, extractNote) }

// Extract makes a temporary extract of what shard s has flushed. The store may be in use. The caller must remove the
// directory, whose path may be set even if there is an error. If files have to be copied, which takes long, it keeps
// signalling progress, unless that is nil.
func Extract(db DB, s int, progress chan<- struct{}) (dir string, err error) {
	f := db.families[s].Load()
	if f == nil {
		return "", fmt.Errorf("%w: there is no copy of shard %d", ErrStore, s)
	}

	dir, err = os.MkdirTemp(db.dir, extractPrefix)
	if err != nil {
		return "", err
	}

	refused := unlinkable{}
	defer closeAll(refused)

	// Link all table files, before and after reading the manifest, because a compaction may replace some meanwhile.
	before, listErr := listFiles(db.dir, tableFile)
	linkErr := errors.Join(listErr, linkFiles(db.dir, dir, before, refused))
	manifestName, manifest, err := readManifest(db.dir)
	if err != nil {
		return dir, err
	}
	after, listErr := listFiles(db.dir, tableFile)
	linkErr = errors.Join(linkErr, listErr, linkFiles(db.dir, dir, after, refused))

	if err := writeExtractFiles(dir, f.name, manifestName, manifest); err != nil {
		return dir, err
	}

	// Only that manifest says which of the files belong to the extract. Copy those that could not be linked.
	tables, _, err := listTables(dir, db.uncached, []string{"default", f.name})
	if err != nil {
		return dir, errors.Join(err, linkErr)
	}
	belongs := map[string]bool{}
	toCopy := unlinkable{}
	for _, table := range tables {
		name := filepath.Base(table.Name)
		belongs[name] = true
		if refused[name] != nil {
			toCopy[name] = refused[name]
		}
	}
	if err := copyFiles(toCopy, dir, progress); err != nil {
		return dir, err
	}

	// A file that cannot be read, such as one that a command has written as root, matters only if this shard needs it.
	names, err := listFiles(dir, tableFile)
	isMissing := func(table grocksdb.LiveFileMetadata) bool {
		return table.ColumnFamilyName == f.name && !slices.Contains(names, filepath.Base(table.Name))
	}
	if slices.ContainsFunc(tables, isMissing) {
		err = errors.Join(err, linkErr)
	}

	// Unlink the other shards' files, which would keep their space and their deleted users.
	for _, name := range names {
		if !belongs[name] {
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
		}
	}

	return dir, err
}

// writeExtractFiles writes the files of an extract other than its tables. It does not sync them.
func writeExtractFiles(dir, family, manifestName string, manifest []byte) error {
	files := map[string][]byte{
		manifestName: manifest,
		"CURRENT":    []byte(manifestName + "\n"),
		extractNote:  []byte(family),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}

	return nil
}

// openFamily opens one shard's column family in dir for reading, with the options of db. Its files may be unreadable;
// see UnreadableShards. dir must not be open for writing: RocksDB leaves undefined what a reader then does.
func openFamily(db DB, dir, name string) (DB, error) {
	s, isShard := parseFamilyName(name)
	if !isShard || s < 0 || s >= shard.MaxShards {
		return DB{}, fmt.Errorf("%w: opening %s: %q names no shard", ErrStore, dir, name)
	}

	rocks, handles, err := grocksdb.OpenDbForReadOnlyColumnFamilies(db.uncached, dir, []string{"default", name},
		[]*grocksdb.Options{db.uncached, db.uncached}, false)
	if err != nil {
		return DB{}, fmt.Errorf("%w: opening %s: %w", ErrStore, dir, err)
	}
	handles[0].Destroy() // RocksDB insists on opening the default column family, but nothing reads it

	db.dir = dir
	db.rocks = rocks
	db.raft = nil
	db.families = make([]atomic.Pointer[family], s+1)
	db.staged = make([]atomic.Pointer[family], s+1)
	db.families[s].Store(&family{handle: handles[1], id: handles[1].ID(), name: name})
	db.ranges = &rangeDeletions{}
	noteRangeDeletion(db, handles[1].ID()) // its files may have some

	return db, nil
}

// SalvageExtract opens an extract of db for ReadLeftover. If one of its files cannot be opened, it first leaves out the
// unreadable ones, as Salvage does.
func SalvageExtract(db DB, dir string) (DB, error) {
	note, err := os.ReadFile(filepath.Join(dir, extractNote))
	if err != nil {
		return DB{}, err
	}
	name := string(note)

	extract, err := openFamily(db, dir, name)
	if err != nil {
		return DB{}, err
	}
	unreadable, err := UnreadableShards(extract)
	if err == nil && len(unreadable) == 0 {
		return extract, nil
	}

	Close(extract)
	if err == nil {
		err = omitUnreadable(dir, db.uncached, []string{"default", name})
	}
	if err != nil {
		return DB{}, err
	}

	return openFamily(db, dir, name)
}

// RemoveExtracts removes the temporary extracts that an earlier process has left in a data directory.
func RemoveExtracts(dir string) error {
	names, err := ListDir(dir)
	for _, name := range names {
		if isTemporary(name, extractPrefix) {
			_, removeErr := removeOwn(filepath.Join(dir, name))
			err = errors.Join(err, removeErr)
		}
	}

	return err
}
