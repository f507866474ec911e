package store

import (
	"bytes"
	"fmt"

	"github.com/linxGnu/grocksdb"
)

// Scan reads a shard as it was when the scan was opened. One goroutine uses it at a time, and must close it.
//
// It has two iterators, because neither is enough with RocksDB before 8.7. An iterator that applies range deletions
// drops a whole level without an error if it cannot read the first block of the level's next file
// (facebook/rocksdb#11782). Keys are then missing, and older values and deleted keys from lower levels appear, which no
// count would reveal. An iterator that ignores range deletions does not take that path, but returns keys that a wipe
// has deleted. So keys and values come from the second, and the first only says whether a key was wiped.
type Scan struct {
	all     *grocksdb.Iterator // ignores range deletions
	live    *grocksdb.Iterator // applies them; nil in a scan from OpenPastWipes
	options [2]*grocksdb.ReadOptions
}

const scanReadahead = 256 << 10

// OpenScan opens a scan of shard s, which takes a few microseconds.
func OpenScan(db DB, s int) Scan {
	all := grocksdb.NewDefaultReadOptions()
	all.SetIgnoreRangeDeletions(true)
	all.SetReadaheadSize(scanReadahead)

	live := grocksdb.NewDefaultReadOptions() // no readahead: it finds in the block cache what the other has just read

	// Both iterators must see the same writes, so they are reopened if a batch was written in between, which is rare. A
	// RocksDB snapshot would have to live as long as the scan, because an iterator reads it at each file with a range
	// deletion, and would keep compactions from dropping deleted users meanwhile.
	for {
		sequence := db.rocks.GetLatestSequenceNumber()
		scan := Scan{
			all:     db.rocks.NewIteratorCF(all, db.families[s]),
			live:    db.rocks.NewIteratorCF(live, db.families[s]),
			options: [2]*grocksdb.ReadOptions{all, live},
		}
		if db.rocks.GetLatestSequenceNumber() == sequence {
			return scan
		}

		scan.all.Close()
		scan.live.Close()
	}
}

// OpenPastWipes opens a scan that ignores range deletions, for a shard that BadFiles has reported. Wiped keys appear if
// a readable file still has them.
func OpenPastWipes(db DB, s int) Scan {
	return Scan{all: db.rocks.NewIteratorCF(db.rawRead, db.families[s])}
}

// CloseScan closes a scan.
func CloseScan(scan Scan) {
	scan.all.Close()
	if scan.live == nil {
		return
	}

	scan.live.Close()
	for _, o := range scan.options {
		o.Destroy()
	}
}

// WalkScan calls visit with each key and value from start on, until it returns false. Both are valid only during the
// call. Unlike ReadUsers, it does not verify the users against their counts.
func WalkScan(scan Scan, start []byte, visit func(key, value []byte) bool) error {
	all := scan.all
	live := scan.live
	aligned := false // live is on the key that was visited last

	for all.Seek(start); all.Valid(); {
		key := all.Key().Data()

		if aligned {
			live.Next()
			aligned = live.Valid() && bytes.Equal(live.Key().Data(), key)
		}

		if live != nil && !aligned {
			live.Seek(key) // brings a dropped level back, or reports why it cannot be read
			if !live.Valid() {
				break
			}

			next := live.Key().Data()
			aligned = bytes.Equal(next, key)
			if !aligned { // wiped, and so is everything before next
				all.Seek(next)
				continue
			}
		}

		if !visit(key, all.Value().Data()) {
			return nil
		}
		all.Next()
	}

	err := all.Err()
	if err == nil && live != nil {
		err = live.Err()
	}
	if err != nil {
		return fmt.Errorf("%w: scanning a shard: %w", ErrStore, err)
	}

	return nil
}

// GetFrom returns a copy of a key's value as of the scan, or nil if there is none.
func GetFrom(scan Scan, key []byte) ([]byte, error) {
	for _, it := range [...]*grocksdb.Iterator{scan.all, scan.live} {
		if it == nil {
			continue
		}

		it.Seek(key)
		if err := it.Err(); err != nil {
			return nil, fmt.Errorf("%w: reading a key from a scan: %w", ErrStore, err)
		}
		if !it.Valid() || !bytes.Equal(it.Key().Data(), key) {
			return nil, nil
		}
	}

	return bytes.Clone(scan.all.Value().Data()), nil
}
