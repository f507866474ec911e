package snapshot

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"tandem/gateway/aggregator/fold"
)

// FileName is the name of the snapshot file in its directory.
const FileName = "users.snapshot"

const (
	// minRewriteBytes keeps a nearly empty file from being rewritten after every snapshot.
	minRewriteBytes = 64 << 10

	// rewritePause is the wait after a failed rewrite. Appending needs less space, and continues meanwhile.
	rewritePause = time.Minute
)

// logFile is an open snapshot file.
type logFile struct {
	dir  *os.File // locked while it is open
	path string
	file *os.File
	end  int64 // the offset at which the last intact snapshot ends
}

// OpenFile opens the snapshot file in a directory, and creates both if they are missing. If a part of the file is torn
// or corrupt, it continues from the snapshot before that part.
func OpenFile(dir string, partition fold.Partition, log *slog.Logger) (Store, error) {
	f, err := openLocked(dir)
	if err != nil {
		return Store{}, err
	}

	store := newStore(partition)
	at, end, err := readBlocks(f.file, store.Users)
	if errors.Is(err, errTorn) || errors.Is(err, errCorrupt) {
		log.Warn("dropping the unusable end of the snapshot file; its changes will be read from the feed again",
			"file", f.path, "kept", end, "error", err)
		err = f.file.Truncate(end)
	}
	if err != nil {
		return Store{}, errors.Join(fmt.Errorf("read %s: %w", f.path, err), f.file.Close(), f.dir.Close())
	}

	if at.Partition == partition {
		store.Position, store.Digests = at.Position, at.Digests
	} else if end > 0 {
		log.Warn("the snapshot was saved with a different --partition; copying all users again",
			"file", f.path, "found", at.Partition.String(), "partition", partition.String())
	}

	f.end = end
	go runFile(f, store.Snapshots, store.Results, log)

	return store, nil
}

// openLocked locks the directory and opens the snapshot file in it. Only the owner may read the file, because it has
// personal data.
func openLocked(dir string) (f logFile, err error) {
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return f, err
	}

	f.dir, err = os.Open(dir)
	if err != nil {
		return f, err
	}
	if err = syscall.Flock(int(f.dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return f, errors.Join(fmt.Errorf("lock %s (is another aggregator using it?): %w", dir, err), f.dir.Close())
	}

	f.path = filepath.Join(dir, FileName)
	_ = os.Remove(f.path + ".new") // left by a crash during a rewrite

	f.file, err = os.OpenFile(f.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		err = f.dir.Sync()
	}
	if err != nil {
		return f, errors.Join(err, f.dir.Close())
	}

	return f, nil
}

// runFile appends each snapshot to the file. Once the file is twice as large as the current users need, it requests a
// snapshot of all users, and replaces the file with that snapshot.
func runFile(f logFile, snapshots <-chan *fold.Snapshot, results chan<- Result, log *slog.Logger) {
	var failedRewrite time.Time

	for snapshot := range snapshots {
		var err error
		var remains string
		if snapshot.All != nil {
			f, err = rewrite(f, snapshot)
		}
		if err != nil {
			log.Warn("cannot compact the snapshot file; appending to it instead", "error", err)
			failedRewrite, remains = time.Now(), fmt.Sprintf("%s, which cannot be rewritten: %v", f.path, err)
		}
		if snapshot.All == nil || err != nil {
			f, err = appendChanged(f, snapshot)
		}

		isBloated := f.end > max(2*snapshot.LiveBytes, minRewriteBytes) && snapshot.All == nil
		results <- Result{snapshot, err, isBloated && time.Since(failedRewrite) > rewritePause, remains}
	}

	_ = f.file.Close() // everything has been synced
	_ = f.dir.Close()
	close(results)
}

func appendChanged(f logFile, snapshot *fold.Snapshot) (logFile, error) {
	size, err := writeBlocks(io.NewOffsetWriter(f.file, f.end), maps.All(snapshot.Changed), markOf(snapshot))
	if err == nil {
		err = f.file.Sync()
	}
	if err != nil {
		return f, errors.Join(err, f.file.Truncate(f.end))
	}

	f.end += size

	return f, nil
}

// rewrite replaces the file with one that has a single snapshot. After an error it returns f unchanged.
func rewrite(f logFile, snapshot *fold.Snapshot) (logFile, error) {
	file, err := os.OpenFile(f.path+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return f, err
	}

	size, err := writeBlocks(file, fold.Each(snapshot.All), markOf(snapshot))
	if err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = os.Rename(file.Name(), f.path)
	}
	if err != nil {
		return f, errors.Join(err, file.Close(), os.Remove(file.Name()))
	}

	_ = f.dir.Sync() // If this fails and a crash undoes the rename, the old file is still a valid, earlier snapshot.
	_ = f.file.Close()
	f.file, f.end = file, size

	return f, nil
}
