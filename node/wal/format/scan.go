package format

import (
	"bytes"
	"hash/crc32"
)

// PieceKind is the kind of a Piece.
type PieceKind uint8

// The kinds of piece.
const (
	Whole PieceKind = iota + 1 // an intact batch
	Begun                      // the intact blocks of a batch that is incomplete, or was written past a gap
	Bad                        // a block that was, or may have been, written to this segment and fails its CRC
	Cut                        // a block that is missing from its batch because it was never written
)

// Piece is a batch, or a defect, that recovery finds in a segment.
type Piece struct {
	Kind     PieceKind
	Block    int    // index of the block at which the piece starts
	Sequence uint64 // the batch's sequence number; set only if Kind is Whole
	Batch    []byte // the batch's contents; set only if Kind is Whole
}

// blockState classifies a block relative to the segment that contains it.
type blockState uint8

const (
	unwritten blockState = iota // all zeros, or intact but left by another segment
	written                     // intact, and part of this segment
	corrupt                     // claims to be part of this segment, but fails its CRC
	unknown                     // fails its CRC, and may or may not be part of this segment
)

// Blocks has the header and the state of each block of a segment.
type Blocks struct {
	headers []blockHeader
	states  []blockState
}

// Classify checks each block of the segment identified by logID and number. blocks is the segment's expected number of
// blocks, or 0 if that is unknown. Blocks missing from the end count as corrupt.
func Classify(segment []byte, logID, number uint64, blocks int) Blocks {
	blocks = max(blocks, len(segment)/BlockSize)
	b := Blocks{headers: make([]blockHeader, blocks), states: make([]blockState, blocks)}

	for i := range blocks {
		if (i+1)*BlockSize > len(segment) {
			b.states[i] = corrupt
			continue
		}

		block := segment[i*BlockSize : (i+1)*BlockSize]
		h := decodeBlockHeader(block)
		b.headers[i] = h

		intact := h.magic == blockMagic && h.crc == crc32.Checksum(block[crcSize:], castagnoli)
		ours := belongsTo(h, logID, number)
		switch {
		case intact && ours:
			b.states[i] = written
		case intact || bytes.Equal(block, zeros[:]):
			b.states[i] = unwritten
		case ours:
			b.states[i] = corrupt
		default:
			b.states[i] = unknown
		}
	}

	return b
}

// Content is what a segment contains after its header.
type Content struct {
	Pieces []Piece // in order
	Last   uint64  // the highest sequence number in any intact block
	Proven uint64  // the sequence number up to which the blocks prove that all batches were durable
	Closed bool    // the segment has a footer, so the next segment was created
}

// Scan splits a segment into pieces, up to its footer. b is the result of Classify.
func Scan(segment []byte, b Blocks) Content {
	var c Content
	for at := 1; at < len(b.states); { // block 0 is the header
		h := b.headers[at]

		if n := intactBatchAt(b, at); n > 0 {
			batch := joinPayloads(segment[at*BlockSize:], int(h.size))
			c.Pieces = append(c.Pieces, Piece{Kind: Whole, Block: at, Sequence: h.sequence, Batch: batch})
			at += n
			continue
		}

		if b.states[at] == written && h.sequence == 0 { // the footer
			c.Closed = true
			break
		}

		defects, next := defectsAt(b, at)
		c.Pieces = append(c.Pieces, defects...)
		at = next
	}

	for i, h := range b.headers {
		if b.states[i] == written {
			c.Last = max(c.Last, h.sequence)
			c.Proven = max(c.Proven, provenBy(h))
		}
	}
	if c.Closed { // a footer is written only after all batches are durable
		c.Proven = c.Last
	}

	discardTornTail(c.Pieces, c.Proven)

	return c
}

// discardTornTail turns the intact batches that follow an unfinished one into Begun pieces. Batches are acknowledged in
// order, so these never were (rule R101). A Bad block may be torn, so it ends the log too (rule R102).
//
// The batches up to proven were durable. A defect among them is therefore corruption, and does not end the log.
func discardTornTail(pieces []Piece, proven uint64) {
	next := proven + 1  // the first batch that is neither proven nor found yet
	unfinished := false // there is a defect since the last batch that was kept

	for i, p := range pieces {
		switch {
		case p.Kind == Cut, p.Kind == Bad:
			unfinished = true
		case p.Sequence > next && unfinished:
			pieces[i] = Piece{Kind: Begun, Block: p.Block}
		case p.Kind == Whole:
			next = max(next, p.Sequence+1)
			unfinished = false
		}
	}
}

// intactBatchAt returns the number of blocks of the batch that starts at a block, or 0 if no intact batch starts there.
func intactBatchAt(b Blocks, at int) int {
	first := b.headers[at]
	n := BlocksOf(int(first.size))
	if first.sequence == 0 || at+n > len(b.states) {
		return 0
	}

	for i := range n {
		if b.states[at+i] != written || !continues(b.headers[at+i], first, i) {
			return 0
		}
	}

	return n
}

// continues reports whether h is the header of block i of the batch that starts with first.
func continues(h, first blockHeader, i int) bool {
	return h.sequence == first.sequence && h.size == first.size && int(h.index) == i
}

// joinPayloads reassembles a batch of size bytes from the payloads of its blocks. blocks must start with the batch's
// first block.
func joinPayloads(blocks []byte, size int) []byte {
	batch := make([]byte, 0, size)
	for ; len(batch) < size; blocks = blocks[BlockSize:] {
		n := min(size-len(batch), maxPayload)
		batch = append(batch, blocks[blockHeaderSize:blockHeaderSize+n]...)
	}

	return batch
}

// defectsAt examines the blocks from index at, where no intact batch starts. It returns the defects that it finds, and
// the block at which the next batch may start. At a clean end of the log there are no defects.
//
// If a batch lacks a block, the defect is Cut if the block was never written, and Bad if the block is unreadable. A
// block whose blockState is unknown may be mere garbage beyond the end of the log. It therefore counts as Bad only
// where the log may have written something: at index at itself, within a partly written batch, or before a block of a
// later batch.
func defectsAt(b Blocks, at int) (pieces []Piece, next int) {
	begun := false      // a block of the batch that starts here is intact
	bad := false        // a block that the log has, or may have, written is unreadable
	sawUnknown := false // some block so far is unknown; it becomes bad if an intact one follows
	end := at + 1       // end of the range of blocks that must have been written

	for next = at; next < len(b.states); next++ {
		h := b.headers[next]
		batchStart := next - int(h.index)
		if b.states[next] == written && batchStart != at { // the block belongs to another batch
			break
		}

		switch b.states[next] {
		case written:
			begun = true
			bad = bad || sawUnknown
			end = max(end, at+BlocksOf(int(h.size)))
		case corrupt:
			bad = true
		case unknown:
			bad = bad || next < end
			sawUnknown = true
		}
	}
	laterBatch := next < len(b.states)

	if begun {
		pieces = append(pieces, Piece{Kind: Begun, Block: at})
	}
	switch {
	case bad || laterBatch && sawUnknown:
		pieces = append(pieces, Piece{Kind: Bad, Block: at})
	case begun || laterBatch:
		pieces = append(pieces, Piece{Kind: Cut, Block: at})
	}

	// Go back to the start of the later batch, whose first blocks may be unreadable too.
	if laterBatch {
		next = max(at+1, next-int(b.headers[next].index))
	}

	return pieces, next
}
