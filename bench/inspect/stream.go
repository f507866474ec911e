package inspect

import (
	"encoding/binary"
	"time"

	"tandem/wire"
)

// segment is a run of bytes observed in one direction of a connection.
type segment struct {
	At       time.Time
	From, To string // host:port
	Seq      uint32 // offset of the first byte in the stream, modulo 2^32, like a TCP sequence number
	Data     []byte
}

// flow is the state of reassembling frames in one direction of a connection.
type flow struct {
	synced bool   // a frame boundary has been found
	next   uint32 // sequence number of the next expected byte
	buffer []byte // the bytes received so far of an incomplete frame
	missed uint64 // the number of bytes that were not captured or were not part of a frame
}

// minFrameSize is the size of the smallest frame: a header, and an array of only a kind and a request id.
const minFrameSize = wire.HeadSize + 3

// frameSize returns the size, including the header, of the frame at the start of b, or false if b does not start with a
// frame. If the header is incomplete, it returns the size of a header.
func frameSize(b []byte) (size int, ok bool) {
	if len(b) < wire.HeadSize {
		return wire.HeadSize, true
	}

	size = wire.HeadSize + int(binary.BigEndian.Uint32(b[1:]))
	return size, b[0] == wire.Uint32Byte && size >= minFrameSize && size <= wire.HeadSize+wire.MaxFrame
}

// reassemble adds a segment to a flow and returns the bodies of the frames that it completes. If the capture began in
// mid-stream or has a gap, reassembly resumes at the next segment that starts with a frame.
func reassemble(f flow, s segment) (flow, [][]byte) {
	data := s.Data
	gap := int32(s.Seq - f.next)
	switch {
	case f.synced && gap < 0: // skip retransmitted bytes
		data = data[min(len(data), int(-gap)):]
	case f.synced && gap > 0:
		f = flow{missed: f.missed + uint64(gap) + uint64(len(f.buffer))}
	}
	if len(data) == 0 {
		return f, nil
	}

	if !f.synced {
		if _, ok := frameSize(data); !ok || len(data) < minFrameSize {
			f.missed += uint64(len(data))
			return f, nil
		}
		f.synced = true
	}
	f.next = s.Seq + uint32(len(s.Data))
	f.buffer = append(f.buffer, data...)

	var bodies [][]byte
	for {
		size, ok := frameSize(f.buffer)
		if !ok {
			return flow{missed: f.missed + uint64(len(f.buffer))}, bodies
		}
		if size > len(f.buffer) || len(f.buffer) < minFrameSize {
			return f, bodies
		}

		bodies = append(bodies, f.buffer[wire.HeadSize:size:size])
		f.buffer = f.buffer[size:]
	}
}
