package disk

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/proc"
)

const (
	groupBytes = 1 << 20 // a group commit is closed at this size, so that the next one need not wait long
)

// lookEvery is how often the disk's loop looks whether memory is to be flushed while nobody writes.
const lookEvery = 500 * time.Millisecond

// flush is how far the files of the tables are behind the log.
type flush struct {
	Bytes int64 // of the log that no flush was begun for
	Busy  bool  // one is under way
	Wrote int64 // when the last batch was written
	Seal  seal
}

// spaceEvery is how often it is looked whether the disk has room.
const spaceEvery = int64(5 * time.Millisecond)

// RunWAL is the loop that owns all writes of shards and of the view service: what is waiting goes out in one write of
// the log, which is synced, for many requests (group commit); the tables get it later. While the disk is full the group
// waits, since its entries are promised to the peer. l is the log as the start has left it.
//
// Everything outside awaitDiskWork is watched by RunHealth.
func RunWAL(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, l store.Log) {
	var (
		work    diskWork
		stored  store.Storing
		state   flush
		done    bus.DiskReport // of the previous turn
		checked int64          // when free space was last checked
	)
	db := storage.DB
	boot := store.ThisBoot()
	ticks := time.NewTicker(lookEvery)

	for {
		work = awaitDiskWork(storage, ticks.C, done, work.Group[:0])
		done = bus.DiskReport{}

		err := work.TablesFailed
		switch {
		case work.Flushed:
			l, state, err = noteFlushed(storage, l, state, work.FlushedTo, work.Began)
		case work.Tick:
			state = keepUp(storage, db, l, state, work.Began)
			l, state.Seal, err = finishSeal(storage, l, state.Seal, work.Began)
		case work.Seal != nil:
			l, state, err = beginSeal(storage, l, state, work.Seal, work.Began)
		case work.Written != nil:
			tellLoops(handles, work.Written)
		}
		if err != nil {
			go reopen(node, handles, storage, failedWrite{db, store.LastSynced(l, boot), err})
			return
		}

		group := work.Group
		if len(group) == 0 {
			continue
		}
		if work.Began-checked > spaceEvery {
			checked = work.Began
			awaitSpace(node, handles, storage)
		}

		before, synced := store.StateOf(l), store.LastSynced(l, boot)
		stored = store.Store(store.Storing{DB: db, Log: l, Parts: group, Batch: stored.Batch, Later: true})
		l = stored.Log
		err = passOnToTables(storage, db, stored, group)
		for i := range group {
			if group[i].Renewed && err == nil {
				db, err = renew(node, storage, db, group[i].Shard)
				err = errors.Join(err, bus.AwaitRocksDB(storage, bus.RocksDBWork{DB: db})) // before anybody closes the old handle
			}
		}
		if err != nil {
			go reopen(node, handles, storage, failedWrite{db, synced, err})
			return
		}
		now := proc.Clock()
		done = bus.DiskReport{Took: now - work.Began, Entries: entriesOf(group), Bytes: store.LogBytes(stored.Batch)}

		positions := positionsOf(group, &db)
		tellLoops(handles, append(takeWritten(storage), positions...))
		storage.IndexUpdates <- bus.IndexUpdate{Sequence: store.StateOf(l).Sequence, Positions: positions}
		tellDone(group)
		tellSynced(storage, store.LastSynced(l, boot))
		bus.NotifySegmentClosed(storage, before, store.StateOf(l), now)

		state.Bytes += done.Bytes
		state.Wrote = now
		state = keepUp(storage, db, l, state, now)
		clear(group)
	}
}

// diskWork is the one event that a turn of the disk's loop handles.
type diskWork struct {
	Began        int64        // ns on the node's clock
	Group        []store.Part // to be written
	Flushed      bool         // the tables have all batches up to FlushedTo in files
	FlushedTo    uint64
	Written      []bus.StoredPosition // how far the tables have each shard
	TablesFailed error
	Tick         bool
	Seal         chan<- uint64 // a purge waits for the log to be sealed
}

