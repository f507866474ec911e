package framing

import (
	"bufio"
	"encoding/binary"

	"tandem/shard"
	"tandem/wire"
)

// EntryOverhead is an upper bound in bytes on an entry's fields other than its texts on the wire.
const EntryOverhead = 90

// EntrySize returns about how many bytes an entry takes on the wire or in memory, at most.
func EntrySize(n *shard.Entry) int { return EntryOverhead + len(n.ID) + len(n.Name) + len(n.Email) }

// EntriesSize returns about how many bytes entries take, at most.
func EntriesSize(entries []shard.Entry) (size int) {
	for i := range entries {
		size += EntrySize(&entries[i])
	}
	return size
}

// NextAppend makes m the append frame of as many of the entries as go into one: up to wire.PageBytes, or one entry. It
// returns the others. The frame's list is the one that m had.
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

// Entries makes the core's entries of those of an append frame.
func Entries(m *wire.Message) []shard.Entry {
	entries := make([]shard.Entry, len(m.Entries))
	for i := range m.Entries {
		entries[i] = shard.Entry(m.Entries[i])
	}
	return entries
}

// Records makes the core's records of those of a snapshot's frame.
func Records(m *wire.Message) []shard.Record {
	records := make([]shard.Record, len(m.Records))
	for i := range m.Records {
		records[i] = shard.Record(m.Records[i])
	}
	return records
}

// History makes the core's history of that of a snapshot's last frame.
func History(m *wire.Message) []shard.Position {
	history := make([]shard.Position, len(m.History))
	for i := range m.History {
		history[i] = shard.Position(m.History[i])
	}
	return history
}

// Change makes the core's change of a write frame.
func Change(m *wire.Message) shard.Change {
	c := shard.Change{Request: m.Request, Op: m.Op, Fields: m.Fields, ID: m.Record.ID, Name: m.Record.Name,
		Email: m.Record.Email, Group: m.Record.Group}
	c.Match.Kind, c.Unless.Kind = shard.ConditionKind(m.Match.Kind), shard.ConditionKind(m.Unless.Kind)
	for _, p := range m.Match.Versions {
		c.Match.Versions = append(c.Match.Versions, shard.Position(p))
	}
	for _, p := range m.Unless.Versions {
		c.Unless.Versions = append(c.Unless.Versions, shard.Position(p))
	}
	return c
}

// ErrorCodes maps the core's refusals to the wire's codes.
var ErrorCodes = [...]wire.Code{
	shard.NotLeader: wire.NotLeader, shard.Unavailable: wire.Unavailable, shard.Overdue: wire.Overdue,
	shard.Busy: wire.Busy, shard.DiskError: wire.Disk, shard.Stuck: wire.Stuck,
}

// FrameBuffered tells whether a whole frame has arrived and can be read without waiting.
func FrameBuffered(in *bufio.Reader) bool {
	if in.Buffered() < wire.HeadSize {
		return false
	}
	head, _ := in.Peek(wire.HeadSize) // what is buffered can be looked at
	return in.Buffered()-wire.HeadSize >= int(binary.BigEndian.Uint32(head[1:]))
}
