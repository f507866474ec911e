package wire

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
)

// Decode decodes a body returned by ReadFrame into m, overwriting all of m.
//
// Strings and byte slices in m are copies, so body may be reused. The strings share one allocation: clone any that you
// keep for long. The backing array of m.Entries is reused: copy the entries before you pass them on.
//
// In a Welcome frame, the fields after the greeting are decoded in the highest version common to both sides. If there
// is no common version, only the version range is decoded.
//
// Errors wrap ErrFrame or ErrChecksum. After either, the connection must be closed.
func (c Codec) Decode(m *Message, body []byte) error {
	if err := Check(body); err != nil {
		return err
	}
	*m = Message{Entries: m.Entries[:0]}

	dec := &buffersOrNew(c.buffers).decoder
	dec.body = body
	dec.tail = ""
	dec.in.Reset(body)
	dec.Reset(&dec.in)

	elements, _ := dec.DecodeArrayLen() // Check has verified that the body is an array
	if elements < 2 {
		return fmt.Errorf("%w: byte 0: expected an array of kind, request id and fields, found %d elements",
			ErrFrame, elements)
	}

	pos := position(dec)
	kind, err := readUint(dec, uint64(kindCount(c.version)-1))
	if err != nil {
		return fmt.Errorf("%w: byte %d: kind: %w", ErrFrame, pos, err)
	}
	m.Kind = Kind(kind)

	pos = position(dec)
	m.ID, err = readUint(dec, math.MaxUint64)
	if err != nil {
		return fmt.Errorf("%w: byte %d: request id: %w", ErrFrame, pos, err)
	}

	layout := c.layouts[kind]
	version := c.version
	want := 2 // kind and request id

	// A greeting determines the version of the fields that follow it.
	if (m.Kind == Hello || m.Kind == Welcome) && elements > 2 {
		pos = position(dec)
		if err := layout[0].decode(dec, m); err != nil {
			return fmt.Errorf("%w: byte %d: field %s: %w", ErrFrame, pos, layout[0].name, err)
		}
		if m.Greeting.Most < c.minVersion || m.Greeting.Least > c.maxVersion {
			return nil
		}

		layout = layout[1:]
		version = min(c.maxVersion, m.Greeting.Most)
		want++
	}

	for i := range layout {
		if inVersion(&layout[i], version) {
			want++
		}
	}
	if hasChecksum[kind] {
		want++
	}
	if elements != want {
		return fmt.Errorf("%w: byte 0: expected %d elements for kind %d, found %d", ErrFrame, want, kind, elements)
	}

	for i := range layout {
		f := &layout[i]
		if !inVersion(f, version) {
			continue
		}

		pos = position(dec)
		if err := f.decode(dec, m); err != nil {
			return fmt.Errorf("%w: byte %d: field %s: %w", ErrFrame, pos, f.name, err)
		}
	}

	if !hasChecksum[kind] {
		return nil
	}
	return verifyChecksum(body, position(dec))
}

// position returns the offset in the body of the next byte to decode.
func position(d *decoder) int { return len(d.body) - d.in.Len() }

// verifyChecksum checks that body[pos:] is the CRC32C element for body[:pos].
func verifyChecksum(body []byte, pos int) error {
	element := body[pos:]
	if len(element) != checksumSize || element[0] != Uint32Byte {
		return fmt.Errorf("%w: byte %d: expected a CRC32C as 0xce and 4 bytes", ErrFrame, pos)
	}

	crc := crc32.Checksum(body[:pos], castagnoli)
	if crc != binary.BigEndian.Uint32(element[1:]) {
		return fmt.Errorf("%w: expected CRC32C 0x%08x over bytes 0 to %d, found 0x%x", ErrChecksum, crc, pos-1, element[1:])
	}
	return nil
}
