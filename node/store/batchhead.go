package store

import (
	"encoding/binary"
	"math"

	"tandem/shard/walcheck"
)

// batchHeadMagic is the first byte of the batch head, the LogData record at the start of each batch. It distinguishes
// the batch head from a part header, which is a LogData record too. It also serves as the version of the head's format.
const batchHeadMagic = 0x83

// appendBatchHead appends h as a LogData record that consists of varints: the store's start number, the batch number,
// and len(h.Counts). Three more varints follow for each element of h.Counts: the shard, the shard's number of parts in
// this batch, and its number of parts since the process started.
func appendBatchHead(b []byte, h walcheck.BatchHead) []byte {
	body := make([]byte, 0, 16+8*len(h.Counts))
	body = append(body, batchHeadMagic)
	body = binary.AppendUvarint(body, h.Start)
	body = binary.AppendUvarint(body, h.Number)
	body = binary.AppendUvarint(body, uint64(len(h.Counts)))
	for _, c := range h.Counts {
		body = binary.AppendUvarint(body, uint64(c.Shard))
		body = binary.AppendUvarint(body, c.Held)
		body = binary.AppendUvarint(body, c.Total)
	}

	return appendBytes(append(b, tagLogData), body)
}

// decodeBatchHead decodes the first record of a batch. ok is false unless the record is a well-formed head.
func decodeBatchHead(r record) (h walcheck.BatchHead, ok bool) {
	if r.tag != tagLogData || len(r.key) == 0 || r.key[0] != batchHeadMagic {
		return h, false
	}

	var numbers []uint64
	for body := r.key[1:]; len(body) > 0; {
		value, n := binary.Uvarint(body)
		if n <= 0 {
			return h, false
		}
		numbers = append(numbers, value)
		body = body[n:]
	}

	const fixedFields, countFields = 3, 3
	if len(numbers) < fixedFields {
		return h, false
	}
	counts, rest := numbers[2], numbers[fixedFields:]
	if counts > math.MaxInt16 || uint64(len(rest)) != countFields*counts { // the limit prevents an overflow
		return h, false
	}

	h.Start = numbers[0]
	h.Number = numbers[1]
	for ; len(rest) > 0; rest = rest[countFields:] {
		h.Counts = append(h.Counts, walcheck.PartCount{Shard: int(rest[0]), Held: rest[1], Total: rest[2]})
	}

	return h, true
}
