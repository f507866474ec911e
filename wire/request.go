package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/vmihailenco/msgpack/v5"
)

// A connection carries the requests of many callers, so a bad one must fail alone (rule R126). Its sender measures it,
// and a node that gets one anyway responds to it and reads on.

// MaxRequest is the maximum size of a body from a gateway or an application. Nodes send each other up to MaxFrame, so a
// request that grows by a few bytes when it is relayed still fits.
const MaxRequest = 64 << 10

// ErrTooLarge is wrapped by the error for a request that exceeds MaxRequest.
var ErrTooLarge = fmt.Errorf("expected a request of at most %d bytes (%d KiB) as encoded for the nodes", MaxRequest,
	MaxRequest>>10)

// MaxNumberSize is the most bytes that an integer takes in a frame.
const MaxNumberSize = 9

// IsRequest reports whether a kind of frame is a client's request for data.
func IsRequest(kind Kind) bool {
	switch kind {
	case Get, Write, Count, CountBy, List, ListBy, Search, Changes, Erasures:
		return true
	}
	return false
}

// Meter is the scratch memory of Measure. Only one goroutine may use it at a time.
type Meter struct {
	encoder *msgpack.Encoder // writes to size
	size    byteCounter
}

// byteCounter is a writer that only counts.
type byteCounter struct{ n *atomic.Int64 }

func (c byteCounter) Write(b []byte) (int, error) {
	c.n.Add(int64(len(b)))
	return len(b), nil
}

func (c byteCounter) WriteByte(byte) error {
	c.n.Add(1)
	return nil
}

// NewMeter returns a meter for any number of messages.
func NewMeter() Meter {
	size := byteCounter{new(atomic.Int64)}
	return Meter{encoder: msgpack.NewEncoder(size), size: size}
}

// Measure returns the most bytes that the body of a message has in any version, whatever id it gets. It copies nothing,
// and unlike AppendFrame it accepts a message of any size.
func Measure(meter Meter, m *Message) int {
	layout := layouts[m.Kind]
	elements := leadingElements + len(layout)
	size := 1 + MaxNumberSize // the kind and the id
	if hasChecksum[m.Kind] {
		elements++
		size += checksumSize
	}

	_ = meter.encoder.EncodeArrayLen(elements)
	for i := range layout {
		_ = layout[i].encode(meter.encoder, m)
	}
	return size + int(meter.size.n.Swap(0))
}

// SkipLargeRequest discards the next frame if it is a request that exceeds MaxRequest, but not MaxFrame. It then
// returns the request's id, and an error that wraps ErrTooLarge. Any other error is r's.
func SkipLargeRequest(r *bufio.Reader) (id uint64, err error) {
	const leadingBytes = 5 + 2*MaxNumberSize // an array's length, the kind and the id

	header, err := r.Peek(HeadSize)
	if err != nil || header[0] != Uint32Byte {
		return 0, err
	}
	size := int(binary.BigEndian.Uint32(header[1:]))
	if size <= MaxRequest || size > MaxFrame {
		return 0, nil
	}

	start, err := r.Peek(HeadSize + leadingBytes)
	if err != nil {
		return 0, err
	}
	kind, id := readLeading(start[HeadSize:])
	if !IsRequest(kind) {
		return 0, nil
	}
	if _, err := r.Discard(HeadSize + size); err != nil {
		return 0, err
	}
	return id, fmt.Errorf("%w, found %d", ErrTooLarge, size)
}

// IntactRequest returns the id of a request that Decode has rejected only for its fields, such as too long a list. It
// reports false if the body may have been damaged on its way, because a new connection may then help.
func IntactRequest(body []byte) (id uint64, ok bool) {
	kind, id := readLeading(body)
	if !IsRequest(kind) || Check(body) != nil {
		return 0, false
	}
	return id, !hasChecksum[kind] || verifyChecksum(body, max(len(body)-checksumSize, 0)) == nil
}

// readLeading returns the kind and the id with which a body begins, or the kind Error if they are malformed.
func readLeading(start []byte) (Kind, uint64) {
	d := msgpack.NewDecoder(bytes.NewReader(start))
	elements, arrayErr := d.DecodeArrayLen()
	kind, kindErr := d.DecodeUint64()
	id, idErr := d.DecodeUint64()
	if errors.Join(arrayErr, kindErr, idErr) != nil || elements < leadingElements || kind >= uint64(kindEnd) {
		return Error, 0
	}
	return Kind(kind), id
}
