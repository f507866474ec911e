package unpack

import (
	"reflect"
	"testing"
)

type sample struct {
	Numbers []uint64
	Lists   map[string][]uint64
	Bytes   []byte
}

func TestFirstReturnsTheRest(t *testing.T) {
	var got sample
	rest, err := First([]byte("\x93\xdc\x00\x02\x01\xcc\xff\x81\xa1a\x91\x07\xc0rest"), &got)

	want := sample{Numbers: []uint64{1, 255}, Lists: map[string][]uint64{"a": {7}}}
	if err != nil || string(rest) != "rest" || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, the rest %q and the error %v, want %v", got, rest, err, want)
	}
}

func TestFalseLengthIsNotAllocated(t *testing.T) {
	for name, data := range map[string]string{
		"an array":          "\x93\xdd\x02\x00\x00\x00",
		"a map":             "\x93\x90\xdf\x02\x00\x00\x00",
		"an array in a map": "\x93\x90\x81\xa1a\xdd\x02\x00\x00\x00",
		"bytes":             "\x93\x90\x80\xc6\x02\x00\x00\x00",
	} {
		var got sample
		if _, err := First([]byte(data), &got); err == nil || !reflect.ValueOf(got).IsZero() {
			t.Errorf("%s: got the error %v, want one before anything is decoded", name, err)
		}
	}
}
