package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/vmihailenco/msgpack/v5"
)

// castagnoli is the CRC32C table.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumSize is the size of the checksum element: 0xce and four bytes.
const checksumSize = 5

// frameReserve is the capacity reserved for a frame, not counting names, emails and entries.
const frameReserve = 256

// AppendFrame appends m to b as one frame, including the header, and returns the extended slice. It panics if the body
// exceeds MaxFrame: senders split lists at PageBytes, so a longer body is a bug.
func (c Codec) AppendFrame(b []byte, m *Message) []byte {
	// Reserve enough that most frames are encoded without growing the buffer again.
	frameStart := len(b)
	reserve := frameReserve + len(m.Record.Name) + len(m.Record.Email)
	for i := range m.Entries {
		reserve += frameReserve/2 + len(m.Entries[i].Name) + len(m.Entries[i].Email)
	}
	if cap(b)-frameStart < reserve {
		b = slices.Grow(b, reserve)
	}

	// Append a frame header to b, and make the encoder write after it. The header's length field is filled in last.
	scratch := buffersOrNew(c.buffers)
	if scratch.encoder == nil {
		scratch.encoder = msgpack.NewEncoder(&scratch.out)
	}
	enc := scratch.encoder
	scratch.out = *bytes.NewBuffer(append(b, Uint32Byte, 0, 0, 0, 0))

	layout := c.layouts[m.Kind]
	elements := 2 // kind and request id
	for i := range layout {
		if inVersion(&layout[i], c.version) {
			elements++
		}
	}
	if hasChecksum[m.Kind] {
		elements++
	}

	// Writes to a bytes.Buffer cannot fail.
	_ = enc.EncodeArrayLen(elements)
	_ = enc.EncodeUint(uint64(m.Kind))
	_ = enc.EncodeUint(m.ID)
	for i := range layout {
		if f := &layout[i]; inVersion(f, c.version) {
			_ = f.encode(enc, m)
		}
	}
	b = scratch.out.Bytes()
	scratch.out = bytes.Buffer{}

	if hasChecksum[m.Kind] {
		crc := crc32.Checksum(b[frameStart+HeadSize:], castagnoli)
		b = binary.BigEndian.AppendUint32(append(b, Uint32Byte), crc)
	}

	size := len(b) - frameStart - HeadSize
	if size > MaxFrame {
		panic(fmt.Sprintf("wire: frame of kind %d has %d bytes, limit is %d", m.Kind, size, MaxFrame))
	}
	binary.BigEndian.PutUint32(b[frameStart+1:], uint32(size))
	return b
}
