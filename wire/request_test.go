package wire

import (
	"math"
	"strings"
	"testing"

	"tandem/shard"
)

func TestMeasureIsTheSizeWithTheLongestID(t *testing.T) {
	meter := NewMeter()
	for kind := range kindEnd {
		if !IsRequest(kind) {
			continue
		}
		m := &Message{Kind: kind, ID: math.MaxUint64, Record: shard.Record{ID: "a", Name: strings.Repeat("n", 300)},
			If: []shard.Term{{Field: "name", Value: `"a"`}}, Set: []uint64{1, 1000}, After: []byte("after")}

		want := len(NewCodec().AppendFrame(nil, m)) - HeadSize
		m.ID = 0
		if got := Measure(meter, m); got != want {
			t.Errorf("kind %d: got %d bytes, want %d", kind, got, want)
		}
	}
}

func TestADamagedRequestIsNotIntact(t *testing.T) {
	write := &Message{Kind: Write, ID: 7, Edits: make([]shard.Edit, shard.MaxEdits+1)}
	body := NewCodec().AppendFrame(nil, write)[HeadSize:]
	if id, ok := IntactRequest(body); id != 7 || !ok {
		t.Errorf("too many edits: got %d, %t; want the id of an intact request", id, ok)
	}

	flipped := append([]byte(nil), body...)
	flipped[3] ^= 1 // the shard
	for name, damaged := range map[string][]byte{"a flipped bit": flipped, "cut off": body[:len(body)-1], "empty": nil,
		"no request": NewCodec().AppendFrame(nil, &Message{Kind: Append, ID: 7})[HeadSize:]} {
		if _, ok := IntactRequest(damaged); ok {
			t.Errorf("%s: got an intact request", name)
		}
	}
}
