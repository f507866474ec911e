// Package frametext converts frames to and from text: JSON objects, and a shorthand for typing requests. It takes the
// names and types of fields from wire.Codec.Layouts, so it supports new kinds and fields without changes. It does no
// I/O.
package frametext

import (
	"bytes"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/internal/ndjson"
	"tandem/wire"
)

// JSON keys for the frame elements that wire.Codec.Layouts does not list.
const (
	KeyKind = "kind"
	KeyID   = "requestid"
	KeyCRC  = "crc"
)

// JSON keys for notes, which describe a frame but are not part of it.
const (
	KeyTime      = "time"
	KeyFrom      = "from"
	KeyTo        = "to"
	KeySender    = "sender"
	KeyReceiver  = "receiver"
	KeyTook      = "took"
	KeyMalformed = "malformed"
)

var noteKeys = []string{KeyTime, KeyFrom, KeyTo, KeySender, KeyReceiver, KeyTook, KeyMalformed}

// Note is an extra member of a frame's JSON object, such as the time at which the frame was captured.
type Note struct{ Key, Value string }

// header describes the elements that start every frame.
var header = []wire.Shape{{Name: KeyKind, Type: wire.Unsigned}, {Name: KeyID, Type: wire.Unsigned}}

// Decode decodes a body in the codec's protocol version or, failing that, in the latest earlier one that fits, because
// a capture need not include the handshake. It returns the codec of that version. If none fits, it returns the given
// codec and its error.
func Decode(codec wire.Codec, m *wire.Message, body []byte) (wire.Codec, error) {
	for _, version := range wire.Versions() {
		if version > codec.Version() {
			continue
		}
		if err := codec.As(version).Decode(m, body); !errors.Is(err, wire.ErrFrame) {
			return codec.As(version), err
		}
	}
	return codec, codec.Decode(m, body)
}

// Show returns a frame body as a JSON object: the notes, then the kind, request id and fields under the names that
// wire.Codec.Layouts gives them. Bytes are hexadecimal. For a malformed frame, Show adds the decoding error, and
// includes the elements and the checksum only if the body is valid msgpack.
func Show(codec wire.Codec, body []byte, notes ...Note) []byte {
	var text bytes.Buffer // writes to it never fail, so write errors are ignored in this file
	out := jsontext.NewEncoder(&text, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))

	_ = out.WriteToken(jsontext.BeginObject)
	for _, note := range notes {
		_ = out.WriteToken(jsontext.String(note.Key))
		_ = out.WriteToken(jsontext.String(note.Value))
	}

	codec, decodeErr := Decode(codec, &wire.Message{}, body)
	if wire.Check(body) == nil {
		showElements(out, bodyShape(codec.Layouts(), body), body, decodeErr == nil)
	}
	if decodeErr != nil {
		_ = out.WriteToken(jsontext.String(KeyMalformed))
		_ = out.WriteToken(jsontext.String(decodeErr.Error()))
	}

	_ = out.WriteToken(jsontext.EndObject)
	return bytes.TrimSuffix(ndjson.Escape(text.Bytes()), []byte("\n"))
}

// bodyShape returns the names and types of all elements of a frame body. For an unknown kind, it returns only those of
// the kind and the request id.
func bodyShape(table []wire.Layout, body []byte) wire.Shape {
	dec := msgpack.NewDecoder(bytes.NewReader(body))
	_, _ = dec.DecodeArrayLen()
	kind, err := dec.DecodeUint64()
	if err != nil || kind >= uint64(len(table)) {
		return wire.Shape{Type: wire.Tuple, Elements: header}
	}

	elements := slices.Concat(header, table[kind].Fields)
	for _, row := range table {
		elements[0].Words = append(elements[0].Words, row.Name)
	}
	if table[kind].Checksum {
		elements = append(elements, wire.Shape{Name: KeyCRC, Type: wire.Unsigned})
	}
	return wire.Shape{Type: wire.Tuple, Elements: elements}
}

