package format

import "hash/crc32"

// The functions of this file let a reader follow a log that is being written. A window is any part of a segment that
// starts at a block boundary. logID and number identify the segment.

// Next describes what a window starts with.
type Next struct {
	Sequence uint64 // set only for an intact batch
	Batch    []byte // likewise; a copy, which outlasts the window
	Blocks   int    // size of the batch in blocks; 0 if the window does not start with an intact batch
	Want     int    // number of blocks that First needs to see; if the window has fewer, retry with a longer one
	Closed   bool   // the window starts with the footer, so the log continues in the next segment
}

// First decodes the batch at the start of a window.
func First(window []byte, logID, number uint64) Next {
	if len(window) < BlockSize {
		return Next{Want: 1}
	}

	first := decodeBlockHeader(window)
	claimsStart := belongsTo(first, logID, number) && first.index == 0
	if !claimsStart || first.crc != crc32.Checksum(window[crcSize:BlockSize], castagnoli) {
		return Next{Want: 1}
	}

	next := Next{Want: BlocksOf(int(first.size)), Closed: first.sequence == 0}
	if next.Closed || len(window) < next.Want*BlockSize {
		return next
	}

	for i := 1; i < next.Want; i++ {
		block := window[i*BlockSize : (i+1)*BlockSize]
		h := decodeBlockHeader(block)
		claimsPlace := belongsTo(h, logID, number) && continues(h, first, i)
		if !claimsPlace || h.crc != crc32.Checksum(block[crcSize:], castagnoli) {
			return next
		}
	}

	next.Sequence = first.sequence
	next.Batch = joinPayloads(window, int(first.size))
	next.Blocks = next.Want

	return next
}

// SequenceOf returns the sequence number of the batch that a block belongs to. It is 0 if the block is corrupt, is from
// another segment, or is a header or footer.
func SequenceOf(block []byte, logID, number uint64) uint64 {
	if len(block) < BlockSize {
		return 0
	}

	h := decodeBlockHeader(block)
	if !belongsTo(h, logID, number) || h.crc != crc32.Checksum(block[crcSize:BlockSize], castagnoli) {
		return 0
	}

	return h.sequence
}

// LastSequence returns the highest sequence number in any intact block of a window, even if the block's batch is
// incomplete. It is 0 if there is none. The blocks prove that all batches up to proven were durable.
func LastSequence(window []byte, logID, number uint64) (last, proven uint64) {
	for ; len(window) >= BlockSize; window = window[BlockSize:] {
		h := decodeBlockHeader(window)
		if belongsTo(h, logID, number) && h.crc == crc32.Checksum(window[crcSize:BlockSize], castagnoli) {
			last = max(last, h.sequence)
			proven = max(proven, provenBy(h))
			if h.sequence == 0 { // the footer, which is written only after all batches are durable
				proven = last
			}
		}
	}

	return last, proven
}
