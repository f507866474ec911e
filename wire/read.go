package wire

import (
	"bytes"
	"fmt"
	"io"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

// decoder is a msgpack decoder together with the body that it reads.
//
// The read functions in this file check the format byte before they call the library, which is too lenient: it decodes
// nil as 0 or "", wraps negative numbers into huge unsigned ones, truncates 257 to 1, and accepts bytes as a string.
type decoder struct {
	msgpack.Decoder
	in   bytes.Reader
	body []byte
	// tail is a copy of the body from its first string to its end. All decoded strings are slices of it. It is "" until
	// the first string is read.
	tail string
}

// peek returns the format byte of the next element, or neverUsed at the end of the body.
func peek(d *decoder) byte {
	if left := d.in.Len(); left > 0 {
		return d.body[len(d.body)-left]
	}
	return neverUsed
}

// readUint reads an integer from 0 to maxValue in any msgpack integer format.
func readUint(d *decoder, maxValue uint64) (uint64, error) {
	c := peek(d)
	if isSmallPositive := c < fixMap; !isSmallPositive && !isSizedInt(c) {
		return 0, fmt.Errorf("expected an unsigned integer, found 0x%02x", c)
	}

	n, err := d.DecodeUint64()
	if isSigned := c >= int8Byte; isSigned && int64(n) < 0 {
		return 0, fmt.Errorf("expected an unsigned integer, found %d", int64(n))
	}
	if n > maxValue {
		return 0, fmt.Errorf("expected at most %d, found %d", maxValue, n)
	}
	return n, err
}

// readInt reads an integer that fits in an int64, in any msgpack integer format.
func readInt(d *decoder) (int64, error) {
	c := peek(d)
	if !isFixInt(c) && !isSizedInt(c) {
		return 0, fmt.Errorf("expected an integer, found 0x%02x", c)
	}

	n, err := d.DecodeInt64()
	if c == uint64Byte && n < 0 {
		return 0, fmt.Errorf("expected at most %d, found %d", math.MaxInt64, uint64(n))
	}
	return n, err
}

// readString reads a string. All strings of a body share d.tail, so a frame needs only one allocation for them.
func readString(d *decoder) (string, error) {
	c := peek(d)
	if !isFixString(c) && (c < str8 || c > str32) {
		return "", fmt.Errorf("expected a string, found 0x%02x", c)
	}

	n, err := d.DecodeBytesLen()
	if err != nil || n == 0 {
		return "", err
	}
	left := d.in.Len()
	if n > left {
		return "", io.ErrUnexpectedEOF
	}

	if d.tail == "" {
		d.tail = string(d.body[len(d.body)-left:])
	}
	unread := d.tail[len(d.tail)-left:]
	_, err = d.in.Seek(int64(n), io.SeekCurrent)
	return unread[:n], err
}

func readBool(d *decoder) (bool, error) {
	if c := peek(d); c != falseByte && c != trueByte {
		return false, fmt.Errorf("expected a boolean, found 0x%02x", c)
	}
	return d.DecodeBool()
}

// isBytesFormat reports whether a format byte starts a byte string. Nil counts as an empty one.
func isBytesFormat(c byte) bool { return c == nilByte || c >= bin8 && c <= bin32 }

func readBytes(d *decoder) ([]byte, error) {
	if c := peek(d); !isBytesFormat(c) {
		return nil, fmt.Errorf("expected a byte string, found 0x%02x", c)
	}
	return d.DecodeBytes()
}

func readRequestID(d *decoder, id *shard.RequestID) error {
	if c := peek(d); !isBytesFormat(c) {
		return fmt.Errorf("expected a byte string, found 0x%02x", c)
	}

	n, err := d.DecodeBytesLen()
	if err != nil {
		return err
	}
	if n != len(id) {
		return fmt.Errorf("expected %d bytes, found %d", len(id), max(n, 0))
	}
	return d.ReadFull(id[:])
}

// readArrayLen reads an array's length, which must be from minLen to maxLen.
func readArrayLen(d *decoder, minLen, maxLen int) (int, error) {
	c := peek(d)
	n, err := d.DecodeArrayLen()
	if err != nil || n < 0 {
		return 0, fmt.Errorf("expected an array, found 0x%02x", c)
	}
	if n < minLen || n > maxLen {
		return 0, fmt.Errorf("expected %d to %d elements, found %d", minLen, maxLen, n)
	}
	return n, nil
}
