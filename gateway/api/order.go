package api

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"tandem/shard/search"
)

// maxOrderBytes limits the parameter order_by.
const maxOrderBytes = 512

// parseOrder parses the parameter order_by, and reports whether it is valid.
func parseOrder(q *search.Query, text string) bool {
	if i := strings.LastIndexByte(text, ' '); i > 0 {
		q.Descending = strings.EqualFold(text[i:], " desc")
		if q.Descending || strings.EqualFold(text[i:], " asc") {
			text = strings.TrimSpace(text[:i])
		}
	}

	name, keys, ok := parseField(text)
	q.Order = search.Path(name, keys...)

	return ok && len(text) <= maxOrderBytes
}

// EncodeRank returns the cursor for the page of an ordered query that follows a rank. Its checksum covers the order, in
// which alone the rank has a meaning.
func EncodeRank(q *search.Query, rank []byte) string {
	sum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %t %s", q.Order, q.Descending, rank))

	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32([]byte{'o'}, sum), rank...))
}

// rankOffset is the number of bytes that EncodeRank puts before a rank.
const rankOffset = 1 + crc32.Size
