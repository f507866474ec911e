package wire

import "github.com/vmihailenco/msgpack/v5"

// query is the field in which the last release repeats some terms of a search's selection. It is sent empty, and never
// read.
var query = newField(
	tuple("query", []Shape{
		{Name: "text", Type: String},
		{Name: "createdafter", Type: Signed},
		{Name: "createdbefore", Type: Signed},
		{Name: "updatedafter", Type: Signed},
		repeated("attributes", []Shape{{Name: "key", Type: String}, {Name: "text", Type: String}}),
	}),
	func(e *msgpack.Encoder, _ *Message) error { return e.Encode([]any{"", 0, 0, 0, []any{}}) },
	func(d *decoder, _ *Message) error { return d.Skip() })
