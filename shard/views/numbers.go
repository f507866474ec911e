package views

import (
	"bytes"

	"tandem/shard"

	"github.com/vmihailenco/msgpack/v5"
)

// The cluster state and Raft's entries are stored as msgpack arrays of unsigned numbers. A boolean is 0 or 1, and a
// text has a number for each byte.

// packNumbers encodes numbers as a msgpack array.
func packNumbers(numbers []uint64) []byte {
	var b bytes.Buffer // writing to it cannot fail
	e := msgpack.NewEncoder(&b)

	_ = e.EncodeArrayLen(len(numbers))
	for _, n := range numbers {
		_ = e.EncodeUint(n)
	}

	return b.Bytes()
}

// reader consumes numbers from the front. Reading past the end yields zeros, so that a decoder needs only one check,
// after it has read everything.
type reader struct {
	rest  []uint64
	short bool // a read went past the end
}

// next reads one number.
func next(r *reader) uint64 {
	if len(r.rest) == 0 {
		r.short = true
		return 0
	}

	n := r.rest[0]
	r.rest = r.rest[1:]

	return n
}

// take reads count numbers.
func take(r *reader, count uint64) []uint64 {
	if count > uint64(len(r.rest)) {
		*r = reader{short: true}
		return nil
	}

	taken := r.rest[:count:count]
	r.rest = r.rest[count:]

	return taken
}

// accept reads the next number if it is the given one, and reports whether it is.
func accept(r *reader, n uint64) bool {
	if len(r.rest) == 0 || r.rest[0] != n {
		return false
	}
	r.rest = r.rest[1:]

	return true
}

// isExact reports whether the reads have consumed all numbers, and no more.
func isExact(r *reader) bool { return len(r.rest) == 0 && !r.short }

func numberOf(condition bool) uint64 {
	if condition {
		return 1
	}

	return 0
}

func appendText(numbers []uint64, text string) []uint64 {
	for _, b := range []byte(text) {
		numbers = append(numbers, uint64(b))
	}

	return numbers
}

func textOf(numbers []uint64) string {
	text := make([]byte, len(numbers))
	for i, n := range numbers {
		text[i] = byte(n)
	}

	return string(text)
}

// viewFields is how many numbers encode a view without its witness.
const viewFields = 4

func appendView(numbers []uint64, v shard.View) []uint64 {
	inSync := uint64(0)
	if v.InSync {
		inSync = 1
	}

	return append(numbers, v.Epoch, uint64(v.Leader), uint64(v.Backup), inSync)
}

func readView(r *reader) shard.View {
	return shard.View{Epoch: next(r), Leader: int(next(r)), Backup: int(next(r)), InSync: next(r) == 1}
}
