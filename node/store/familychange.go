package store

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"
)

// A staged copy is a shard's second column family, which receives a snapshot while the first still has the old data
// (rule R57). It is the one that was created later, and so has the higher id. Dropping the first is a single edit of
// RocksDB's manifest, and makes the staged copy the shard's only column family. That is the atomic swap: whenever a
// shard has two column families, the later one is incomplete.
//
// ChangeFamily creates, drops and swaps in staged copies.

// droppedKey is the local key that stores the highest id of a dropped column family, in 4 bytes. It is written only
// when the column family with the highest id is dropped.
//
// If the WAL refers to an id above the database's highest, RecoverLog concludes that the database is outdated. Without
// this key, it would wrongly conclude that after a crash between the drop and the creation of the next column family.
const droppedKey = "dropped"

// FamilyChange is a change to the column families of a shard.
type FamilyChange uint8

// The changes.
const (
	RenewCopy   FamilyChange = iota + 1 // replace the column family, if any, with an empty one; there is no staged copy
	StageCopy                           // create an empty staged copy beside the column family
	UnstageCopy                         // drop the staged copy, if any
	SwapCopy                            // replace the column family with the staged copy; see FlushStaged
	FlushCopy                           // only flush, while no change can destroy the handle; not for ChangeFamily
)

// ChangeFamily changes the column families of shard s, in all copies of db. The files of a dropped one are deleted
// without being read. A crash during RenewCopy may leave the shard without a column family; the other changes are
// atomic.
//
// It must not run concurrently with itself or with writes to the shard. Writes to other shards wait for it, because
// RocksDB meanwhile syncs its manifest and rewrites its OPTIONS file.
//
// If the shard's column family is replaced, reads in progress and open scans continue on the old one, whose files stay
// open for them. released is closed once none of them is left; pass it to AwaitRelease. Otherwise released is nil.
func ChangeFamily(db DB, s int, change FamilyChange) (released <-chan struct{}, err error) {
	old, staged := db.families[s].Load(), db.staged[s].Load()

	// Drop first, because a new column family may need the same name.
	var dropped *family
	switch change {
	case RenewCopy, SwapCopy:
		dropped = old
	case UnstageCopy:
		dropped = staged
	}
	if dropped != nil {
		if dropped.id == highestID(db) { // the id must stay known if a crash follows; see droppedKey
			if err := PutLocal(db, droppedKey, binary.BigEndian.AppendUint32(nil, dropped.id)); err != nil {
				return nil, err
			}
		}
		if err := dropFamily(db, dropped); err != nil {
			return nil, err
		}
	}

	switch change {
	case RenewCopy:
		empty, err := createFamily(db, familyName(s))
		if err != nil {
			return nil, err
		}
		db.families[s].Store(empty)
		db.staged[s].Store(nil)
		return release(old), nil

	case StageCopy:
		name := familyName(s)
		if old.name == name {
			name += alternateSuffix
		}
		empty, err := createFamily(db, name)
		if err != nil {
			return nil, err
		}
		db.staged[s].Store(empty)

	case UnstageCopy:
		if staged != nil {
			db.staged[s].Store(nil)
			staged.handle.Destroy() // nothing reads through this handle
		}

	case SwapCopy: // on disk, the drop was the swap
		db.families[s].Store(staged)
		db.staged[s].Store(nil)
		return release(old), nil
	}

	return nil, nil
}

// dropFamily durably drops a column family, and deletes its files.
func dropFamily(db DB, f *family) error {
	files := db.rocks.GetLiveFilesMetaData()
	if err := db.rocks.DropColumnFamily(f.handle); err != nil {
		return fmt.Errorf("%w: dropping column family %s: %w", ErrStore, f.name, err)
	}

	// Remove the files now. RocksDB would keep them until the last scan is closed, and so would keep users on disk that
	// clients have deleted meanwhile. If a removal fails, RocksDB removes the file after the last scan, or at the next
	// start.
	for _, file := range files {
		if file.ColumnFamilyName == f.name {
			_ = os.Remove(filepath.Join(db.dir, file.Name))
		}
	}

	return nil
}

// release destroys the handle of a dropped column family once it is unreachable, and then closes the channel that it
// returns. f may be nil.
func release(f *family) <-chan struct{} {
	destroyed := make(chan struct{})
	if f == nil {
		close(destroyed)
		return destroyed
	}

	runtime.SetFinalizer(f, func(f *family) {
		f.handle.Destroy()
		close(destroyed)
	})

	return destroyed
}

// AwaitRelease waits until the column family that ChangeFamily replaced is released, which frees its disk space. It
// must be called before Close.
//
// A finalizer does the release, so it needs a garbage collection, which an idle process runs only every two minutes.
// AwaitRelease therefore forces a collection after the given delay, and again at growing intervals.
func AwaitRelease(released <-chan struct{}, delay time.Duration) {
	const maxDelay = 10 * time.Second

	for {
		select {
		case <-released:
			return
		case <-time.After(delay):
			runtime.GC()
			delay = min(2*delay+time.Millisecond, maxDelay) // grows from 0 too
		}
	}
}

// highestDropped returns the value of droppedKey, or 0 if it is not set.
func highestDropped(db DB) (uint32, error) {
	value, err := GetLocal(db, droppedKey)
	if err != nil || value == nil {
		return 0, err
	}
	if len(value) != 4 {
		return 0, fmt.Errorf("%w: its record of the last dropped column family is corrupt: it has %d bytes, expected "+
			"4", ErrDataDir, len(value))
	}

	return binary.BigEndian.Uint32(value), nil
}

// stagedID returns the column family id of the staged copy of shard s, or 0 if there is none.
func stagedID(db DB, s int) uint32 {
	if f := db.staged[s].Load(); f != nil {
		return f.id
	}

	return 0
}

// FamilyFor returns the id of the column family that a shard's part writes to, or 0 if that does not exist.
func FamilyFor(db DB, p *Part) uint32 {
	if p.Staged {
		return stagedID(db, p.Shard)
	}

	return FamilyID(db, p.Shard)
}

// FlushStaged writes the staged copy of shard s to its table files. It must precede SwapCopy, because a start replays
// the WAL into a shard's current column family only.
func FlushStaged(db DB, s int) error {
	if err := flushFamily(db, db.staged[s].Load(), true); err != nil {
		return fmt.Errorf("%w: flushing the snapshot of shard %d: %w", ErrStore, s, err)
	}

	return nil
}
