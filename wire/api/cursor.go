package api

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"tandem/shard"
	"tandem/shard/search"
)

// The first byte of a cursor identifies its format.
const (
	idCursor   = 'c' // followed by an id
	rankCursor = 'o' // followed by a checksum and a rank

	rankOffset = 1 + crc32.Size
)

// EncodeCursor returns the opaque cursor for the page that follows the user with the given id.
func EncodeCursor(id string) string {
	return base64.RawURLEncoding.EncodeToString(append([]byte{idCursor}, id...))
}

// EncodeRank returns the cursor for the page of an ordered query that follows a rank. Its checksum covers the order, in
// which alone the rank has a meaning.
func EncodeRank(q *search.Query, rank []byte) string {
	sum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %t %s", q.Order, q.Descending, rank))
	header := binary.BigEndian.AppendUint32([]byte{rankCursor}, sum)

	return base64.RawURLEncoding.EncodeToString(append(header, rank...))
}

// parseCursor parses the parameter after of a query whose order is set.
//
// Encoding the result must reproduce the cursor. That comparison checks the first byte and any checksum. It also
// rejects line breaks and nonzero trailing bits, which the base64 decoder ignores.
func parseCursor(q *ListQuery) []FieldError {
	cursor := q.parameters.Get("after")
	if cursor == "" {
		return nil
	}
	decoded, err := base64.RawURLEncoding.DecodeString(cursor)

	if q.Search.Order != "" {
		q.Search.Above = decoded[min(rankOffset, len(decoded)):]
		if EncodeRank(&q.Search, q.Search.Above) != cursor {
			return []FieldError{{"after", "expected a cursor from the Link header of a list in this order"}}
		}
		return nil
	}

	if err == nil && len(decoded) > 0 {
		q.After = string(decoded[1:])
	}
	isID := shard.CheckID(q.After) == nil || shard.IsLegacyID(q.After)
	if !isID || EncodeCursor(q.After) != cursor {
		return []FieldError{{"after", "expected a cursor from a Link header, or an empty value to start"}}
	}

	return nil
}
