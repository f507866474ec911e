package main

import (
	"encoding/binary"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

const (
	snapRecords = 1000 // users in a frame
	snapHistory = 4000 // newest epochs that are told
	snapWindow  = 256  // entries of the request-id window in a frame
)

// snapshot is a shard as a scan has it, how far it was sent, and the piece that is sent next.
type snapshot struct {
	last    uint64
	history []shard.Position
	next    []byte          // key behind the piece; nil before the first
	ends    []*wire.Message // what is left to be sent behind the users; nil before that
	begins  bool            // the piece is the first
	records []wire.Record   // the users of the piece
	err     error           // why it cannot be read
}

// readMeta reads where the log of a scan's shard ends, and its history.
func readMeta(scan store.Scan) snapshot {
	at := snapshot{begins: true, next: []byte{shard.UserPrefix}}
	at.err = store.WalkScan(scan, []byte{store.MetaPrefix}, 0, func(key, value []byte) bool {
		switch name := string(key[:min(len(key), 2)]); {
		case name == store.MetaBucket:
			_, lsn, _ := store.ReadBucket(value)
			at.last = max(at.last, lsn)
		case name == store.MetaEpoch && len(key) == 10 && len(value) == 8:
			at.history = append(at.history, shard.Position{Epoch: binary.BigEndian.Uint64(key[2:]),
				LSN: binary.BigEndian.Uint64(value)})
		}
		return key[0] == store.MetaPrefix
	})
	return at
}

// readPiece reads the next users of a scan: most bytes, and at most one user more.
func readPiece(scan store.Scan, at snapshot, most int) snapshot {
	damage, size := error(nil), 0
	if at.err != nil {
		return at
	}
	at.err = store.WalkScan(scan, at.next, 0, func(key, value []byte) bool {
		id, isUser := shard.KeyID(key)
		if !isUser {
			return false
		}
		r, bad := store.DecodeValue(value)
		if damage = bad; bad != nil {
			return false
		}
		r.ID = id
		at.records, at.next = append(at.records, wire.Record(r)), append(append([]byte{}, key...), 0)
		size += len(key) + len(value)
		return size < most && len(at.records) < snapRecords
	})
	if at.err == nil {
		at.err = damage
	}
	return at
}

// feedSnapshot sends a backup the piece of the whole shard that was read. The first one begins with its LSN. Behind the
// last one, once that is stored, come the request ids up to there and the history, and its LSN is reported. The scan
// was opened by the replica's loop, so that it is no older than what the core knows to be applied.
func feedSnapshot(node *node, handles *handles, link *linkHandle, f feed, at snapshot) (rest snapshot, size int) {
	s, frames := f.shard, []*wire.Message{}
	report := &replica.Event{Kind: replica.FeedDone, Shard: s, Stream: f.fx.Stream, Epoch: f.fx.Epoch}
	if at.begins {
		frames = append(frames, &wire.Message{Kind: wire.SnapBegin, Shard: uint64(s), Epoch: f.fx.Epoch, LSN: at.last})
	}
	switch {
	case store.IsDamage(at.err):
		node.Log.Error("the shard cannot be read for its backup", "shard", s, "error", at.err)
		handles.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: at.err.Error()}}
	case at.err != nil: // the disk may do the next time; other shards wait as long
		node.Log.Error("the shard cannot be read for its backup; trying again", "shard", s, "error", at.err)
		report.Kind = replica.FeedFailed
		time.AfterFunc(retryDisk, func() { handles.ByShard[s].In <- []*replica.Event{report} })
	case len(at.records) > 0:
		data := &wire.Message{Kind: wire.SnapData, Shard: uint64(s), Epoch: f.fx.Epoch, Records: at.records}
		size = post(link, f.fx.Stream, append(frames, data))
	case at.ends == nil:
		at.ends = endFrames(f, replica.EntriesOf(f.window), at.last, at.history)
		fallthrough
	default:
		size = post(link, f.fx.Stream, append(frames, at.ends[0]))
		if at.ends = at.ends[1:]; len(at.ends) > 0 {
			break
		}
		node.Log.Info("the backup was sent the whole shard", "shard", s, "lsn", at.last)
		report.LSN = at.last
		handles.ByShard[s].In <- []*replica.Event{report}
	}
	at.begins, at.records = false, nil
	return at, size
}

// endFrames makes the last frames of a snapshot: those with LSN 0 bring parts of the request-id window, the last one
// says that it is whole.
func endFrames(f feed, window []shard.Entry, last uint64, history []shard.Position) []*wire.Message {
	frames := []*wire.Message{}
	var m *wire.Message
	size := 0
	for _, n := range window {
		if n.LSN > last {
			continue
		}
		if m == nil || size > f.most || len(m.Entries) == snapWindow {
			m, size = &wire.Message{Kind: wire.SnapEnd, Shard: uint64(f.shard), Epoch: f.fx.Epoch}, 0
			frames = append(frames, m)
		}
		m.Entries = append(m.Entries, wire.Entry(n))
		size += sizeOf(&n)
	}
	end := &wire.Message{Kind: wire.SnapEnd, Shard: uint64(f.shard), Epoch: f.fx.Epoch, LSN: last}
	for _, h := range history[max(0, len(history)-snapHistory):] {
		end.History = append(end.History, wire.LogPosition(h))
	}
	return append(frames, end)
}
