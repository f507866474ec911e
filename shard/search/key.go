package search

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"strconv"

	"tandem/shard"
)

// The first byte of a key is its value's type, in ascending order. A boolean continues with 'f' or 't', and a string
// with its text.
const (
	booleanKey = iota + 1
	numberKey
	stringKey
	timeKey         // only in comparisons; see ConvertTime
	otherKey = 0xff // null, an array or an object
)

// The key of a number continues with its sign. Unless that is zero, the number is 0.DIGITS times ten to an exponent.
// The exponent follows in eight bytes, offset by 1<<63, and then the digits without trailing zeros. A negative number
// ends in a zero byte, and has all bytes after its sign inverted. Indexes store these keys, so they must not change.
//
//	0      02 01
//	12.5   02 02 8000000000000002 31 32 35
//	-12.5  02 00 7ffffffffffffffd ce cd ca ff
const (
	negative = iota
	zero
	positive
)

// appendKey appends the key of a JSON value. Keys define both comparisons and the order: they compare as bytes like
// their values. Numbers are exact, whatever their size and spelling, and strings compare by code point.
func appendKey(b []byte, value string) []byte {
	switch value[0] {
	case 'n', '[', '{':
		return append(b, otherKey)
	case 'f', 't':
		return append(b, booleanKey, value[0])
	case '"':
		b, _ = jsontext.AppendUnquote(append(b, stringKey), value) // stored attributes and terms are valid
		return b
	}

	// The value is a number. Leave room for its exponent, which is known only after the digits.
	b = append(b, numberKey, positive)
	signAt := len(b) - 1
	exponentAt := len(b)
	b = binary.BigEndian.AppendUint64(b, 0)
	digitsAt := len(b)

	// Copy the digits from the first that is not 0, and count how far the point lies after the start of those.
	exponent, inFraction := int64(0), false
	for i, c := range []byte(value) {
		if c == 'e' || c == 'E' {
			shift, _ := strconv.ParseInt(value[i+1:], 10, 62) // saturates, so that the sum cannot overflow
			exponent += shift
			break
		}

		switch {
		case c == '-':
		case c == '.':
			inFraction = true
		case c != '0' || len(b) > digitsAt:
			b = append(b, c)
			if !inFraction {
				exponent++
			}
		case inFraction: // a leading zero, as in 0.05
			exponent--
		}
	}

	if len(b) == digitsAt {
		return append(b[:signAt], zero)
	}
	b = bytes.TrimRight(b, "0")
	binary.BigEndian.PutUint64(b[exponentAt:], uint64(exponent)+1<<63)
	if value[0] == '-' {
		b = append(b, 0) // so that -1 follows -1.5
		invert(b[exponentAt:])
		b[signAt] = negative
	}

	return b
}

// appendFieldKey appends the key of one of Fields, or nothing for an unknown time.
func appendFieldKey(b []byte, field string, user *shard.Record) []byte {
	n := user.Group
	switch field {
	case "id":
		return append(append(b, stringKey), user.ID...)
	case "name":
		return append(append(b, stringKey), user.Name...)
	case "email":
		b = append(append(b, stringKey), user.Email...)
		lowerASCII(b[len(b)-len(user.Email):])
		return b
	case "created":
		n = user.Created
	case "updated":
		n = user.Updated
	}
	if n == 0 && field != "group" {
		return b
	}

	return appendIntegerKey(b, n)
}

// appendIntegerKey is cheaper than appendKey. Its keys compare only with each other.
func appendIntegerKey(b []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(append(b, numberKey), uint64(n)+1<<63)
}

// maxRankedBytes is how much of a value decides the order, because a cursor contains it.
const maxRankedBytes = 256

// appendRank appends a user's rank without the id that ends it. key is that of the user's value, or empty for none.
// Users without a value to order by come last in both directions. Indexes store ascending ranks.
//
//	"ab"       03 61 62 00 00
//	"a\u0000"  03 61 00 01 00 00
//	null       ff
func appendRank(b, key []byte, descending bool) []byte {
	if len(key) == 0 || key[0] == otherKey {
		return append(b, otherKey)
	}

	// Two zeros end the key, so that it precedes the keys that begin with it. A zero within it is followed by a one.
	start := len(b)
	for _, c := range key[:min(len(key), 1+maxRankedBytes)] {
		b = append(b, c)
		if c == 0 {
			b = append(b, 1)
		}
	}
	b = append(b, 0, 0)
	if descending {
		invert(b[start:])
	}

	return b
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}
