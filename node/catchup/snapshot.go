package catchup

import (
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	snapRecords = 1000 // users in a frame
	snapHistory = 4000 // newest epochs that are sent
	snapWindow  = 256  // entries of the request-id window in a frame
)

// snapshot is a shard that is being sent to its backup.
type snapshot struct {
	scan   *store.Scan // nil until its turn comes
	opened int64       // ns on the node's clock
	window []replica.Chunk
	cursor store.Cursor
	digest shard.Digest // of the users that were sent

	begun   bool            // the backup knows that a snapshot follows
	records []shard.Record  // the next piece
	err     error           // why it cannot be read
	ends    []*wire.Message // frames that remain after the users; nil before that
}

// openSnapshot has the replica's loop open a scan, now that the snapshot's turn has come. A scan that was opened when
// the snapshot was requested could be older than the WAL by now (rule R17). An obsolete request gets no scan.
func openSnapshot(handles *bus.Replicas, f bus.CatchUp) snapshot {
	opened := make(chan bus.ShardScan, 1)
	handles.ByShard[f.Shard].Scans <- bus.ScanRequest{Shard: f.Shard, Opened: opened, Snapshot: true}
	scanned := <-opened

	if scanned.View.Epoch != f.Effect.Epoch || scanned.Corruption != "" {
		store.CloseScan(scanned.Scan)
		return snapshot{}
	}

	return snapshot{scan: &scanned.Scan, opened: proc.Clock(), window: scanned.Window}
}

// feedSnapshot sends the piece that was read, and returns its size in bytes. Once the users are verified and stored,
// their digest, the request ids and the history follow, and the replica is told the snapshot's LSN.
func feedSnapshot(node *bus.Node, handles *bus.Replicas, link *bus.Link, f bus.CatchUp, at snapshot) (rest snapshot, size int) {
	s, last := f.Shard, at.cursor.Last
	report := &replica.Event{Kind: replica.FeedDone, Shard: s, Stream: f.Effect.Stream, Epoch: f.Effect.Epoch, LSN: last}

	if store.IsDamage(at.err) {
		node.Log.Error("the shard cannot be read for its backup", "shard", s, "error", at.err)
		handles.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: at.err.Error()}}
		return at, 0
	}
	if at.err != nil { // the disk may work the next time; other shards wait as long
		node.Log.Error("the shard cannot be read for its backup; trying again", "shard", s, "error", at.err)
		report.Kind = replica.FeedFailed
		time.AfterFunc(bus.DiskRetryInterval, func() { handles.ByShard[s].In <- []*replica.Event{report} })
		return at, 0
	}

	frames := []*wire.Message{}
	if !at.begun {
		at.begun = true
		frames = append(frames, &wire.Message{Kind: wire.SnapBegin, Shard: uint64(s), Epoch: f.Effect.Epoch, LSN: last})
	}

	if len(at.records) > 0 {
		data := &wire.Message{Kind: wire.SnapData, Shard: uint64(s), Epoch: f.Effect.Epoch}
		for _, r := range at.records {
			data.Records = append(data.Records, wire.Record(r))
		}
		at.digest = shard.AddDigests(at.digest, shard.DigestOf(at.records))
		at.records = nil

		return at, post(link, f.Effect.Stream, append(frames, data))
	}

	if at.ends == nil {
		f.Ages = replica.AgesOf(at.window, last, proc.Clock())
		at.ends = endFrames(f, replica.EntriesOf(at.window), last, at.cursor.History)
		if f.Version >= wire.Verifies {
			frames = append(frames, agesFrame(f), &wire.Message{Kind: wire.SnapSum, Shard: uint64(s), Epoch: f.Effect.Epoch,
				Users: store.Total(at.cursor.Counts), Checksum: at.digest.Checksum})
		}
	}

	size = post(link, f.Effect.Stream, append(frames, at.ends[0]))
	at.ends = at.ends[1:]
	if len(at.ends) == 0 {
		node.Log.Info("the backup was sent the whole shard", "shard", s, "lsn", last, "users", at.digest.Users)
		handles.ByShard[s].In <- []*replica.Event{report}
	}

	return at, size
}

// endFrames makes the last frames of a snapshot. Those with LSN 0 carry the request ids that have not expired, and the
// last one completes the snapshot.
func endFrames(f bus.CatchUp, window []shard.Entry, last uint64, history []shard.Position) []*wire.Message {
	frames := []*wire.Message{}
	var m *wire.Message
	size := 0
	for _, n := range window {
		if n.LSN > last || len(f.Ages) > 0 && n.LSN <= f.Ages[0] {
			continue
		}
		if m == nil || size > f.MaxBytes || len(m.Entries) == snapWindow {
			m, size = &wire.Message{Kind: wire.SnapEnd, Shard: uint64(f.Shard), Epoch: f.Effect.Epoch}, 0
			frames = append(frames, m)
		}
		m.Entries = append(m.Entries, wire.Entry(n))
		size += framing.EntrySize(&n)
	}

	end := &wire.Message{Kind: wire.SnapEnd, Shard: uint64(f.Shard), Epoch: f.Effect.Epoch, LSN: last}
	for _, h := range history[max(0, len(history)-snapHistory):] {
		end.History = append(end.History, wire.LogPosition(h))
	}

	return append(frames, end)
}
