package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linxGnu/grocksdb"
)

// maxManifestBytes returns the size at which RocksDB starts a new manifest. By default it would grow with every flush
// to 1 GiB. Each new one lists all table files.
func maxManifestBytes(shards int) int {
	const bytesPerShard, minShards = 4 << 10, 32

	return max(shards, minShards) * bytesPerShard
}

// RenewManifest makes RocksDB replace its manifest. That file keeps the first and last key of table files that are long
// gone, and a key may have a deleted user's id or the value of an indexed field.
//
// RocksDB has no call for this. So RenewManifest fills the manifest, by flushing the deletion of a long key that does
// not exist. The compaction that drops it then has to be recorded in a new manifest.
func RenewManifest(db DB) error {
	pointer := filepath.Join(db.dir, "CURRENT") // names the manifest
	before, err := os.ReadFile(pointer)
	if err != nil {
		return err
	}

	longKey := bytes.Repeat([]byte{'z'}, maxManifestBytes(len(db.families)))
	if err := flushDelete(db, longKey); err != nil {
		return fmt.Errorf("%w: filling the manifest: %w", ErrStore, err)
	}

	options := grocksdb.NewCompactRangeOptions()
	defer options.Destroy()
	options.SetExclusiveManualCompaction(false)
	options.SetBottommostLevelCompaction(grocksdb.KForce)
	db.rocks.CompactRangeOpt(grocksdb.Range{}, options)

	after, err := os.ReadFile(pointer)
	if err != nil {
		return err
	}
	if bytes.Equal(before, after) {
		return fmt.Errorf("%w: RocksDB has not replaced its manifest", ErrStore)
	}

	// RocksDB removes the old manifest too, but perhaps only after the compaction has returned.
	err = os.Remove(filepath.Join(db.dir, string(bytes.TrimSpace(before))))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}
