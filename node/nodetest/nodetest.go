package nodetest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// Layout is the cluster layout that the tests use.
var Layout = shard.Layout{Nodes: 3, Shards: 24}

// Entries returns log entries that cover every operation and unusual field values.
func Entries() []shard.Entry {
	return []shard.Entry{
		{Request: shard.RequestID{1}, Result: shard.Created, ID: "13AE742", Name: "Ada", Email: "ada@example.org",
			Group: -5, Epoch: 3, LSN: 7, Wall: 1790000000123},
		{Request: shard.RequestID{2}, Result: shard.Updated, ID: "13AE742", Name: "Ada L.", Email: "", Group: 1 << 60,
			Epoch: 3, LSN: 8},
		{Request: shard.RequestID{3}, Result: shard.Created, ID: "0b3c1a52-8a4e-4c5e-9d6f-0123456789ab", Name: "é",
			Email: "x", Epoch: 3, LSN: 9, Attributes: `{"role":"admin"}`, Created: 5, Updated: 1790000000123},
		{Request: shard.RequestID{4}, Result: shard.Deleted, ID: "13AE742", Epoch: 3, LSN: 10, Wall: -1},
	}
}

// Entry returns a log entry that creates a user of about 1 kB, at the given log position.
func Entry(s int, lsn, epoch uint64) shard.Entry {
	return shard.Entry{Request: [16]byte{byte(s), byte(lsn)}, Result: shard.Created, ID: fmt.Sprintf("%d-%d", s, lsn),
		Name: strings.Repeat("n", 1000), Email: "e", Epoch: epoch, LSN: lsn}
}

// IDs returns n user IDs that belong to shard s.
func IDs(s, n int) []string {
	ids := []string{}
	for i := 0; len(ids) < n; i++ {
		id := fmt.Sprint("user-", i)
		if owner, _ := shard.ShardOf(Layout, id); owner == s {
			ids = append(ids, id)
		}
	}

	return ids
}

// SortByKey sorts IDs in list order.
func SortByKey(ids []string) []string {
	key := func(id string) string {
		_, bucket := shard.ShardOf(Layout, id)
		return string(shard.AppendKey(nil, bucket, id))
	}

	return slices.SortedFunc(slices.Values(ids), func(a, b string) int { return strings.Compare(key(a), key(b)) })
}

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

// newWiring returns a wiring with a silent log, and with the view service's channels, which start-up would add.
func newWiring(node bus.Node) *bus.Wiring {
	node.Log = slog.New(slog.DiscardHandler)
	wiring := bus.NewWiring(node)
	wiring.Views = bus.NewViewService(views.Service{})

	return wiring
}

// Unopened returns the wiring of node self of the nodes db-0, db-1 and db-2, without a store or any running loop.
func Unopened(self int) *bus.Wiring {
	members := []proc.Member{{Name: "db-0", Address: "127.0.0.1:1"}, {Name: "db-1", Address: "127.0.0.1:2"},
		{Name: "db-2", Address: "127.0.0.1:3"}}

	return newWiring(bus.Node{Config: config.Config{Name: members[self].Name, Shards: Layout.Shards}, Layout: Layout,
		Members: members, Self: self})
}

// Wiring returns the wiring of node self with a store in dir, which has a column family for each of the given shards.
// The node's loops are not started.
func Wiring(t *testing.T, dir string, l shard.Layout, self int, shards ...int) *bus.Wiring {
	t.Helper()

	c := config.Config{Data: dir, Shards: l.Shards, CacheMB: 1}
	wiring := newWiring(bus.Node{Config: c, Layout: l, Members: make([]proc.Member, l.Nodes), Self: self})

	db, err := OpenStore(config.StoreOptions(c))
	if err == nil {
		db, err = store.AddFamilies(db, shards)
	}
	if err != nil {
		t.Fatal(err)
	}
	wiring.DB = db

	// Loops may outlive the test, so the store stays open, and a flush can add a file until the directory is gone.
	t.Cleanup(func() { Await(t, "the removal of "+dir, func() bool { return os.RemoveAll(dir) == nil }) })

	// The loops that read the next two channels are not running. Replace the channels, so that senders do not block.
	wiring.DiskHealth = DiscardDiskReports()
	wiring.IndexUpdates = make(chan bus.IndexUpdate, 1<<16)

	return wiring
}

// DiscardDiskReports returns a channel that accepts and drops disk reports.
func DiscardDiskReports() chan bus.DiskReport {
	reports := make(chan bus.DiskReport)
	go func() {
		for range reports {
		}
	}()

	return reports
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

// Log returns the entries of shard s with the LSNs first to last, in one epoch.
func Log(s int, first, last, epoch uint64) (entries []shard.Entry) {
	for lsn := first; lsn <= last; lsn++ {
		entries = append(entries, Entry(s, lsn, epoch))
	}

	return entries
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
	users, usersErr := store.ReadBuckets(scan, &cursor.Counts, 0, index.Complete)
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

// Await waits until a condition holds, and fails the test if that takes a minute.
func Await(t *testing.T, what string, holds func() bool) {
	t.Helper()

	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
