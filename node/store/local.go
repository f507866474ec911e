package store

import (
	"fmt"

	"github.com/linxGnu/grocksdb"
)

// Local keys describe the store itself and are not replicated. They are in the default column family and bypass the
// WAL, so every change is flushed immediately.

// RetentionKey is the local key that stores the event retention for a start without its flags: the time in ns, then the
// size limit in bytes, each in 8 bytes.
const RetentionKey = "retention"

// FoundingKey is the local key that stores, as JSON, the settings with which the store founded its cluster, if it did.
const FoundingKey = "founding"

// AddressesKey is the local key that stores, as JSON, with which settings the node may dial the roster's addresses.
const AddressesKey = "addresses"

// GetLocal returns the value of a local key, or nil if it is not set.
func GetLocal(db DB, key string) ([]byte, error) {
	value, err := db.rocks.GetBytes(db.read, []byte(key))
	if err != nil {
		return nil, fmt.Errorf("%w: reading local key %q: %w", ErrStore, key, err)
	}

	return value, nil
}

// PutLocal durably sets a local key.
func PutLocal(db DB, key string, value []byte) error {
	options := grocksdb.NewDefaultFlushOptions()
	defer options.Destroy()

	err := db.rocks.Put(db.write, []byte(key), value)
	if err == nil {
		err = db.rocks.Flush(options)
	}
	if err != nil {
		return fmt.Errorf("%w: writing local key %q: %w", ErrStore, key, err)
	}

	return nil
}

// flushDelete deletes a key of the default column family, and flushes that.
func flushDelete(db DB, key []byte) error {
	options := grocksdb.NewDefaultFlushOptions()
	defer options.Destroy()

	if err := db.rocks.Delete(db.write, key); err != nil {
		return err
	}

	return db.rocks.Flush(options)
}

// deleteLocal durably deletes a local key. If the key is not set, it writes nothing.
func deleteLocal(db DB, key string) error {
	value, err := db.rocks.GetBytes(db.read, []byte(key))
	if err == nil && value == nil {
		return nil
	}

	if err == nil {
		err = flushDelete(db, []byte(key))
	}
	if err != nil {
		return fmt.Errorf("%w: deleting local key %q: %w", ErrStore, key, err)
	}

	return nil
}

// CheckLocal reads all files of the local keys, including overwritten values, to find corruption at start-up. Otherwise
// a compaction would find the corruption later, and RocksDB would then reject all writes. The same would happen after
// every restart.
func CheckLocal(db DB) error {
	it := db.rocks.NewIterator(db.rawRead) // ignoring range deletions is safe: local keys have none
	defer it.Close()

	for it.SeekToFirst(); it.Valid(); it.Next() {
	}
	if err := it.Err(); err != nil {
		return fmt.Errorf("%w: verifying the local keys: %w", ErrStore, err)
	}

	return nil
}
