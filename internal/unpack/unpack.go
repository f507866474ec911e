// Package unpack decodes stored msgpack into Go values that contain slices or maps.
//
// The library allocates a slice as soon as it has read its length, so five corrupt bytes can ask for 32 GiB. It grows
// strings as their bytes arrive, so code that decodes element by element can use it directly. Frames have the stricter
// wire.Check.
package unpack

import (
	"bytes"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// First decodes the first value of data into target, and returns the remaining bytes. It fails before it changes target
// unless every array and map has all the elements that it announces.
func First(data []byte, target any) (rest []byte, err error) {
	reader := bytes.NewReader(data)
	decoder := msgpack.NewDecoder(reader)

	// Skip could pass over the whole value, but it recurses as deeply as the data nests.
	for expected := int64(1); expected > 0; expected-- {
		code, err := decoder.PeekCode()
		n := 0
		switch {
		case err != nil:
			return nil, err
		case msgpcode.IsFixedArray(code), code == msgpcode.Array16, code == msgpcode.Array32:
			n, err = decoder.DecodeArrayLen()
		case msgpcode.IsFixedMap(code), code == msgpcode.Map16, code == msgpcode.Map32:
			n, err = decoder.DecodeMapLen()
			n *= 2
		default:
			err = decoder.Skip()
		}
		if err != nil {
			return nil, err
		}
		expected += int64(n)
	}

	end := len(data) - reader.Len()
	reader.Reset(data[:end])

	return data[end:], decoder.Decode(target)
}
