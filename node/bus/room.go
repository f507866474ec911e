package bus

import (
	"tandem/node/store"
	"tandem/shard/space"
)

// Reclaimable tells Room what the pruning loop would give up: Storage.Aside and Storage.OptionalWAL.
type Reclaimable struct {
	aside       Latest[[]store.AsideCopy]
	optionalWAL LatestInt[uint64]
}

// Room returns how many more bytes a witness's suffixes or a staged snapshot may take; see space.Room. Whatever is
// reclaimable counts as free, because it yields to them. Room asks the file system, so it may block.
func Room(db store.DB, reclaimable Reclaimable) int64 {
	free, total := store.DiskSpace(db)
	return RoomOf(reclaimable, free, total)
}

// RoomOf is like Room, given the free and the total bytes of the disk.
func RoomOf(reclaimable Reclaimable, free, total uint64) int64 {
	for _, c := range *reclaimable.aside.Load() {
		if c.Yields {
			free += uint64(c.Bytes)
		}
	}

	return space.Room(free+reclaimable.optionalWAL.Load(), total)
}
