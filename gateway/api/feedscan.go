package api

import (
	"bytes"
	"strconv"
	"unicode/utf8"
)

// lineScanner reads a line of the feed from left to right.
type lineScanner struct {
	rest   []byte
	failed bool
}

// scanUserLine is a fast path for a line that is formatted exactly as by AppendFeedUser and has no escapes. It reports
// false for any other line. Nearly all lines have that form, and scanning is twice as fast as the JSON decoder.
func scanUserLine(text []byte) (line FeedLine, ok bool) {
	s := &lineScanner{rest: text}

	switch string(scanText(s, `{"op":"`)) {
	case OpCopy:
		line.Op = OpCopy
	case OpCreate:
		line.Op = OpCreate
	case OpUpdate:
		line.Op = OpUpdate
	case OpDelete:
		line.Op = OpDelete
	default:
		return line, false
	}

	shard := scanNumber(s, `,"shard":`)
	epoch := scanNumber(s, `,"epoch":`)
	lsn := scanNumber(s, `,"lsn":`)
	line.Shard, line.Epoch = int(shard), uint64(epoch)
	line.LSN = uint64(lsn)
	if line.Op != OpCopy {
		at := scanText(s, `,"time":"`)
		s.failed = s.failed || len(at) != len(feedTime) || at[len("2006-01-02T15:04:05")] != '.' ||
			at[len(at)-1] != 'Z' || line.Time.UnmarshalText(at) != nil
	}

	line.User.ID = string(scanText(s, `,"user":{"id":"`))
	if line.Op != OpDelete {
		line.User.Name = string(scanText(s, `,"name":"`))
		line.User.Email = string(scanText(s, `,"email":"`))
		line.User.Group = scanNumber(s, `,"group":`)
	}

	return line, !s.failed && min(shard, epoch, lsn) >= 0 && string(s.rest) == "}}\n"
}

// scanText consumes prefix, which must end with the opening quote of a string, and returns the contents of that string.
func scanText(s *lineScanner, prefix string) []byte {
	rest, hasPrefix := bytes.CutPrefix(s.rest, []byte(prefix))
	text, rest, closed := bytes.Cut(rest, []byte(`"`))
	s.rest = rest
	s.failed = s.failed || !hasPrefix || !closed || !utf8.Valid(text)
	for _, c := range text {
		if c < ' ' || c == '\\' {
			s.failed = true
		}
	}

	return text
}

// scanNumber consumes prefix, and returns the integer that follows it. A plus sign or leading zeros are not accepted.
func scanNumber(s *lineScanner, prefix string) int64 {
	rest, hasPrefix := bytes.CutPrefix(s.rest, []byte(prefix))
	end := 0
	for end < len(rest) && (rest[end] >= '0' && rest[end] <= '9' || rest[end] == '-') {
		end++
	}

	n, err := strconv.ParseInt(string(rest[:end]), 10, 64)
	s.rest = rest[end:]
	s.failed = s.failed || !hasPrefix || err != nil || rest[0] == '0' && end > 1 || rest[0] == '-' && rest[1] == '0'

	return n
}
