package wire

import (
	"encoding/binary"
	"fmt"
)

// MaxDepth is how deeply arrays may nest in a body.
const MaxDepth = 8

// Format bytes from the msgpack specification, section "Formats". Every element begins with one. Most of these mark the
// start or end of a range, and a "fix" format has its value or length in the format byte itself.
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

// These predicates classify a format byte.

func isFixInt(c byte) bool    { return c < fixMap || c >= fixNeg }
func isFixArray(c byte) bool  { return c >= fixArray && c < fixStr }
func isFixString(c byte) bool { return c >= fixStr && c <= fixStrEnd }
func isSizedInt(c byte) bool  { return c >= uint8Byte && c <= int64Byte }
func isMap(c byte) bool       { return (c >= fixMap && c < fixArray) || c == map16 || c == map32 }

func isExtension(c byte) bool {
	isFixed := c >= fixExt1 && c <= fixExt16
	return isFixed || (c >= ext8 && c <= ext32)
}

// hasLengthField reports whether a length follows the format byte of a byte string, a string or an array.
func hasLengthField(c byte) bool {
	isBinary := c >= bin8 && c <= bin32
	return isBinary || (c >= str8 && c <= array32)
}

// payloadSizes gives the number of bytes that follow each format byte from 0xc0 to 0xdf. For a format with a length
// field, it gives the size of that field.
var payloadSizes = [32]int{
	0, 0, 0, 0, // nil, never used, false, true
	1, 2, 4, // bin
	1, 2, 4, // ext
	4, 8, // float
	1, 2, 4, 8, // uint
	1, 2, 4, 8, // int
	2, 3, 5, 9, 17, // fixext
	1, 2, 4, // str
	2, 4, // array
	2, 4, // map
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
			return fmt.Errorf("%w: byte %d: expected %d more elements, found the end of the frame",
				ErrFrame, pos, remaining[depth]+1)
		}

		begin := pos
		c := body[pos]
		pos++

		// The format byte gives the number of elements (count) or of payload bytes (skip) that follow.
		var count, skip int
		isArray := isFixArray(c) || c == array16 || c == array32
		switch {
		case depth == 0 && !isArray:
			return fmt.Errorf("%w: byte 0: expected an array, found 0x%02x", ErrFrame, c)
		case isFixInt(c): // nothing follows
		case isFixArray(c):
			count = int(c - fixArray)
		case isFixString(c):
			skip = int(c - fixStr)
		case isMap(c), isExtension(c), c == neverUsed:
			return fmt.Errorf("%w: byte %d: expected nil, a boolean, a number, a string, bytes or an array, found 0x%02x",
				ErrFrame, begin, c)
		default:
			skip = payloadSizes[c-nilByte]
		}
		if skip > len(body)-pos {
			return fmt.Errorf("%w: byte %d: expected %d bytes, %d are left", ErrFrame, begin, skip, len(body)-pos)
		}

		// If the format has a length field, skip is so far only the size of that field. Read it to get count or skip.
		if hasLengthField(c) {
			var padded [8]byte
			copy(padded[8-skip:], body[pos:pos+skip])
			pos += skip

			skip = int(binary.BigEndian.Uint64(padded[:]))
			if isArray {
				count = skip
				skip = 0
			}
		}
		// Every element takes at least one byte, so the bytes that are left also limit the count.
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
