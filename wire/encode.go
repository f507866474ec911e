package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/vmihailenco/msgpack/v5"
)

// castagnoli is the CRC32C table; it never changes.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumSize is the length of the element that holds the checksum: 0xce and four bytes.
const checksumSize = 5

// frameSpace is how many bytes are made sure of for a frame.
const frameSpace = 256

// AppendFrame appends m to b as one frame, head included, and returns the longer slice. It panics when the body would
// be longer than MaxFrame: the sender cuts lists at PageBytes, so a longer one is a broken invariant.
func (c Codec) AppendFrame(b []byte, m *Message) []byte {
	start := len(b)
	room := frameSpace + len(m.Record.Name) + len(m.Record.Email)
	for i := range m.Entries {
		room += frameSpace/2 + len(m.Entries[i].Name) + len(m.Entries[i].Email)
	}
	if cap(b)-start < room { // most frames fit, and are copied by no growing buffer
		b = slices.Grow(b, room)
	}
	own := orNew(c.buffers)
	if own.encoder == nil {
		own.encoder = msgpack.NewEncoder(&own.out)
	}
	enc := own.encoder
	own.out = *bytes.NewBuffer(append(b, Uint32Byte, 0, 0, 0, 0))
	layout, elements := c.layouts[m.Kind], 2
	if carriesData[m.Kind] {
		elements++
	}
	for i := range layout {
		if f := &layout[i]; f.since <= c.version && (f.until == 0 || f.until >= c.version) {
			elements++
		}
	}
	_ = enc.EncodeArrayLen(elements) // a bytes.Buffer never fails
	_ = enc.EncodeUint(uint64(m.Kind))
	_ = enc.EncodeUint(m.ID)
	for i := range layout {
		if f := &layout[i]; f.since <= c.version && (f.until == 0 || f.until >= c.version) {
			_ = f.put(enc, m)
		}
	}
	b, own.out = own.out.Bytes(), bytes.Buffer{}
	body := b[start+HeadSize:]
	if carriesData[m.Kind] {
		b = append(b, Uint32Byte)
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(body, castagnoli))
	}
	size := len(b) - start - HeadSize
	if size > MaxFrame {
		panic(fmt.Sprintf("wire: a frame of kind %d has %d bytes, more than %d", m.Kind, size, MaxFrame))
	}
	binary.BigEndian.PutUint32(b[start+1:], uint32(size))
	return b
}
