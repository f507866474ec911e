package wire

import (
	"encoding/binary"
	"fmt"
)

// MaxDepth is how deeply arrays may nest in a body.
const MaxDepth = 8

// Format bytes from the msgpack specification, section "Formats". Most mark the start or end of a range.
const (
	fixMap     = 0x80
	fixArray   = 0x90
	fixStr     = 0xa0
	fixStrEnd  = 0xbf
	nilByte    = 0xc0
	neverUsed  = 0xc1
	falseByte  = 0xc2
	trueByte   = 0xc3
	bin8       = 0xc4
	bin32      = 0xc6
	ext8       = 0xc7
	ext32      = 0xc9
	uint8Byte  = 0xcc
	uint64Byte = 0xcf
	int8Byte   = 0xd0
	int64Byte  = 0xd3
	fixExt1    = 0xd4
	fixExt16   = 0xd8
	str8       = 0xd9
	str32      = 0xdb
	array16    = 0xdc
	array32    = 0xdd
	map16      = 0xde
	map32      = 0xdf
	fixNeg     = 0xe0
)

// payloadSizes gives the number of bytes that follow each format byte from 0xc0 to 0xdf. For a format with a length
// field, it gives the size of that field.
var payloadSizes = [32]int{
	0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 4, 8, 1, 2, 4, 8,
	1, 2, 4, 8, 2, 3, 5, 9, 17, 1, 2, 4, 2, 4, 2, 4,
}

// Check verifies that a body is safe to pass to the msgpack library. The body must be exactly one array, nested at most
// MaxDepth deep, with every length within the remaining bytes, and without maps or extension types. Check neither
// recurses nor allocates. Its error wraps ErrFrame and gives the offset in the body and what was expected.
func Check(body []byte) error {
	var remaining [MaxDepth + 1]int // elements still expected at each depth
	remaining[0] = 1
	depth := 0
	pos := 0

	for depth > 0 || remaining[0] > 0 {
		if remaining[depth] == 0 {
			depth--
			continue
		}
		remaining[depth]--
		if pos >= len(body) {
			return fmt.Errorf("%w: byte %d: expected %d more elements, found the end of the frame", ErrFrame, pos, remaining[depth]+1)
		}

		begin := pos
		c := body[pos]
		pos++

		// The format byte gives the number of elements (count) or of payload bytes (skip) that follow.
		var count, skip int
		isArray := c&0xf0 == fixArray || c == array16 || c == array32
		switch {
		case depth == 0 && !isArray:
			return fmt.Errorf("%w: byte 0: expected an array, found 0x%02x", ErrFrame, c)
		case c < fixMap || c >= fixNeg: // a small integer, contained in the format byte
		case c&0xf0 == fixArray:
			count = int(c & 0x0f)
		case c >= fixStr && c <= fixStrEnd:
			skip = int(c & 0x1f)
		case c < fixArray, c == map16, c == map32, c == neverUsed, c >= ext8 && c <= ext32, c >= fixExt1 && c <= fixExt16:
			return fmt.Errorf("%w: byte %d: expected nil, a boolean, a number, a string, bytes or an array, found 0x%02x",
				ErrFrame, begin, c)
		default:
			skip = payloadSizes[c-nilByte]
		}
		if skip > len(body)-pos {
			return fmt.Errorf("%w: byte %d: expected %d bytes, %d are left", ErrFrame, begin, skip, len(body)-pos)
		}

		// For the bin, str and array formats with a length field, skip is at this point only the size of that field.
		// Read the field to get the number of elements (count) or of payload bytes (skip).
		if (c >= bin8 && c <= bin32) || (c >= str8 && c <= array32) {
			var padded [8]byte
			copy(padded[8-skip:], body[pos:pos+skip])
			pos += skip

			skip = int(binary.BigEndian.Uint64(padded[:]))
			if isArray {
				count = skip
				skip = 0
			}
		}
		if skip > len(body)-pos || count > len(body)-pos {
			return fmt.Errorf("%w: byte %d: expected a length of at most the %d bytes left, found %d",
				ErrFrame, begin, len(body)-pos, skip+count)
		}
		pos += skip

		if isArray {
			if depth == MaxDepth {
				return fmt.Errorf("%w: byte %d: expected arrays nested at most %d deep", ErrFrame, begin, MaxDepth)
			}
			depth++
			remaining[depth] = count
		}
	}

	if pos != len(body) {
		return fmt.Errorf("%w: byte %d: expected the end, found %d trailing bytes", ErrFrame, pos, len(body)-pos)
	}
	return nil
}
