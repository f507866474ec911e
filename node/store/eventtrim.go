package store

import (
	"fmt"
	"math"
	"runtime"
	"slices"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/space"
)

// DiscardEventsPart serializes the deletion of the whole event log of shard s, for Commit.
func DiscardEventsPart(s int, family uint32) Part {
	p := Part{Shard: s, AtOnce: true}
	addRecord(&p, tagFamilyRange, family, []byte{eventPrefix - 1}, lsnKey(eventPrefix, math.MaxUint64))

	return p
}

// EventFront describes the oldest part of an event log.
type EventFront struct {
	Expired uint64 // the last LSN of the expired records at the start of the log; 0 if there are none
	First   uint64 // LSN of the first event after the expired records; 0 if there is none
	Time    int64  // the time of that event, in ms since 1970
}

// FindExpired finds the expired records at the start of the event log of shard s. A record is expired if all its events
// are. It reads the records in order and stops at the first that is not expired.
//
// It uses a plain iterator, which may silently skip records (see Scan). That only postpones their deletion.
func FindExpired(db DB, s int, expiry shard.Expiry) (EventFront, error) {
	it, release := plainIterator(db, s)
	if it == nil {
		return EventFront{}, nil
	}
	defer release()

	var front EventFront
	for it.Seek([]byte{eventPrefix}); it.Valid() && it.Key().Data()[0] == eventPrefix; it.Next() {
		entries, err := decodeEvents(it.Key().Data(), it.Value().Data())
		if err != nil {
			return front, err
		}

		if slices.ContainsFunc(entries, func(e shard.Entry) bool { return !shard.IsExpired(expiry, &e) }) {
			front.First = entries[0].LSN
			front.Time = entries[0].Wall
			return front, nil
		}
		front.Expired = entries[len(entries)-1].LSN
	}
	if err := it.Err(); err != nil {
		return front, fmt.Errorf("%w: reading the event log of shard %d: %w", ErrStore, s, err)
	}

	return front, nil
}

// NewestEventTime returns the time of the last event of shard s, in ms since 1970, or 0 if none can be read.
func NewestEventTime(db DB, s int) int64 {
	it, release := plainIterator(db, s)
	if it == nil {
		return 0
	}
	defer release()

	it.SeekForPrev(lsnKey(eventPrefix, math.MaxUint64))
	if !it.Valid() || it.Key().Data()[0] != eventPrefix {
		return 0
	}
	entries, err := decodeEvents(it.Key().Data(), it.Value().Data())
	if err != nil {
		return 0
	}

	return entries[len(entries)-1].Wall
}

// plainIterator returns an iterator over shard s that bypasses the cache, or nil if the node does not have the shard.
func plainIterator(db DB, s int) (it *grocksdb.Iterator, release func()) {
	f := db.families[s].Load()
	if f == nil {
		return nil, nil
	}

	options := grocksdb.NewDefaultReadOptions()
	options.SetTotalOrderSeek(true)
	options.SetFillCache(false)
	it = db.rocks.NewIteratorCF(options, f.handle)

	return it, func() {
		it.Close()
		options.Destroy()
		runtime.KeepAlive(f)
	}
}

// TrimEvents deletes the records of shard s that end at or before an LSN. It bypasses the WAL, so it delays no write
// and works while the disk is full, but may have to be repeated after a crash.
func TrimEvents(db DB, s int, last uint64) error {
	f := db.families[s].Load()
	if f == nil {
		return nil
	}
	defer runtime.KeepAlive(f)

	batch := grocksdb.NewWriteBatch()
	defer batch.Destroy()
	noteRangeDeletion(db, f.id)
	batch.DeleteRangeCF(f.handle, []byte{eventPrefix - 1}, lsnKey(eventPrefix, last+1)) // for the start, see eventPrefix

	if err := db.rocks.Write(db.write, batch); err != nil {
		return fmt.Errorf("%w: trimming the event log of shard %d: %w", ErrStore, s, err)
	}

	return nil
}

// EventSpaceOf estimates how many bytes of the table files of shard s are events. first is the LSN of the oldest
// retained event. It reads only the files' indexes, and is exact to about a block per file.
func EventSpaceOf(db DB, s int, first uint64) (space.EventSizes, error) {
	f := db.families[s].Load()
	if f == nil {
		return space.EventSizes{}, nil
	}
	defer runtime.KeepAlive(f)

	sizes, err := db.rocks.GetApproximateSizesCF(f.handle, []grocksdb.Range{
		{Start: lsnKey(eventPrefix, 0), Limit: lsnKey(eventPrefix, first)},
		{Start: lsnKey(eventPrefix, first), Limit: lsnKey(eventPrefix, math.MaxUint64)},
	})
	if err != nil {
		return space.EventSizes{}, fmt.Errorf("%w: measuring the event log of shard %d: %w", ErrStore, s, err)
	}
	files, _ := db.rocks.GetIntPropertyCF("rocksdb.live-sst-files-size", f.handle)

	return space.EventSizes{Files: files, Trimmed: sizes[0], Live: sizes[1]}, nil
}
