package replica

import (
	"github.com/cespare/xxhash/v2"

	"tandem/shard"
)

// Cache is a leader's row cache: users that were asked for lately, as this node has stored them. To find one in
// RocksDB's memory takes as long as all else that a node does for a get. It is direct-mapped and write-through.
type Cache struct {
	Size int             // rows; with 0 nothing is cached
	Rows []*shard.Record // by the hash of the id; nil until one is cached
}

// RowBytes is the most memory that a row of the cache takes; rowText of it are for id, name and email.
const (
	RowBytes = 344
	rowText  = 255
)

// rowOf returns where a user is cached, if it is, by the hash of its id. The high bits have chosen its shard.
func rowOf(rows []*shard.Record, hash uint64) **shard.Record {
	return &rows[uint32(hash)%uint32(len(rows))]
}

// rowFor returns a copy of a user that keeps no other memory alive; nil if it is too large.
func rowFor(u shard.Record) *shard.Record {
	name, email := len(u.ID), len(u.ID)+len(u.Name)
	if email+len(u.Email) > rowText {
		return nil
	}
	text := u.ID + u.Name + u.Email + " " // a sum of one string with empty ones would be no copy
	u.ID, u.Name, u.Email = text[:name], text[name:email], text[email:len(text)-1]
	return &u
}

// Cached returns a user as this node has stored it, nil if it is not in the row cache. It must not be changed.
func Cached(r *State, id string) *shard.Record {
	if r.Cache.Rows == nil {
		return nil
	}
	if row := *rowOf(r.Cache.Rows, xxhash.Sum64String(id)); row != nil && row.ID == id {
		return row
	}
	return nil
}

// cacheUser caches the user that a leader which serves has just looked up for a request. What was read before
// other events may be old by now.
func cacheUser(r *State, e *Event, serves bool) Cache {
	c := r.Cache
	if !e.Exists || e.Unread || e.Began > 0 || !serves || r.View.Leader != r.Self || c.Size == 0 {
		return c
	}
	if c.Rows == nil {
		c.Rows = make([]*shard.Record, c.Size)
	}
	if row := rowOf(c.Rows, xxhash.Sum64String(e.Current.ID)); *row == nil || (*row).ID != e.Current.ID {
		*row = rowFor(e.Current)
	}
	return c
}

// writeThrough brings cached users up to date with what the disk has just stored, before the overlay shows it.
func writeThrough(c Cache, log *Log) Cache {
	for _, entries := range log.Overlay.Storing {
		for i := range entries {
			n := &entries[i]
			if c.Rows == nil || n.LSN > log.Applied {
				return c
			}
			switch row := rowOf(c.Rows, xxhash.Sum64String(n.ID)); {
			case *row == nil || (*row).ID != n.ID:
			case n.Result == shard.Deleted:
				*row = nil
			default:
				*row = rowFor(recordOf(n))
			}
		}
	}
	return c
}
