// Package durable makes changes to directories survive a power loss.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SyncDir makes the entries of a directory durable. Until then, a power loss can undo any rename, creation or removal.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}

	return errors.Join(f.Sync(), f.Close())
}

// SyncParents syncs all ancestors of a new directory. Syncing the directory itself makes its entries durable, but not
// its own entry in its parent. Parents that are inaccessible, read-only or cannot be synced are skipped, because this
// process cannot have created anything in them.
func SyncParents(dir string) error {
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	for path != filepath.Dir(path) {
		path = filepath.Dir(path)

		err := SyncDir(path)
		unwritable := errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS)
		unsupported := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL)
		if err != nil && !unwritable && !unsupported {
			return err
		}
	}

	return nil
}
