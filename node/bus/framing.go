package bus

import (
	"bufio"
	"encoding/binary"
	"slices"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// FilterOf returns the filter of a CountBy or ListBy frame.
func FilterOf(m *wire.Message) shard.Filter {
	return shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
}

// ErrorCodes maps a replica's rejections to wire error codes.
var ErrorCodes = [...]wire.Code{
	shard.NotLeader: wire.NotLeader, shard.Unavailable: wire.Unavailable, shard.Overdue: wire.Overdue,
	shard.Busy: wire.Busy, shard.DiskError: wire.Disk, shard.Stuck: wire.Stuck, shard.NotHere: wire.NotHere,
}

// ReplyOf converts the response to a get or a write. An error without a matching refusal counts as Unavailable.
func ReplyOf(m *wire.Message) shard.Reply {
	if m.Kind == wire.Outcome {
		return peer.OutcomeOf(m)
	}

	refusal := shard.Unavailable
	if i := slices.Index(ErrorCodes[:], m.Code); i > 0 { // index 0 is no refusal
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

	head, _ := in.Peek(wire.HeadSize)             // cannot fail: the bytes are buffered
	bodySize := binary.BigEndian.Uint32(head[1:]) // it follows the head's first byte

	return in.Buffered()-wire.HeadSize >= int(bodySize)
}
