package startup

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/textapi"
)

// prepareDataDir creates the data directory if necessary, checks that no other process uses it, and makes sure that the
// disk has room to open the store.
func prepareDataDir(dir string, log *slog.Logger) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		if target, linkErr := os.Readlink(dir); linkErr == nil { // for a bad symbolic link, err says only "file exists"
			err = fmt.Errorf("--data %s is a symbolic link to %s, which is not a directory: %w", dir, target, err)
		}
		return err
	}

	// Access for the group is no mistake: Kubernetes grants it on its volumes.
	if info, err := os.Stat(dir); err == nil && info.Mode()&0o007 != 0 {
		log.Warn("the data directory is open to other local users; close it with chmod o-rwx", "dir", dir,
			"mode", info.Mode().String())
	}

	if err := store.InUse(dir); err != nil {
		return err
	}

	// Only now is it safe to delete files.
	if err := store.RemoveExtracts(dir); err != nil {
		log.Warn("cannot remove temporary files", "error", err)
	}
	if freed, err := store.YieldWAL(dir); err != nil {
		log.Warn("the disk is short of room, but no WAL could be removed", "error", err)
	} else if freed > 0 {
		log.Warn("the disk is short of room; removed WAL segments that were kept for repairs", "bytes", freed)
	}

	return checkOpeningSpace(dir)
}

// checkOpeningSpace returns store.ErrFull unless the disk has room to open the store. The error names the largest
// dropped copy, which only an operator can give up before the node has started.
func checkOpeningSpace(dir string) error {
	err := store.CheckSpace(dir, store.Opening)
	if err == nil {
		return nil
	}

	copies, _ := store.AsideCopies(dir) // they only lead to advice
	if len(copies) == 0 {
		return err
	}
	c := slices.MaxFunc(copies, func(a, b store.AsideCopy) int { return cmp.Compare(a.Bytes, b.Bytes) })

	return fmt.Errorf("%w, and up to %d KiB to accept writes; free other files if you can; %d KiB are taken because %s",
		err, shard.WriteReserve>>10, c.Bytes>>10, textapi.WhyKept(c.Path, c.Shard, c.Kind == replica.Proof))
}

// loadDataDir returns the data directory's file names, and its corruption marks, which record the shards that are known
// to be corrupt. It also rewrites RocksDB's file CURRENT if that is damaged or missing, and rejects a store whose
// format this release cannot open.
func loadDataDir(dir string, log *slog.Logger) (names []string, marks map[int]shard.Mark, err error) {
	names, err = store.ListDir(dir)
	if err != nil {
		return nil, nil, err
	}
	marks, err = store.ReadMarks(dir)
	if err != nil {
		return nil, nil, err
	}

	if store.RepairCurrent(dir, names) {
		log.Warn("RocksDB's file CURRENT was damaged or missing; rewrote it to point to the only manifest")
	}

	// Check the format now, so that a store of another format is rejected instead of being set aside as corrupt.
	_, err = store.CheckFormat(dir)
	return names, marks, err
}

// checkUsable returns store.ErrUnreadable if an earlier process has recorded that the store is unusable.
func checkUsable(dir string, names []string) error {
	if slices.Contains(names, store.UnfinishedAside) {
		return fmt.Errorf("%w: setting the store aside was interrupted: the last run began to move it to a set-aside "+
			"directory", store.ErrUnreadable)
	}

	return store.CheckUsable(dir)
}
