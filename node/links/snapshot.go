package links

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/host"
)

const (
	maxChunkUsers    = 1000
	maxChunkEvents   = 1000
	maxHistoryEpochs = 4000 // max epochs in a snapshot's history; older epochs are left out
	maxWindowEntries = 256  // max recent writes (the request-id window) in one frame
)

// snapshot is the progress of sending a whole shard to its backup.
type snapshot struct {
	scan     *store.Scan // nil until the first chunk is due
	openedAt int64       // when the scan was opened, in ns on the node's clock
	bytes    uint64      // the room that the backup needs to stage it
	window   []replica.Chunk
	cursor   store.Cursor
	err      error // the error from reading the scan

	begun     bool            // wire.SnapBegin was sent
	digest    shard.Digest    // count and checksum of the users sent so far
	lastEvent uint64          // LSN of the last event sent
	ends      []*wire.Message // closing frames still to be sent; nil until all users and events are sent
}

// openSnapshot asks the replica's loop to open a scan. The result has no scan if the epoch has changed or the replica
// is corrupt.
//
// It is called only when the first chunk is due, not when the snapshot is requested. The backup needs all writes that
// follow the scan, and the WAL could drop them while the snapshot waits behind those of other shards (rule R17).
func openSnapshot(loops *bus.Replicas, request bus.CatchUp) snapshot {
	opened := make(chan bus.ShardScan, 1)
	loops.ByShard[request.Shard].Scans <- bus.ScanRequest{Shard: request.Shard, Purpose: bus.ScanSnapshot, Opened: opened}
	scanned := <-opened

	if scanned.View.Epoch != request.Effect.Epoch || scanned.Corruption != "" {
		store.CloseScan(scanned.Scan)
		return snapshot{}
	}

	return snapshot{scan: &scanned.Scan, openedAt: host.Clock(), window: scanned.Window}
}

// roomNeeded estimates the disk space that the backup needs to stage a snapshot of shard s.
func roomNeeded(node *bus.Node, db store.DB, s int, window []replica.Chunk) uint64 {
	var recent uint64
	for _, chunk := range window {
		recent += uint64(len(chunk.Text) + bus.EntryOverhead*len(chunk.Writes))
	}
	files, _ := store.GarbageOf(db, s, 0) // after an error the uncompressed size is 0, and the stored size counts instead

	return shard.StagingNeeds(store.ShardBytes(db, s)+recent, files.Bytes+recent, uint64(node.Config.RepairMB)<<20)
}

// reportSnapshotError tells the replica that its shard could not be read. Unless the cause is corruption, the report is
// delayed, so that the disk has time to recover before the retry. The catch-ups of other shards wait meanwhile.
func reportSnapshotError(node *bus.Node, loops *bus.Replicas, request bus.CatchUp, snap snapshot) {
	s := request.Shard
	inbox := loops.ByShard[s].In

	if store.IsCorruption(snap.err) {
		node.Log.Error("the shard cannot be read for a snapshot", "shard", s, "error", snap.err)
		inbox <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: snap.err.Error()}}
		return
	}

	node.Log.Error("the shard cannot be read for a snapshot; retrying", "shard", s, "error", snap.err)
	failed := chunkOutcome(request, replica.RepairFailed, snap.cursor.Last)
	time.AfterFunc(bus.DiskRetryInterval, func() { inbox <- failed })
}

// sendSnapshotChunk sends the next chunk of a snapshot, and returns its size in bytes. Users are sent first, then the
// event log, and then one closing frame per call. The closing frames carry the users' checksum, the recent request ids
// and the epoch history. The last call reports the snapshot's LSN to the replica.
func sendSnapshotChunk(node *bus.Node, loops *bus.Replicas, link *bus.Link, request bus.CatchUp, snap snapshot,
	users []shard.Record, events []shard.Entry) (snapshot, int) {
	last := snap.cursor.Last

	var frames []*wire.Message
	if !snap.begun {
		snap.begun = true

		begin := newChunkFrame(wire.SnapBegin, request)
		begin.LSN = last
		begin.Bytes = snap.bytes
		frames = append(frames, begin)
	}

	if len(users) > 0 {
		data := newChunkFrame(wire.SnapData, request)
		for _, user := range users {
			data.Records = append(data.Records, wire.Record(user))
		}
		snap.digest = shard.AddDigests(snap.digest, shard.DigestOf(users))

		progress := chunkOutcome(request, replica.SnapshotProgress, 0) // for REPAIR and MOVES
		progress[0].Digest = snap.digest
		loops.ByShard[request.Shard].In <- progress

		return snap, sendChunk(link, request.Effect.Stream, append(frames, data))
	}

	if len(events) > 0 {
		data := newChunkFrame(wire.SnapEvents, request)
		for _, event := range events {
			data.Entries = append(data.Entries, wire.Entry(event))
		}
		snap.lastEvent = events[len(events)-1].LSN

		return snap, sendChunk(link, request.Effect.Stream, append(frames, data))
	}

	if snap.ends == nil {
		request.Ages = replica.AgesOf(snap.window, last, host.Clock())
		snap.ends = endFrames(request, replica.EntriesOf(snap.window), last, snap.cursor.History)

		if request.Version >= wire.Verifies {
			sum := newChunkFrame(wire.SnapSum, request)
			sum.Users = store.Total(snap.cursor.Counts) + snap.cursor.Reserved
			sum.Checksum = snap.digest.Checksum
			frames = append(frames, agesFrame(request), sum)
		}
	}

	size := sendChunk(link, request.Effect.Stream, append(frames, snap.ends[0]))
	snap.ends = snap.ends[1:]
	if len(snap.ends) == 0 {
		s := request.Shard
		node.Log.Info("the backup was sent the whole shard as a "+
			"snapshot", "shard", s, "lsn", last, "users", store.Total(snap.cursor.Counts))
		loops.ByShard[s].In <- chunkOutcome(request, replica.RepairSent, last)
	}

	return snap, size
}

// endFrames returns the closing frames of a snapshot. All but the last have LSN 0 and carry the request ids that have
// not expired. The last one carries the LSN and the epoch history, and completes the snapshot.
func endFrames(request bus.CatchUp, window []shard.Entry, last uint64, history []shard.Position) []*wire.Message {
	var frames []*wire.Message
	var m *wire.Message
	size := 0
	for _, entry := range window {
		expired := len(request.Ages) > 0 && entry.LSN <= request.Ages[0]
		if expired || entry.LSN > last {
			continue
		}

		if m == nil || size > request.MaxBytes || len(m.Entries) == maxWindowEntries {
			m = newChunkFrame(wire.SnapEnd, request)
			frames = append(frames, m)
			size = 0
		}
		m.Entries = append(m.Entries, wire.Entry(entry))
		size += shard.ChangeSize(&entry)
	}

	end := newChunkFrame(wire.SnapEnd, request)
	end.LSN = last
	for _, position := range history[max(0, len(history)-maxHistoryEpochs):] {
		end.History = append(end.History, wire.LogPosition(position))
	}

	return append(frames, end)
}
