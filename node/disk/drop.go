package disk

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
)

// forceGCAfter is how long to wait before forcing a garbage collection after a replica is dropped. The replica's
// files are deleted only once Go has collected the handle of its old column family.
const forceGCAfter = time.Second

// drop is the WAL loop's state while a shard's column family is replaced with an empty one. That takes tens of
// milliseconds, so dropReplica does it on another goroutine. Meanwhile the loop defers only those parts (per-shard
// writes) that depend on the replacement.
type drop struct {
	deferred []store.Part // in order of arrival; the first is the one that needs the new column family
	done     chan error   // receives the result of dropReplica; nil until that has been started
}

// deferParts moves the parts that must wait for a new column family from group to d. It returns the other parts, each
// addressed to its shard's current column family. A shard's parts stay in order.
//
// A part with AtOnce must reach RocksDB before it counts as stored. It is deferred during any shard's drop, because
// RocksDB accepts no writes until the drop is over.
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

// resumeParts returns the deferred parts once the new column family exists. If the first part asked for the old family
// to be dropped, resumeParts clears that request. The part itself stays in the list, so that the drop is reported to
// the replica in order with the replica's other writes.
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
	// Pause the RocksDB loop, so that it keeps queueing work. Otherwise it would block in its next write until the
	// column family is replaced, and the WAL loop would soon block on its full queue.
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
		store.AwaitRelease(released, forceGCAfter)
	}
}
