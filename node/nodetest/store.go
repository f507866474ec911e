package nodetest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// EmptyCopy returns a replica of shard s without users.
func EmptyCopy(db store.DB, s int) store.Copy {
	return store.Copy{Layout: Layout, Shard: s, Family: store.FamilyID(db, s), Counts: &store.Buckets{}}
}

// OpenStore opens the store in the data directory, and creates it if there is none.
func OpenStore(c store.Options) (store.DB, error) {
	if err := os.MkdirAll(c.Data, 0o755); err != nil {
		return store.DB{}, err
	}

	names, err := store.ListDir(c.Data)
	if err != nil {
		return store.DB{}, err
	}

	return store.Open(c, store.Mode{Compactions: true, Create: !store.ContainsStore(names)})
}

// BeginWAL recovers the existing WAL and opens it for appending.
func BeginWAL(t *testing.T, wiring *bus.Wiring) wal.Log {
	t.Helper()

	found, _, err := store.RecoverLog(wiring.DB, wiring.Config.Data, 0, nil)
	l, beginErr := store.BeginLog(wiring.DB, found, 1, nil)
	if err = errors.Join(err, beginErr); err != nil {
		t.Fatal(err)
	}

	return l
}

// Store commits parts (each one shard's encoded writes) to the WAL, as the WAL loop does.
func Store(t *testing.T, wiring *bus.Wiring, l wal.Log, parts ...store.Part) wal.Log {
	t.Helper()

	l, err := store.Commit(wiring.DB, l, parts...)
	if err != nil {
		t.Fatal(err)
	}

	return l
}

// SuffixPart returns a WAL part that stores the entries as a witness's suffix of shard s. The shard must not have a
// suffix yet. The entries and the write before them must all be of one epoch.
func SuffixPart(db store.DB, s int, entries ...shard.Entry) (store.Part, shard.Suffix) {
	first := entries[0]
	suffix := shard.Suffix{Named: first.Epoch, Marker: first.Epoch, Base: first.LSN - 1, End: entries[len(entries)-1].LSN,
		History: []shard.Position{{Epoch: first.Epoch, LSN: max(first.LSN-1, 1)}}}
	fx := replica.Effect{Suffix: &suffix, LSN: suffix.Base, Entries: entries, Serial: 1}

	return store.SuffixPart(s, store.FamilyID(db, s), &shard.Suffix{}, &fx), suffix
}

// SuffixKey returns the RocksDB key under which a witness stores the entry with the given LSN.
func SuffixKey(lsn uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(store.SuffixKey), lsn))
}

// Overwrite sets a key of shard s directly in RocksDB, bypassing the WAL. An empty value deletes the key.
func Overwrite(t *testing.T, db store.DB, s int, key, value string) {
	t.Helper()

	// Use store.RaftPart, because it can encode a write to any key in any column family.
	entry := views.SavedEntry{Key: key, Value: []byte(value), Delete: value == ""}
	part := store.RaftPart(store.FamilyID(db, s), []views.SavedEntry{entry}, nil)
	if err := store.WriteBatch(db, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}
}

// CorrectIndexes returns the names of the indexes in a scan that are complete, and agree with its users.
func CorrectIndexes(t *testing.T, scan store.Scan) (names []string) {
	t.Helper()

	cursor, cursorErr := store.NewCursor(scan)
	users, _, usersErr := store.ReadBuckets(scan, &cursor.Counts, 0, index.Complete, math.MaxInt)
	check, checkErr := store.NewIndexCheck(scan)
	store.Expect(&check, index.Derive(&check.Built, Layout, users, nil))
	_, err := store.ReadIndexes(scan, &check, math.MaxInt)
	if err = errors.Join(cursorErr, usersErr, checkErr, err); err != nil {
		t.Fatal(err)
	}

	correct := index.Load(check.Built).Ready &^ store.WrongIndexes(&check)
	for i := range index.Slots {
		if index.Has(correct, i) {
			names = append(names, index.NameOf(&check.Fields, i))
		}
	}

	return names
}

// AwaitRocksDB waits until RocksDB has applied the whole WAL.
func AwaitRocksDB(t *testing.T, storage *bus.Storage) {
	t.Helper()

	if err := bus.AwaitRocksDB(storage.RocksDB, bus.RocksDBWork{}); err != nil {
		t.Fatal(err)
	}
}

// FilesContaining returns the files below dir that contain the text marker. It does not find text in compressed blocks.
func FilesContaining(dir, marker string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" { // reading LOCK would release RocksDB's lock on it
			return nil
		}
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(marker)) {
			paths = append(paths, path)
		}
		return nil
	})

	return paths
}