// cursor is a position within a msgpack array, or within one group of fields of a repeated array. Such groups are
// stored back to back, without array headers of their own.
type cursor struct {
	shape       wire.Shape
	index, left int // the index of the next element, and the number of elements that remain
}

// showElements writes a body's elements as members of the open JSON object. A wire.Tuple becomes a JSON object, as does
// each group of fields in a wire.Repeated array. Other arrays stay arrays. The body must have passed wire.Check, so
// that decoding it cannot fail.
func showElements(out *jsontext.Encoder, shape wire.Shape, body []byte, omitChecksum bool) {
	dec := msgpack.NewDecoder(bytes.NewReader(body))
	n, _ := dec.DecodeArrayLen()
	if omitChecksum && shape.Elements[len(shape.Elements)-1].Name == KeyCRC {
		n--
	}

	stack := []cursor{{shape: shape, left: n}}
	for {
		top := &stack[len(stack)-1]

		// Close the JSON object or array whose elements have all been written. The caller closes the outermost object.
		if top.left == 0 {
			switch {
			case len(stack) == 1:
				return
			case top.shape.Type == wire.Tuple:
				_ = out.WriteToken(jsontext.EndObject)
			default:
				_ = out.WriteToken(jsontext.EndArray)
			}
			stack = stack[:len(stack)-1]
			continue
		}

		// Start the JSON object for the next group of fields of a repeated array.
		if size := len(top.shape.Elements); top.shape.Type == wire.Repeated && size > 1 {
			group := cursor{shape: wire.Shape{Type: wire.Tuple, Elements: top.shape.Elements}, left: min(size, top.left)}
			top.left -= group.left
			_ = out.WriteToken(jsontext.BeginObject)
			stack = append(stack, group)
			continue
		}

		element := nextShape(top)
		if top.shape.Type == wire.Tuple {
			_ = out.WriteToken(jsontext.String(element.Name))
		}
		top.index++
		top.left--

		format, _ := dec.PeekCode()
		isArray := format&0xf0 == 0x90 || format == 0xdc || format == 0xdd
		if !isArray {
			value, _ := dec.DecodeInterface()
			_ = out.WriteToken(scalarToken(element, value))
			continue
		}

		if element.Type == wire.Tuple {
			_ = out.WriteToken(jsontext.BeginObject)
		} else {
			element.Type = wire.Repeated // this also covers a malformed frame with an array in place of a scalar
			_ = out.WriteToken(jsontext.BeginArray)
		}
		n, _ := dec.DecodeArrayLen()
		stack = append(stack, cursor{shape: element, left: n})
	}
}

// nextShape returns the shape of the next element. An element beyond those that the shape lists is named after its
// index.
func nextShape(c *cursor) wire.Shape {
	elements := c.shape.Elements
	switch {
	case c.shape.Type == wire.Repeated && len(elements) > 0:
		return elements[0]
	case c.index < len(elements):
		return elements[c.index]
	}
	return wire.Shape{Name: fmt.Sprintf("element%d", c.index)}
}

// scalarToken converts a decoded scalar to JSON. An enumeration value becomes its name.
func scalarToken(shape wire.Shape, value any) jsontext.Token {
	switch v := value.(type) {
	case nil:
		return jsontext.Null
	case bool:
		return jsontext.Bool(v)
	case string:
		return jsontext.String(v)
	case []byte:
		return jsontext.String(hex.EncodeToString(v))
	}

	// Any other value is a float or an integer of any size.
	var n uint64
	switch v := reflect.ValueOf(value); {
	case v.CanFloat():
		return jsontext.Float(v.Float())
	case v.CanInt() && v.Int() < 0:
		return jsontext.Int(v.Int())
	case v.CanInt():
		n = uint64(v.Int())
	default:
		n = v.Uint()
	}

	if n < uint64(len(shape.Words)) && shape.Words[n] != "" {
		return jsontext.String(shape.Words[n])
	}
	return jsontext.Uint(n)
}
