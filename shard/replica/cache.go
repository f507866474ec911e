package replica

import (
	"github.com/cespare/xxhash/v2"

	"tandem/shard"
)

// Cache is the leader's row cache of recently requested users, as stored on this node. Without the cache, looking a
// user up in RocksDB would take half the time of a get, even with the data in memory. The cache is write-through, and
// two-way set-associative.
type Cache struct {
	Size      int   // number of rows; 0 disables the cache
	Conflicts uint8 // counts the users that found their slots taken; it wraps around

	// Rows is indexed by the hash of a user's id. It is allocated when the first user is cached.
	//
	// Invariant: it is nil on a backup (rule R1).
	Rows []Row
}

// Row is a slot of the cache.
type Row struct {
	Hash uint64 // of the user's id, so that a miss need not read the user
	User *shard.Record
}

const (
	// RowBytes is the max number of bytes that one row of the cache takes.
	RowBytes = 384

	// maxRowText is the max total length of a cached user's id, name, email and attributes, in bytes. RowBytes includes
	// it.
	maxRowText = 255

	// evictEvery makes only every eighth conflict evict a user. A user in demand still soon gets a slot, but requests
	// that are spread over far more users than the cache holds do not each pay for a copy.
	evictEvery = 8
)

// slotOf returns the slot that has the hash of an id, or else the slot to fill with it. The candidates are a pair of
// rows, 2k and 2k+1. The low bits of the hash select the pair, because the high bits select the shard.
func slotOf(rows []Row, hash uint64) *Row {
	i := int(uint32(hash) % uint32(len(rows)))
	first, second := &rows[i], &rows[min(i^1, len(rows)-1)]
	if first.Hash != hash && (second.Hash == hash || second.User == nil) {
		return second
	}

	return first
}

// holds reports whether a slot has the user with the given id and hash.
func holds(slot *Row, hash uint64, id string) bool {
	return slot.Hash == hash && slot.User != nil && slot.User.ID == id
}

// newRow returns a copy of a user, or nil if the user is too large to cache. The copy has its own strings, so that it
// does not keep a larger buffer from being garbage-collected.
func newRow(u shard.Record) *shard.Record {
	nameAt := len(u.ID)
	emailAt := nameAt + len(u.Name)
	attributesAt := emailAt + len(u.Email)
	if attributesAt+len(u.Attributes) > maxRowText {
		return nil
	}

	// The trailing space forces a copy: if only one operand is non-empty, Go's concatenation returns that operand
	// itself.
	text := u.ID + u.Name + u.Email + u.Attributes + " "
	u.ID = text[:nameAt]
	u.Name = text[nameAt:emailAt]
	u.Email = text[emailAt:attributesAt]
	u.Attributes = text[attributesAt : len(text)-1]

	return &u
}

// Cached returns a user from the row cache, or nil on a miss. The caller must not modify it.
func Cached(r *State, id string) *shard.Record {
	if r.Cache.Rows == nil {
		return nil
	}

	hash := xxhash.Sum64String(id)
	if slot := slotOf(r.Cache.Rows, hash); holds(slot, hash, id) {
		return slot.User
	}

	return nil
}

// cacheUser caches the user that a serving leader has just looked up for a request. It does not cache a user that came
// from a disk read, because a write may have changed the user during the read (rule R1).
func cacheUser(r *State, e *Event, serving bool) {
	c := &r.Cache
	fromFile := e.Unread || e.Began > 0
	if !e.Exists || fromFile {
		return
	}
	if !serving || r.View.Leader != r.Self || c.Size == 0 {
		return
	}

	if c.Rows == nil {
		c.Rows = make([]Row, c.Size)
	}

	hash := xxhash.Sum64String(e.Current.ID)
	slot := slotOf(c.Rows, hash)
	if holds(slot, hash, e.Current.ID) {
		return
	}

	if slot.User != nil {
		c.Conflicts++
	}
	if slot.User == nil || c.Conflicts%evictEvery == 0 {
		*slot = Row{Hash: hash, User: newRow(e.Current)}
	}
}

// writeThrough updates cached users with the writes that the disk has just stored. It must run before exposeStored,
// which removes those writes from Overlay.Storing.
func writeThrough(c *Cache, log *Log) {
	for _, entries := range log.Overlay.Storing {
		for i := range entries {
			entry := &entries[i]
			if c.Rows == nil || entry.LSN > log.Applied {
				return
			}

			hash := xxhash.Sum64String(entry.ID)
			slot := slotOf(c.Rows, hash)
			if !holds(slot, hash, entry.ID) {
				continue
			}

			if entry.Result == shard.Deleted {
				slot.User = nil
			} else {
				slot.User = newRow(shard.RecordOf(entry))
			}
		}
	}
}