// awaitDiskWork reports the end of the previous turn, waits for work, and reports the start of the next turn. It is the
// only time that the disk's loop is not watched, so it must not touch a file. A group is gathered into buffer.
func awaitDiskWork(storage *bus.Storage, ticks <-chan time.Time, done bus.DiskReport, buffer []store.Part) diskWork {
	storage.DiskHealth <- done

	work := diskWork{Group: buffer}
	awaited := false
	select {
	case parts := <-storage.Disk:
		proc.LetOthersGo(storage.Disk) // links send first, too: the write may hold up the only processor
		work.Group = gather(parts, storage.Disk, buffer)
		awaited = true
	case probed := <-storage.Probes:
		work.Group = gather([]store.Part{store.ProbePart(probed)}, storage.Disk, buffer)
		awaited = len(work.Group) > 1 // else two slow disks would keep each other probing
	case work.FlushedTo = <-storage.Flushed:
		work.Flushed = true
	case work.Written = <-storage.Written:
	case work.TablesFailed = <-storage.RocksDBFailed:
	case work.Seal = <-storage.Purges.Seal:
	case <-ticks:
		work.Tick = true
	}

	for awaited && len(storage.Probes) > 0 {
		work.Group = append(work.Group, store.ProbePart(<-storage.Probes))
	}

	work.Began = beginTurn(storage, bus.WALLoop, awaited)
	return work
}

// entriesOf returns how many writes of users are in a group.
func entriesOf(group []store.Part) int {
	n := 0
	for i := range group {
		n += group[i].Entries
	}
	return n
}

// passOnToTables gives the tables a batch that the log has. If they must have it when it is reported as stored, it
// waits until they have. Errors: why the log has not got it, or the tables have not.
func passOnToTables(storage *bus.Storage, db store.DB, stored store.Storing, group []store.Part) error {
	if stored.Err != nil {
		return stored.Err
	}
	if slices.ContainsFunc(group, func(p store.Part) bool { return p.AtOnce }) {
		return bus.AwaitRocksDB(storage, bus.RocksDBWork{DB: db, Batch: stored.Batch})
	}
	storage.RocksDB <- bus.RocksDBWork{DB: db, Parts: slices.Clone(group), Sequence: store.StateOf(stored.Log).Sequence}
	return nil
}

// tellDone tells those who wait for their part of a group.
func tellDone(group []store.Part) {
	for i := range group {
		select {
		case group[i].Done <- struct{}{}:
		default: // a shard's share: its channel is nil
		}
	}
}

// tellSynced says which batch was synced last; the newest word counts.
func tellSynced(storage *bus.Storage, note store.SyncNote) {
	select {
	case <-storage.Synced:
	default:
	}
	storage.Synced <- note
}

// keepUp has the memory of the tables moved into files if that is due.
func keepUp(storage *bus.Storage, db store.DB, l store.Log, state flush, now int64) flush {
	if !state.Busy && shard.FlushDue(state.Bytes, now-state.Wrote) {
		state.Busy, state.Bytes = true, 0
		storage.RocksDB <- bus.RocksDBWork{DB: db, Sequence: store.StateOf(l).Sequence, Flush: true}
	}
	return state
}

// noteFlushed notes in the log that the tables have all up to a batch in files. Once nobody writes any more a segment
// is begun, whose header says so: all before it can be pruned then. Error: of the file system.
func noteFlushed(storage *bus.Storage, l store.Log, state flush, sequence uint64, now int64) (store.Log, flush, error) {
	l, state.Busy = store.NoteFlushed(l, sequence), false
	state.Seal.flushed = sequence >= state.Seal.sequence
	before, err := store.StateOf(l), error(nil)
	if now-state.Wrote >= shard.FlushIdle && !before.Unused && state.Bytes == 0 {
		l, err = store.NextSegment(l, 1)
		bus.NotifySegmentClosed(storage, before, store.StateOf(l), now)
	}
	return l, state, err
}

// positionsOf returns how far the shards in a group have come. db is the store with the column families that were
// renewed for them.
func positionsOf(group []store.Part, db *store.DB) []bus.StoredPosition {
	positions := make([]bus.StoredPosition, 0, len(group))
	atOnce := slices.ContainsFunc(group, func(p store.Part) bool { return p.AtOnce })
	for i := range group {
		p := &group[i]
		if p.Raft { // a piece of a snapshot has no LSN and is told, too: its leader waits for that (shard.RepairWindow)
			continue
		}
		m := bus.StoredPosition{Shard: p.Shard, LSN: p.Last, Wiped: p.Wiped, InRocksDB: atOnce}
		if p.Renewed {
			now := *db
			m.DB = &now
		}
		positions = append(positions, m)
	}
	return positions
}

