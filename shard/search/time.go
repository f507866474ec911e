package search

import (
	"bytes"
	"fmt"
	"strings"
)

// A string in an attribute is a time if it is a date, or a date with a clock. The separator is T or a space, the
// seconds and their fraction are optional, and without an offset it is in UTC:
//
//	2026-01-31    2026-01-31T09:30:00Z    2026-01-31 10:30:00.25+01    2026-01-31T04:30-0500

// secondBytes is the length of a time up to its second.
const secondBytes = len("2006-01-02T15:04:05")

// anyDate is the shape of a date; see hasShape.
const anyDate = "9999-19-39"

// TimeForm says what ConvertTime makes of a time.
type TimeForm int

// The forms.
const (
	// InstantForm is for comparisons. It has timeKey and the time in UTC, without a zone or a fraction's trailing zeros.
	InstantForm TimeForm = iota

	// RankForm is for orders and indexes. It stays a string, and is unchanged if that sorts by its second in UTC
	// already. Otherwise it has the instant's text and convertedMark.
	RankForm
)

// convertedMark is a spelling of UTC too, so converting a rank again leaves it as it is.
const convertedMark = 'z'

// offsetShapes has the shape of an offset after its sign, by the offset's length.
var offsetShapes = map[int]string{3: "29", 5: "2959", 6: "29:59"}

// ConvertTime rewrites the key at b[at:] if it is that of a time, and returns b as it is otherwise. A scan calls it for
// each user. Package time would be slower, and would consult the machine's zone.
func ConvertTime(b []byte, at int, form TimeForm) []byte {
	text := b[at+1:]

	// The usual time is its own rank, like any other text. An offset would need more than one byte after the seconds.
	hasSeconds := len(text) >= secondBytes && text[len(anyDate)] == 'T' && text[secondBytes-len(":05")] == ':'
	if form == RankForm && hasSeconds && (len(text) <= secondBytes+1 || !bytes.ContainsAny(text[secondBytes:], "+-")) {
		return b
	}
	if b[at] != stringKey || !hasShape(text, anyDate) {
		return b
	}

	// Fill the parts that the text has into the time of the date's start.
	utc := append(append(make([]byte, 0, 40), text[:len(anyDate)]...), "T00:00:00"...)
	rest := text[len(anyDate):]
	sortsRight := len(rest) == 0 || hasShape(rest, "T29:59:69")
	if len(rest) > 0 {
		if strings.IndexByte("Tt ", rest[0]) < 0 || !hasShape(rest[1:], "29:59") {
			return b
		}
		clock := len("15:04")
		if hasShape(rest[1+clock:], ":69") {
			clock = len("15:04:05")
		}
		copy(utc[len(anyDate)+1:], rest[1:1+clock])
		rest = rest[1+clock:]

		if clock == len("15:04:05") && hasShape(rest, ".9") {
			zone := bytes.TrimLeft(rest[1:], "0123456789")
			fraction := bytes.TrimRight(rest[:len(rest)-len(zone)], "0")
			utc = append(utc, bytes.TrimSuffix(fraction, []byte("."))...)
			rest = zone
		}
	}
	year, month := 100*twoDigits(utc)+twoDigits(utc[2:]), twoDigits(utc[5:])
	day, hour := twoDigits(utc[8:]), twoDigits(utc[11:])
	isDate := 1 <= month && month <= 12 && 1 <= day
	if !isDate || day > daysIn(year, month) || hour > 23 {
		return b
	}

	offset := 0 // in minutes
	zone := bytes.TrimPrefix(rest, []byte(" "))
	if end := bytes.IndexAny(zone, " ["); end > 0 { // Go and Java add the zone's name
		zone = zone[:end]
	}
	switch string(zone) {
	case "", "Z", "z", "UTC":
	default:
		shape := offsetShapes[len(zone)]
		if shape == "" || (zone[0] != '+' && zone[0] != '-') || !hasShape(zone[1:], shape) || twoDigits(zone[1:]) > 23 {
			return b
		}
		offset = 60 * twoDigits(zone[1:])
		if len(shape) > 2 {
			offset += twoDigits(zone[len(zone)-2:])
		}
		if zone[0] == '-' {
			offset = -offset
		}
	}

	// An offset moves the date by at most a day. It leaves the seconds alone, also a leap second.
	if offset != 0 {
		minutes := 60*hour + twoDigits(utc[14:]) - offset + 24*60 // since the start of the day before
		day += minutes/(24*60) - 1
		if day == 0 {
			year, month = year-1+(month+10)/12, (month+10)%12+1
			day = daysIn(year, month)
		} else if day > daysIn(year, month) {
			year, month = year+month/12, month%12+1
			day = 1
		}
		if year < 0 || year > 9999 {
			return b
		}
		for i, n := range [...]int{year / 100, year % 100, month, day, minutes / 60 % 24, minutes % 60} {
			place := max(3*i-1, 0) // of its digits in utc
			utc[place], utc[place+1] = byte('0'+n/10), byte('0'+n%10)
		}
		sortsRight = false
	}

	switch {
	case form == InstantForm:
		return append(append(b[:at], timeKey), utc...)
	case sortsRight:
		return b
	}

	return append(append(b[:at+1], utc...), convertedMark)
}

func twoDigits(text []byte) int { return 10*int(text[0]-'0') + int(text[1]-'0') }

func daysIn(year, month int) int {
	if isLeap := year%4 == 0 && (year%100 != 0 || year%400 == 0); month == 2 && isLeap {
		return 29
	}

	return [...]int{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}[month-1]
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
func IsTime(text string) bool { return IsInstant(ConvertTime(TextKey(text), 0, InstantForm)) }

// TextKey returns the key of a string.
func TextKey(text string) []byte { return append([]byte{stringKey}, text...) }

// IsInstant reports whether a key is that of a time in InstantForm.
func IsInstant(key []byte) bool { return key[0] == timeKey }

// TimeRanges are the parts of an attribute's index that can have times.
var TimeRanges = []Range{allTimes, {From: elementMark + allTimes.From, To: elementMark + allTimes.To}}

var allTimes = Range{From: string(rune(stringKey)) + "0", To: string(rune(stringKey)) + string('9'+1)}

// IsUnconverted reports whether a record in the TimeRanges lists a time under its spelling, although that differs from
// its rank. Releases up to v0.11.0 wrote such records.
func IsUnconverted(record []byte) bool {
	key, _, _ := bytes.Cut(bytes.TrimPrefix(record, []byte(elementMark)), []byte(rankEnd))

	return !bytes.Equal(ConvertTime(append(make([]byte, 0, 64), key...), 0, RankForm), key)
}

// timeRanges returns the records that can satisfy a comparison with a time: one range for an ordering, and up to two
// for an equality. They are exact to the second.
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

	// Complete the first and the last date with the prefix, and go at least a day beyond each.
	var year, month, day int
	_, _ = fmt.Sscanf(string(date)+"0000-00-00"[len(date):], "%d-%d-%d", &year, &month, &day)
	day--
	if day < 1 {
		month, day = month-1, 28
	}
	if month < 1 {
		year, month = year-1, 12
	}
	r.From = min(r.From, fmt.Sprintf("%c%04d-%02d-%02d", stringKey, year, month, day))

	_, _ = fmt.Sscanf(string(date)+"9999-99-99"[len(date):], "%d-%d-%d", &year, &month, &day)
	day += 2
	if day > 29 {
		month, day = month+1, 2
	}
	if month > 12 {
		year, month = year+1, 1
	}
	r.To = max(r.To, fmt.Sprintf("%c%04d-%02d-%02d", stringKey, year, month, day))

	return r
}
