package bus

import (
	"bufio"
	"encoding/binary"
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/peer"
)

// EntryOverhead is an upper bound on an entry's encoded size in bytes, excluding its strings.
const EntryOverhead = 90

// EntriesSize returns the sum of shard.ChangeSize over entries.
func EntriesSize(entries []shard.Entry) (size int) {
	for i := range entries {
		size += shard.ChangeSize(&entries[i])
	}
	return size
}

// RecordsSize returns an approximate upper bound on the encoded size of records, in bytes.
func RecordsSize(records []wire.Record) (size int) {
	for i := range records {
		size += EntryOverhead + len(records[i].ID) + shard.RecordText((*shard.Record)(&records[i]))
	}
	return size
}

// NextAppend fills m with an append frame of up to wire.PageBytes, but at least one entry, and returns the remaining
// entries. It reuses m.Entries.
func NextAppend(m *wire.Message, s int, epoch, applied uint64, entries []shard.Entry) (rest []shard.Entry) {
	*m = wire.Message{Kind: wire.Append, Shard: uint64(s), Epoch: epoch, LSN: entries[0].LSN, Applied: applied,
		Entries: m.Entries[:0]}

	for i, size := 0, 0; i < len(entries); i++ {
		size += shard.ChangeSize(&entries[i])
		if i > 0 && size > wire.PageBytes {
			return entries[i:]
		}
		m.Entries = append(m.Entries, wire.Entry(entries[i]))
	}

	return nil
}

// EntriesOf converts the entries of a frame.
func EntriesOf(m *wire.Message) []shard.Entry {
	entries := make([]shard.Entry, len(m.Entries))
	for i := range m.Entries {
		entries[i] = shard.Entry(m.Entries[i])
	}
	return entries
}

// RecordsOf converts the records of a snapshot frame.
func RecordsOf(m *wire.Message) []shard.Record {
	records := make([]shard.Record, len(m.Records))
	for i := range m.Records {
		records[i] = shard.Record(m.Records[i])
	}
	return records
}

// HistoryOf converts the epoch history in a snapshot's last frame.
func HistoryOf(m *wire.Message) []shard.Position {
	history := make([]shard.Position, len(m.History))
	for i := range m.History {
		history[i] = shard.Position(m.History[i])
	}
	return history
}

// maxHistoryEpochs is the max number of epochs in a frame's history.
const maxHistoryEpochs = 4000

// WireHistory converts a log's history for a frame, and leaves out the oldest epochs if there are too many.
func WireHistory(history []shard.Position) (converted []wire.LogPosition) {
	for _, position := range history[max(0, len(history)-maxHistoryEpochs):] {
		converted = append(converted, wire.LogPosition(position))
	}
	return converted
}

// FilterOf returns the filter of a CountBy or ListBy frame.
func FilterOf(m *wire.Message) shard.Filter {
	return shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
}

// ErrorCodes maps a replica's rejections to wire error codes.
var ErrorCodes = [...]wire.Code{
	shard.NotLeader: wire.NotLeader, shard.Unavailable: wire.Unavailable, shard.Overdue: wire.Overdue,
	shard.Busy: wire.Busy, shard.DiskError: wire.Disk, shard.Stuck: wire.Stuck, shard.NotHere: wire.NotHere,
	shard.Unsupported: wire.Unsupported,
}

// ReplyOf converts the response to a get or a write. An error without a matching refusal counts as Unavailable.
func ReplyOf(m *wire.Message) shard.Reply {
	if m.Kind == wire.Outcome {
		return peer.OutcomeOf(m)
	}

	refusal := shard.Unavailable
	if i := slices.Index(ErrorCodes[:], m.Code); i > 0 {
		refusal = shard.Refusal(i)
	}

	return shard.Reply{Refusal: refusal, Reason: m.Text}
}

// ErrorFrame returns the frame that rejects the request id. An error that concerns the whole connection has the id 0.
func ErrorFrame(id uint64, code wire.Code, text string) *wire.Message {
	return &wire.Message{Kind: wire.Error, ID: id, Code: code, Text: text}
}

// FrameBuffered reports whether a complete frame can be read without blocking.
func FrameBuffered(in *bufio.Reader) bool {
	if in.Buffered() < wire.HeadSize {
		return false
	}

	head, _ := in.Peek(wire.HeadSize) // cannot fail: the bytes are buffered
	return in.Buffered()-wire.HeadSize >= int(binary.BigEndian.Uint32(head[1:]))
}

// LeaseState returns the state flags of a lease ping or pong.
func LeaseState(fx *lease.Effect) (state uint8) {
	if fx.Unhealthy {
		state |= wire.IsUnhealthy
	}
	if fx.Leaving {
		state |= wire.IsLeaving
	}
	if fx.Unanswered {
		state |= wire.IsUnanswered
	}
	if fx.Kind == lease.SendPing {
		state |= wire.IsComparing
	}
	if fx.Stalled {
		state |= wire.IsStalled
	}
	if fx.Faster {
		state |= wire.IsFaster
	}

	return state
}

// WireClaims converts claims (requested or granted leases) to their wire form.
func WireClaims(claims []lease.Claim) []wire.Claim {
	list := make([]wire.Claim, len(claims))
	for i, v := range claims {
		list[i] = wire.Claim{Shard: uint64(v.Shard), Epoch: v.Epoch}
	}
	return list
}

// ClaimsOf is the inverse of WireClaims.
func ClaimsOf(claims []wire.Claim) []lease.Claim {
	list := make([]lease.Claim, len(claims))
	for i, v := range claims {
		list[i] = lease.Claim{Shard: int(v.Shard), Epoch: v.Epoch}
	}
	return list
}

// WireLastEntries converts the shards' last log positions to their wire form.
func WireLastEntries(ends []lease.LastEntry) []wire.LastEntry {
	list := make([]wire.LastEntry, len(ends))
	for i, e := range ends {
		list[i] = wire.LastEntry{Shard: uint64(e.Shard), Epoch: e.Epoch, LastEpoch: e.At.Epoch, LSN: e.At.LSN}
	}
	return list
}

// LastEntriesOf is the inverse of WireLastEntries.
func LastEntriesOf(ends []wire.LastEntry) []lease.LastEntry {
	list := make([]lease.LastEntry, len(ends))
	for i, e := range ends {
		list[i] = lease.LastEntry{Shard: int(e.Shard), Epoch: e.Epoch, At: shard.Position{Epoch: e.LastEpoch, LSN: e.LSN}}
	}
	return list
}

// FillWitness fills m with the next frame of a SendToWitness effect. sent is the number of the effect's entries that
// earlier frames have carried. The frame takes up to wire.PageBytes of the remaining entries, but at least one if any
// remain. m.More is set if further frames must follow.
func FillWitness(m *wire.Message, s int, fx *replica.Effect, sent int) {
	*m = wire.Message{Kind: wire.Witness, Shard: uint64(s), Epoch: fx.Epoch, LSN: fx.LSN + uint64(sent),
		Applied: fx.Applied, Entries: m.Entries[:0]}
	if sent == 0 {
		m.LastEpoch = fx.LastEpoch
	}

	for i, size := sent, 0; i < len(fx.Entries); i++ {
		size += shard.ChangeSize(&fx.Entries[i])
		if i > sent && size > wire.PageBytes {
			m.More = true
			return
		}
		m.Entries = append(m.Entries, wire.Entry(fx.Entries[i]))
	}
}
