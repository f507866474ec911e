package store

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// OpenFlushed tries this often, and pauses longer by this step before each further try.
const (
	openTries     = 4
	openPauseStep = 50 * time.Millisecond
)

// OpenFlushed opens the table files of shard s, or of its staged copy, as a second database, whose reads come from the
// device and not from a cache. It fails unless every file opens. For progress, see Extract.
func OpenFlushed(db DB, s int, staged bool, progress chan<- struct{}) (flushed DB, err error) {
	if staged {
		db.families = db.staged // only in this copy of db, for Extract
	}
	f := db.families[s].Load()
	if f == nil {
		return DB{}, fmt.Errorf("%w: the copy of shard %d is gone", ErrStore, s)
	}

	evictTables(db, f.name)

	var dir string
	defer func() { _ = os.RemoveAll(dir) }() // once open, the files stay readable

	// Try again after any failure, because a compaction may remove a new file before it is linked.
	for try := range openTries {
		time.Sleep(time.Duration(try) * openPauseStep)

		_ = os.RemoveAll(dir) // the previous try's files may be copies, which take space
		dir, err = Extract(db, s, progress)
		if err != nil {
			continue
		}
		flushed, err = openFamily(db, dir, f.name)
		if err != nil {
			continue
		}

		var unreadable map[int]string
		unreadable, err = UnreadableShards(flushed)
		if reason, found := unreadable[s]; found {
			err = fmt.Errorf("%w: %s", ErrStore, reason)
		}
		if err == nil {
			return flushed, nil
		}
		Close(flushed)
	}

	return DB{}, err
}

// evictTables asks the kernel to drop the table files of a column family from the page cache.
func evictTables(db DB, family string) {
	for _, table := range db.rocks.GetLiveFilesMetaData() {
		if table.ColumnFamilyName != family {
			continue
		}
		if file, err := os.Open(filepath.Join(db.dir, table.Name)); err == nil {
			_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) // the kernel may ignore it anyway
			file.Close()
		}
	}
}
