package disk

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

// releasePatience is how long a dropped replica's files may wait for a garbage collection before one is forced.
const releasePatience = time.Second

// drop is the WAL loop's state while a shard gets a new column family. That takes tens of milliseconds, so dropReplica
// does it on another goroutine, and the loop defers only the parts that depend on it.
type drop struct {
	deferred []store.Part // in order of arrival; the first is the one that needs the new column family
	done     chan error   // receives the result of dropReplica; nil until that has been started
}

// deferParts moves the parts that must wait for a drop from group to d, and returns the others. Those are addressed to
// their shards' current column families.
//
// A part with AtOnce waits for any shard's drop, because RocksDB accepts no writes meanwhile. A shard's parts stay in
// order.
func deferParts(db store.DB, d drop, group []store.Part) (drop, []store.Part) {
	ready := group[:0]

	for _, part := range group {
		sameShard := func(earlier store.Part) bool { return earlier.Shard == part.Shard }

		switch {
		case part.Raft:
			ready = append(ready, part)
		case part.Renewed || !store.HasShard(db, part.Shard),
			len(d.deferred) > 0 && (part.AtOnce || slices.ContainsFunc(d.deferred, sameShard)):
			d.deferred = append(d.deferred, part)
		default:
			ready = append(ready, store.Retarget(part, store.FamilyID(db, part.Shard)))
		}
	}
	clear(group[len(ready):])

	return d, ready
}

// resumeParts returns the deferred parts of a completed drop. The part that asked for the drop has nothing left to
// write to RocksDB, and only remains to be reported in order.
func resumeParts(d drop) []store.Part {
	if first := &d.deferred[0]; first.Renewed {
		first.Renewed = false
		first.AtOnce = false
	}

	return d.deferred
}

// dropReplica gives shard s an empty column family, removes its corruption mark, and sends the result to done. It then
// waits until the old column family is released. It runs as a goroutine.
func dropReplica(node *bus.Node, storage *bus.Storage, s int, done chan<- error) {
	// Pause the RocksDB loop. It would otherwise block in its next write, and the WAL loop soon after it.
	paused := make(chan error, 1)
	resume := make(chan struct{})
	storage.RocksDB <- bus.RocksDBWork{Pause: &bus.RocksDBPause{Shard: s, Paused: paused, Resume: resume}}

	var released <-chan struct{}
	err := <-paused
	if err == nil {
		released, err = store.RecreateFamily(storage.DB, s)
	}
	if err == nil {
		err = clearMark(node, storage, s)
	}

	close(resume)
	done <- err

	if err == nil {
		store.AwaitRelease(released, releasePatience)
	}
}
