package framing

import (
	"bufio"
	"encoding/binary"

	"tandem/shard"
	"tandem/wire"
)

// EntryOverhead is an upper bound on an entry's encoded size in bytes, excluding its strings.
const EntryOverhead = 90

// EntrySize returns an approximate upper bound on an entry's size in bytes, on the wire or in memory.
func EntrySize(n *shard.Entry) int { return EntryOverhead + len(n.ID) + len(n.Name) + len(n.Email) }

// EntriesSize returns the sum of EntrySize over entries.
func EntriesSize(entries []shard.Entry) (size int) {
	for i := range entries {
		size += EntrySize(&entries[i])
	}
	return size
}

// RecordsSize returns an approximate upper bound on the encoded size of records, in bytes.
func RecordsSize(records []wire.Record) (size int) {
	for i := range records {
		size += EntryOverhead + len(records[i].ID) + len(records[i].Name) + len(records[i].Email)
	}
	return size
}

// NextAppend fills m with an append frame of up to wire.PageBytes, but at least one entry, and returns the remaining
// entries. It reuses m.Entries.
func NextAppend(m *wire.Message, s int, epoch, applied uint64, entries []shard.Entry) (rest []shard.Entry) {
	*m = wire.Message{Kind: wire.Append, Shard: uint64(s), Epoch: epoch, LSN: entries[0].LSN, Applied: applied,
		Entries: m.Entries[:0]}

	for i, size := 0, 0; i < len(entries); i++ {
		size += EntrySize(&entries[i])
		if i > 0 && size > wire.PageBytes {
			return entries[i:]
		}
		m.Entries = append(m.Entries, wire.Entry(entries[i]))
	}

	return nil
}

// Entries converts the entries of a frame.
func Entries(m *wire.Message) []shard.Entry {
	entries := make([]shard.Entry, len(m.Entries))
	for i := range m.Entries {
		entries[i] = shard.Entry(m.Entries[i])
	}
	return entries
}

// Records converts the records of a snapshot frame.
func Records(m *wire.Message) []shard.Record {
	records := make([]shard.Record, len(m.Records))
	for i := range m.Records {
		records[i] = shard.Record(m.Records[i])
	}
	return records
}

// History converts the epoch history in a snapshot's last frame.
func History(m *wire.Message) []shard.Position {
	history := make([]shard.Position, len(m.History))
	for i := range m.History {
		history[i] = shard.Position(m.History[i])
	}
	return history
}

// Change returns the create, update or delete that a write frame requests.
func Change(m *wire.Message) shard.Change {
	c := shard.Change{Request: m.Request, Op: m.Op, Fields: m.Fields, ID: m.Record.ID, Name: m.Record.Name,
		Email: m.Record.Email, Group: m.Record.Group}

	c.Match.Kind = shard.ConditionKind(m.Match.Kind)
	for _, p := range m.Match.Versions {
		c.Match.Versions = append(c.Match.Versions, shard.Position(p))
	}

	c.Unless.Kind = shard.ConditionKind(m.Unless.Kind)
	for _, p := range m.Unless.Versions {
		c.Unless.Versions = append(c.Unless.Versions, shard.Position(p))
	}

	return c
}

// Filter returns the filter of a CountBy or ListBy frame.
func Filter(m *wire.Message) shard.Filter {
	return shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
}

// ErrorCodes maps a replica's rejections to wire error codes.
var ErrorCodes = [...]wire.Code{
	shard.NotLeader: wire.NotLeader, shard.Unavailable: wire.Unavailable, shard.Overdue: wire.Overdue,
	shard.Busy: wire.Busy, shard.DiskError: wire.Disk, shard.Stuck: wire.Stuck, shard.NotHere: wire.NotHere,
}

// FrameBuffered reports whether a complete frame can be read without blocking.
func FrameBuffered(in *bufio.Reader) bool {
	if in.Buffered() < wire.HeadSize {
		return false
	}

	head, _ := in.Peek(wire.HeadSize) // cannot fail: the bytes are buffered
	return in.Buffered()-wire.HeadSize >= int(binary.BigEndian.Uint32(head[1:]))
}
