package api

import (
	"bytes"
	"encoding/json/jsontext"
	"strconv"
	"unicode/utf8"
)

// metaStart is the text of a line from the end of its user to the digits of its ETag.
const metaStart = `},"etag":"\"`

// lineScanner reads a line of the feed from left to right.
type lineScanner struct {
	rest   []byte // what has not been read yet
	failed bool   // some part did not have the expected form; scanning continues, but its results are void
}

// scanUserLine is a fast path for a line that is formatted exactly as by AppendFeedUser and has no escapes in its id,
// name and email. It reports false for any other line. Nearly all lines have that form, and scanning is twice as fast
// as the JSON decoder.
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
	line.Shard = int(shard)
	line.Epoch = uint64(epoch)
	line.LSN = uint64(lsn)
	if line.Op != OpCopy {
		at := scanText(s, `,"time":"`)
		isFeedTime := len(at) == len(feedTime) && at[len("2006-01-02T15:04:05")] == '.' && at[len(at)-1] == 'Z'
		s.failed = s.failed || !isFeedTime || line.Time.UnmarshalText(at) != nil
	}

	line.User.ID = string(scanText(s, `,"user":{"id":"`))
	if line.Op != OpDelete {
		line.User.Name = string(scanText(s, `,"name":"`))
		line.User.Email = string(scanText(s, `,"email":"`))
		line.User.Group = scanNumber(s, `,"group":`)
		line.User.Attributes = scanAttributes(s)
	}

	end := "}}\n" // of a line without meta
	if rest, hasMeta := bytes.CutPrefix(s.rest, []byte(metaStart)); hasMeta {
		tag, rest, closed := bytes.Cut(rest, []byte(`\""`))
		s.rest = rest
		s.failed = s.failed || !closed || !isPlain(tag)
		line.ETag = `"` + string(tag) + `"`
		if bytes.HasPrefix(s.rest, []byte(`,"created"`)) {
			line.Created = string(scanText(s, `,"created":"`))
		}
		if bytes.HasPrefix(s.rest, []byte(`,"updated"`)) {
			line.Updated = string(scanText(s, `,"updated":"`))
		}
		end = "}\n"
	}

	return line, !s.failed && min(shard, epoch, lsn) >= 0 && string(s.rest) == end
}

// scanAttributes consumes the attributes of a user, if it has any, and returns a copy of them.
func scanAttributes(s *lineScanner) jsontext.Value {
	rest, present := bytes.CutPrefix(s.rest, []byte(`,"attributes":`))
	if !present {
		return nil
	}

	end := bytes.LastIndex(rest, []byte(metaStart)) // the attributes may contain the same text
	hasBraces := end > 0 && rest[0] == '{' && rest[end-1] == '}'
	if !hasBraces || !jsontext.Value(rest[:end]).IsValid() {
		s.failed = true
		return nil
	}

	s.rest = rest[end:]
	return bytes.Clone(rest[:end])
}

// scanText consumes prefix, which must end with the opening quote of a string, and returns the contents of that string.
func scanText(s *lineScanner, prefix string) []byte {
	rest, hasPrefix := bytes.CutPrefix(s.rest, []byte(prefix))
	text, rest, closed := bytes.Cut(rest, []byte(`"`))
	s.rest = rest
	s.failed = s.failed || !hasPrefix || !closed || !isPlain(text)

	return text
}

// isPlain reports whether a text stands for itself between the quotes of a JSON string.
func isPlain(text []byte) bool {
	for _, c := range text {
		if c < ' ' || c == '\\' || c == '"' {
			return false
		}
	}

	return utf8.Valid(text)
}

// scanNumber consumes prefix, and returns the integer that follows it. A plus sign or leading zeros are not accepted.
func scanNumber(s *lineScanner, prefix string) int64 {
	rest, hasPrefix := bytes.CutPrefix(s.rest, []byte(prefix))
	end := 0
	for end < len(rest) && (isDigit(rest[end]) || rest[end] == '-') {
		end++
	}
	s.rest = rest[end:]

	n, err := strconv.ParseInt(string(rest[:end]), 10, 64)
	if !hasPrefix || err != nil {
		s.failed = true
		return n
	}

	hasLeadingZero := rest[0] == '0' && end > 1
	hasZeroAfterMinus := rest[0] == '-' && rest[1] == '0'
	s.failed = s.failed || hasLeadingZero || hasZeroAfterMinus

	return n
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