// gather takes first and what else is waiting, up to groupBytes.
func gather(first []store.Part, more <-chan []store.Part, group []store.Part) []store.Part {
	group = append(group, first...)
	size := 0
	for i := 0; size < groupBytes; {
		for ; i < len(group); i++ {
			size += len(group[i].Bytes)
		}
		select {
		case parts := <-more:
			group = append(group, parts...)
		default:
			return group
		}
	}
	return group
}

// awaitSpace returns when the disk has room; until then every replica is told why it has not.
func awaitSpace(node *bus.Node, handles *bus.Replicas, storage *bus.Storage) {
	err := store.CheckSpace(node.Config.Data, store.Reserve)
	if err == nil {
		return
	}
	node.Log.Error("writes wait for space on the disk", "error", err)
	for ; err != nil; err = store.CheckSpace(node.Config.Data, store.Reserve) {
		spread(handles, storage, err.Error())
		time.Sleep(bus.DiskRetryInterval)
	}
	node.Log.Info("the disk has space again")
	spread(handles, storage, "")
}

// failedWrite is why a database is written to no more.
type failedWrite struct {
	db     store.DB
	synced store.SyncNote // the last batch that was written
	cause  error
}

// reopen ends the writing of a database whose write failed: its WAL may not be touched again, what it took of the
// failed write is not known, and nothing of it was acknowledged. Reads go on. Once the disk takes writes again the
// process starts anew in place, which replays the log.
func reopen(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, failed failedWrite) {
	cause, synced := failed.cause, failed.synced
	node.Log.Error("a write failed; this node serves reads until the disk takes writes again, then starts anew",
		"error", cause)
	for s, mark := range store.Suspects(failed.db, node.Member, cause) {
		node.Log.Error("the data of a shard is damaged; the node starts anew, and it is filled again from a whole copy",
			"shard", s)
		noted := make(chan int, 1)
		storage.Corruption <- bus.CorruptionReport{Shard: s, Mark: mark, Done: noted}
		<-noted
	}
	for err := cause; err != nil; {
		spread(handles, storage, fmt.Sprintf("%v: %v", store.ErrFull, cause))
		time.Sleep(bus.DiskRetryInterval)
		if err = store.CheckSpace(node.Config.Data, store.Reserve); err == nil {
			err = store.TryDisk(node.Config.Data)
		}
	}
	synced.Boot = 0 // what lies behind it was written in part, and may be garbled
	for turn := range int64(2) {
		if err := store.WriteSyncNote(node.Config.Data, synced, turn); err != nil {
			node.Log.Warn("it cannot be noted how far the WAL is synced", "error", err)
		}
	}
	node.Log.Info("the disk takes writes again; starting anew")
	proc.StopIf(node.Output, proc.StartAnew(node.Output))
}

// spread tells every replica whether the disk refuses writes: why, or "" when it takes them. The node falls silent
// meanwhile.
func spread(handles *bus.Replicas, storage *bus.Storage, reason string) {
	storage.DiskHealth <- bus.DiskReport{FullChanged: true, Full: reason}
	for _, d := range handles.Loops {
		select {
		case <-d.DiskError:
		default:
		}
		d.DiskError <- reason
	}
}

// takeWritten returns how far the tables are, if that was not told yet: it comes before what is stored next, which may
// drop a shard and begin it anew.
func takeWritten(storage *bus.Storage) []bus.StoredPosition {
	select {
	case written := <-storage.Written:
		return written
	default:
		return nil
	}
}

// tellLoops tells the replicas' loops how far logs are stored, and written to the tables. They need the newest
// positions only, so these are added to those that a loop has not taken yet, and the disk never waits for it.
func tellLoops(handles *bus.Replicas, news []bus.StoredPosition) {
	for _, handle := range handles.Loops {
		var positions []bus.StoredPosition
		select {
		case positions = <-handle.Stored:
		default:
		}
		for i := range news {
			if handles.ByShard[news[i].Shard] == handle {
				positions = append(slices.Grow(positions, len(news)-i), news[i])
			}
		}
		if len(positions) > 0 {
			handle.Stored <- positions
		}
	}
}
