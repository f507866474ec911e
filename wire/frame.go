package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// Uint32Byte is the first byte of every frame: msgpack's format byte for a uint32.
	Uint32Byte = 0xce
	// HeadSize is the size of a frame header: Uint32Byte and the body length as a big-endian uint32.
	HeadSize = 5
	// MaxFrame is the maximum size of a body in bytes.
	MaxFrame = 1 << 20
	// PageBytes is the frame size at which a sender starts a new frame for its remaining records or entries. It leaves
	// room below MaxFrame for the largest record.
	PageBytes = MaxFrame / 2
)

// Bounds of the steps in which ReadFrame reads a body.
const (
	minReadStep = 4 << 10
	maxReadStep = 16 << 10
)

// ErrFrame is wrapped by every error for a malformed frame. The error gives the byte offset and what was expected.
var ErrFrame = errors.New("bad frame")

// ErrChecksum is wrapped by the error for a frame whose CRC32C does not match its bytes.
var ErrChecksum = errors.New("bad checksum")

// ReadFrame reads one frame from r and returns its body, which is valid until scratch is reused. The buffer grows as
// bytes arrive, so a header that claims a large body costs no memory.
//
// It returns io.EOF between frames, io.ErrUnexpectedEOF within a frame, ErrFrame for a bad header, or r's error.
func ReadFrame(r *bufio.Reader, scratch []byte) ([]byte, error) {
	return ReadFrameUpTo(r, scratch, MaxFrame, nil)
}

// ReadFrameUpTo is ReadFrame with a custom size limit, for peers that have no reason to send large frames.
//
// It reads the body in steps, and calls progress between them unless it is nil. Callers use that to reset their idle
// timeout, so that a large frame can cross a slow link (rule R19). Only whole steps count as progress. Otherwise, after
// a corrupt length, the peer's pongs would keep the connection waiting for a frame that does not exist.
func ReadFrameUpTo(r *bufio.Reader, scratch []byte, maxSize int, progress func()) ([]byte, error) {
	header, err := r.Peek(HeadSize)
	if err == io.EOF && len(header) > 0 {
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}

	if header[0] != Uint32Byte {
		return nil, fmt.Errorf("%w: byte 0: expected 0xce and a 4-byte length, found 0x%02x", ErrFrame, header[0])
	}
	size := int(binary.BigEndian.Uint32(header[1:]))
	if size > maxSize {
		return nil, fmt.Errorf("%w: byte 1: expected a length of at most %d, found %d", ErrFrame, maxSize, size)
	}
	if _, err := r.Discard(HeadSize); err != nil {
		return nil, err
	}

	// Read in steps that at most double the body, so that memory is spent only on bytes that have arrived.
	body := scratch[:0]
	for len(body) < size {
		if len(body) > 0 && progress != nil {
			progress()
		}
		step := min(size-len(body), max(len(body), minReadStep), maxReadStep)
		body = slices.Grow(body, step)[:len(body)+step]

		_, err := io.ReadFull(r, body[len(body)-step:])
		if err == io.EOF {
			return nil, io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
	}
	return body, nil
}
