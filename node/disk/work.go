package disk

import (
	"slices"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/diskhealth"
)

// maxGroupBytes is the soft limit of a group commit, which bounds the wait of the next commit.
const maxGroupBytes = 1 << 20

// walWork is the event that one turn of the WAL loop handles. If the event brings writes, they are in walLoop.group.
type walWork struct {
	began    int64 // when the turn began, in ns on the node's clock
	blocking bool  // requests are waiting for the work

	tick        bool                 // flushCheckInterval has passed
	flushWanted bool                 // the pruning loop needs a flush before it can free space
	flushed     bool                 // RocksDB has finished a flush, and the database has a note of it
	seal        chan<- uint64        // a purge asks for all existing segments to be made prunable
	written     []bus.StoredPosition // each shard's last position written to RocksDB
	rocksDBErr  error                // a write to RocksDB or a change of a column family has failed
}

// stopTiming tells RunHealth that the turn is over, because the wait for work says nothing about the disk. While writes
// are in flight, RunHealth goes on timing the oldest of them.
func stopTiming(w *walLoop) {
	w.turn = diskhealth.Turn{}
	w.wiring.DiskHealth <- bus.DiskReport{Turn: oldestTurn(w)}
}

// startTiming begins the turn for work, and has RunHealth time it unless that is timing an older write.
func startTiming(w *walLoop, work *walWork) {
	w.turn = diskhealth.WatchTurn(diskhealth.Turn{Began: work.began}, work.blocking, work.began)
	if len(w.commits) == 0 {
		w.wiring.DiskHealth <- bus.DiskReport{Turn: w.turn}
	}
}

// awaitWork waits for one event. RunHealth does not time awaitWork, so it must not touch a file.
func awaitWork(w *walLoop) (work walWork) {
	wiring := w.wiring
	writes, probes := wiring.Disk, wiring.Probes
	if w.full { // the group is still waiting for space
		writes, probes = nil, nil
	}

	select {
	case parts := <-writes:
		// Yield so that more parts can queue up, and so that connections to peers can send before the disk write
		// occupies what may be the only CPU.
		host.LetOthersGo(wiring.Disk)
		w.group = collectGroup(append(w.group, parts...), wiring.Disk)
		work.blocking = true

	case done := <-probes:
		// A probe is an empty write that times this disk, when a neighbour reports that its own disk is stalled. The
		// probe must not count as a waiting request. Otherwise a slow probe would make this node report a stall too,
		// and two nodes with slow disks would trigger each other's probes forever.
		w.group = collectGroup(append(w.group, store.ProbePart(done)), wiring.Disk)
		work.blocking = len(w.group) > 1

	case w.appended = <-w.appender.Done: // the next awaitCommits handles it

	// Reports of work on RocksDB.
	case work.written = <-wiring.Written:
	case work.rocksDBErr = <-wiring.RocksDBFailed:
	case w.flush.last = <-wiring.Flushed:
		go saveFlush(w.log, w.flush)
	case work.rocksDBErr = <-w.flush.saved:
		work.flushed = true
	case work.rocksDBErr = <-w.change.done:
		w.group = slices.Insert(w.group, 0, resumeParts(w.change)...)
		w.change = familyChange{}

	// Reasons to flush RocksDB, or to end the segment.
	case work.seal = <-wiring.Seal:
	case <-wiring.FlushWanted:
		work.flushWanted = true
	case <-w.ticks:
		work.tick = true
	}

	// A write that requests wait for times the disk just as well, so the waiting probes share it.
	for work.blocking && len(wiring.Probes) > 0 {
		w.group = append(w.group, store.ProbePart(<-wiring.Probes))
	}
	work.began = host.Clock()

	return work
}

// collectGroup appends the messages that are waiting in queue to group. A message's parts stay together.
//
// It stops one message after the group has reached maxGroupBytes, because it tests the size that the group had before
// each message. So even a group that is already large takes one waiting message along.
func collectGroup(group []store.Part, queue <-chan []store.Part) []store.Part {
	size := bytesOf(group)
	for {
		parts, ok := bus.Poll(queue)
		if !ok {
			return group
		}

		wasFull := size >= maxGroupBytes
		group = append(group, parts...)
		if wasFull {
			return group
		}
		size += bytesOf(parts)
	}
}

// bytesOf returns the total size of the parts' records.
func bytesOf(parts []store.Part) (size int) {
	for i := range parts {
		size += len(parts[i].Bytes)
	}

	return size
}
