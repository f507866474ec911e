package format

import (
	"encoding/binary"
	"hash/crc32"
)

// BlockSize is the size of a block in bytes. It is a valid alignment for direct I/O.
const BlockSize = 4096

// A block is a blockHeader, then the payload, padded with zeros. These are the offsets of its fields:
//
//	0     4       8       16        24         32      35      36     40
//	| crc | magic | logID | segment | sequence | index | ahead | size | payload …
const (
	crcSize         = 4
	blockHeaderSize = 40
	maxPayload      = BlockSize - blockHeaderSize
	blockMagic      = 0x314c5754 // "TWL1"
)

// segmentHeaderSize is the payload size of a segment's header block: Header.Flushed and Header.Blocks, 8 bytes each.
// The footer block has no payload. Both blocks have sequence number 0.
const segmentHeaderSize = 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// zeros is a block of padding.
var zeros [BlockSize]byte

// blockHeader is the start of every block. Its fields are stored in this order, little-endian.
type blockHeader struct {
	crc      uint32 // CRC32C of the rest of the block
	magic    uint32
	logID    uint64
	segment  uint64
	sequence uint64 // the batch's sequence number; 0 in a segment's header and footer
	index    uint32 // position of this block within the batch, from 0; stored in three bytes
	ahead    uint8  // number of batches just before this one that were not known to be durable when it was written
	size     uint32 // size of the whole batch, in bytes
}

// decodeBlockHeader decodes the start of a block without validating it.
func decodeBlockHeader(b []byte) blockHeader {
	return blockHeader{
		crc:      binary.LittleEndian.Uint32(b),
		magic:    binary.LittleEndian.Uint32(b[4:]),
		logID:    binary.LittleEndian.Uint64(b[8:]),
		segment:  binary.LittleEndian.Uint64(b[16:]),
		sequence: binary.LittleEndian.Uint64(b[24:]),
		index:    binary.LittleEndian.Uint32(b[32:]) & (1<<24 - 1),
		ahead:    b[35],
		size:     binary.LittleEndian.Uint32(b[36:]),
	}
}

// appendBlockHeader appends a block header. The caller fills in the CRC once the block is complete.
func appendBlockHeader(b []byte, h blockHeader) []byte {
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint32(b, blockMagic)
	b = binary.LittleEndian.AppendUint64(b, h.logID)
	b = binary.LittleEndian.AppendUint64(b, h.segment)
	b = binary.LittleEndian.AppendUint64(b, h.sequence)
	b = binary.LittleEndian.AppendUint32(b, h.index|uint32(h.ahead)<<24)

	return binary.LittleEndian.AppendUint32(b, h.size)
}

// belongsTo reports whether a block claims to be part of a segment. It does not check the CRC.
func belongsTo(h blockHeader, logID, segment uint64) bool {
	return h.magic == blockMagic && h.logID == logID && h.segment == segment
}

// provenBy returns the sequence number up to which an intact block proves that all batches were durable.
func provenBy(h blockHeader) uint64 { return h.sequence - min(h.sequence, 1+uint64(h.ahead)) }

// Header is the content of a segment's first block.
type Header struct {
	LogID   uint64 // a random number that identifies the log
	Segment uint64
	Flushed uint64 // sequence number up to which the database had flushed when the segment was created
	Blocks  int    // size of the segment in blocks, including the header
}

// BlocksOf returns the number of blocks needed for a batch of size bytes.
func BlocksOf(size int) int { return max(1, (size+maxPayload-1)/maxPayload) }

// AppendBatch appends the blocks of a batch to b. ahead is the number of earlier batches that are still in flight.
func AppendBatch(b []byte, logID, segment, sequence uint64, ahead int, batch []byte) []byte {
	h := blockHeader{logID: logID, segment: segment, sequence: sequence, ahead: uint8(ahead), size: uint32(len(batch))}

	for range BlocksOf(len(batch)) {
		start := len(b)
		n := min(len(batch), maxPayload)
		b = appendBlockHeader(b, h)
		b = append(b, batch[:n]...)
		b = append(b, zeros[:maxPayload-n]...)
		binary.LittleEndian.PutUint32(b[start:], crc32.Checksum(b[start+crcSize:], castagnoli))

		batch = batch[n:]
		h.index++
	}

	return b
}

// AppendHeader appends the header block of a segment to b.
func AppendHeader(b []byte, h Header) []byte {
	start := len(b)
	b = appendBlockHeader(b, blockHeader{logID: h.LogID, segment: h.Segment, size: segmentHeaderSize})
	b = binary.LittleEndian.AppendUint64(b, h.Flushed)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.Blocks))
	b = append(b, zeros[:maxPayload-segmentHeaderSize]...)
	binary.LittleEndian.PutUint32(b[start:], crc32.Checksum(b[start+crcSize:], castagnoli))

	return b
}

// AppendFooter appends the footer block of a segment to b.
func AppendFooter(b []byte, logID, segment uint64) []byte {
	start := len(b)
	b = appendBlockHeader(b, blockHeader{logID: logID, segment: segment})
	b = append(b, zeros[:maxPayload]...)
	binary.LittleEndian.PutUint32(b[start:], crc32.Checksum(b[start+crcSize:], castagnoli))

	return b
}

// ReadHeader decodes the header at the start of a segment. ok is false if there is no intact header.
func ReadHeader(segment []byte) (h Header, ok bool) {
	if len(segment) < BlockSize {
		return Header{}, false
	}

	block := decodeBlockHeader(segment)
	intact := block.magic == blockMagic && block.crc == crc32.Checksum(segment[crcSize:BlockSize], castagnoli)
	isHeader := block.sequence == 0 && block.size == segmentHeaderSize
	if !intact || !isHeader {
		return Header{}, false
	}

	payload := segment[blockHeaderSize:]

	return Header{
		LogID:   block.logID,
		Segment: block.segment,
		Flushed: binary.LittleEndian.Uint64(payload),
		Blocks:  int(binary.LittleEndian.Uint32(payload[8:])),
	}, true
}
