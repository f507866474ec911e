package search

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

// A string in an attribute is a time if it is a date, or a date with a clock. The separator is T or a space, the seconds
// and their fraction are optional, and without an offset it is in UTC:
//
//	2026-01-31    2026-01-31T09:30:00Z    2026-01-31 10:30:00.25+01    2026-01-31T04:30-0500

// secondBytes is the length of a time up to its second.
const secondBytes = len("2006-01-02T15:04:05")

// anyDate is the shape of a date; see hasShape.
const anyDate = "9999-19-39"

// timeForm says what convertTime makes of a time.
type timeForm int

const (
	// instantForm is for comparisons. It has timeKey and the time in UTC, without a zone or a fraction's trailing zeros.
	instantForm timeForm = iota

	// rankForm is for orders and indexes. It stays a string, and is unchanged if that sorts by its second in UTC
	// already. Otherwise it has the instant's text and convertedMark.
	rankForm
)

// convertedMark is a spelling of UTC too, so converting a rank again leaves it as it is.
const convertedMark = 'z'

// offsetLayouts has the layout of an offset, by its length.
var offsetLayouts = [...]string{3: "-07", 5: "-0700", 6: "-07:00"}

// convertTime rewrites the key at b[at:] if it is that of a time, and returns b as it is otherwise. A scan calls it for
// each user, so only an offset takes the cost of package time.
func convertTime(b []byte, at int, form timeForm) []byte {
	text := b[at+1:]
	if b[at] != stringKey || !hasShape(text, anyDate) {
		return b
	}

	// Fill the parts that the text has into the time of the date's start.
	utc := append(append(make([]byte, 0, 40), text[:len(time.DateOnly)]...), "T00:00:00"...)
	rest := text[len(time.DateOnly):]
	sortsRight := len(rest) == 0 || hasShape(rest, "T29:59:69")
	if len(rest) > 0 {
		if strings.IndexByte("Tt ", rest[0]) < 0 || !hasShape(rest[1:], "29:59") {
			return b
		}
		clock := len("15:04")
		if hasShape(rest[1+clock:], ":69") {
			clock = len(time.TimeOnly)
		}
		copy(utc[len(time.DateOnly)+1:], rest[1:1+clock])
		rest = rest[1+clock:]

		if clock == len(time.TimeOnly) && hasShape(rest, ".9") {
			zone := bytes.TrimLeft(rest[1:], "0123456789")
			fraction := bytes.TrimRight(rest[:len(rest)-len(zone)], "0")
			utc = append(utc, bytes.TrimSuffix(fraction, []byte("."))...)
			rest = zone
		}
	}
	month, day := string(utc[5:7]), string(utc[8:10])
	isDate := "00" < month && month <= "12" && "00" < day && day <= "31"
	if !isDate || string(utc[11:13]) > "23" {
		return b
	}

	switch zone := bytes.TrimPrefix(rest, []byte(" ")); string(zone) {
	case "", "Z", "z", "UTC", "+00", "+00:00":
	default:
		const toMinute = "2006-01-02T15:04" // an offset leaves the seconds alone, also a leap second
		if len(zone) >= len(offsetLayouts) {
			return b
		}
		t, err := time.Parse(toMinute+offsetLayouts[len(zone)], string(utc[:len(toMinute)])+string(zone))
		converted := t.UTC().Format(toMinute)
		if err != nil || len(converted) != len(toMinute) { // the year may have outgrown its digits
			return b
		}
		sortsRight = sortsRight && converted == string(utc[:len(toMinute)])
		copy(utc, converted)
	}

	switch {
	case form == instantForm:
		return append(append(b[:at], timeKey), utc...)
	case sortsRight:
		return b
	}

	return append(append(b[:at+1], utc...), convertedMark)
}

// hasShape reports whether a text begins like a pattern, in which a digit stands for any up to itself.
func hasShape(text []byte, pattern string) bool {
	if len(text) < len(pattern) {
		return false
	}
	for i, p := range []byte(pattern) {
		if c := text[i]; c != p && (p > '9' || p < '0' || c > p || c < '0') {
			return false
		}
	}

	return true
}

// isPeriod reports whether a text is a year or a month, which as a bound stands for its start.
func isPeriod(text []byte) bool {
	return len(text) == len("2006") && hasShape(text, "9999") || len(text) == len("2006-01") && hasShape(text, "9999-19")
}

// IsTime reports whether filters take the text of an attribute for a time.
func IsTime(text string) bool {
	return convertTime(append([]byte{stringKey}, text...), 0, instantForm)[0] == timeKey
}

// TimeRanges are the parts of an attribute's index that can have times.
var TimeRanges = []Range{allTimes, {From: elementMark + allTimes.From, To: elementMark + allTimes.To}}

var allTimes = Range{From: string(rune(stringKey)) + "0", To: string(rune(stringKey)) + string('9'+1)}

// IsUnconverted reports whether a record in the TimeRanges lists a time under its spelling, although that differs from
// its rank. Releases up to v0.11.0 wrote such records.
func IsUnconverted(record []byte) bool {
	key, _, _ := bytes.Cut(bytes.TrimPrefix(record, []byte(elementMark)), []byte(rankEnd))

	return !bytes.Equal(convertTime(append(make([]byte, 0, 64), key...), 0, rankForm), key)
}

// timeRanges returns the records that can satisfy a comparison with a time: one range for an ordering, and up to two for
// an equality. They are exact to the second.
func timeRanges(s *step) []Range {
	second := string(rune(stringKey)) + string(s.key[1:1+secondBytes])
	date, isMidnight := strings.CutSuffix(second, "T00:00:00")
	isWhole := len(s.key) == 1+secondBytes

	// A date alone precedes the other spellings of its midnight.
	first := second
	if isMidnight && isWhole {
		first = date
	}
	r := Range{From: second, To: second + "\xff"} // UTF-8 has no such byte

	switch s.Op {
	case Less, Less | Equal:
		r.From = allTimes.From
		if s.Op == Less && isWhole {
			r.To = first
		}
	case Greater:
		r.To = allTimes.To
	case Greater | Equal:
		r = Range{From: first, To: allTimes.To}
	default:
		if first == date && isMidnight {
			return []Range{Only(date + rankEnd), r}
		}
	}

	return []Range{r}
}

// withOffsets widens the range of a prefix to the times that begin so, but are listed under another day or hour in UTC.
func withOffsets(r Range, prefix []byte) Range {
	date := prefix[:min(len(prefix), len(anyDate))]
	if len(date) == 0 || !hasShape(date, anyDate[:len(date)]) {
		return r
	}

	// Complete the first and the last date with the prefix, and go a day beyond each.
	var year, month, day int
	_, _ = fmt.Sscanf(string(date)+"0000-00-00"[len(date):], "%d-%d-%d", &year, &month, &day)
	first := time.Date(year, time.Month(max(month, 1)), max(day, 1)-1, 0, 0, 0, 0, time.UTC)
	_, _ = fmt.Sscanf(string(date)+"9999-99-99"[len(date):], "%d-%d-%d", &year, &month, &day)
	last := time.Date(year, time.Month(min(month, 12)), min(day, 31)+2, 0, 0, 0, 0, time.UTC)

	r.From = min(r.From, string(rune(stringKey))+first.Format(time.DateOnly))
	r.To = max(r.To, string(rune(stringKey))+last.Format(time.DateOnly))

	return r
}
