package wire

import (
	"cmp"

	"github.com/vmihailenco/msgpack/v5"
)

// query is an unused field of protocol 12's search frame. It is sent empty. A receiver checks its types, and drops its
// values.
var (
	attributeElements = []Shape{{Name: "key", Type: String}, {Name: "text", Type: String}}
	queryElements     = []Shape{
		{Name: "text", Type: String},
		{Name: "createdafter", Type: Signed},
		{Name: "createdbefore", Type: Signed},
		{Name: "updatedafter", Type: Signed},
		repeated("attributes", attributeElements),
	}

	query = newField(tuple("query", queryElements), encodeQuery, checkQuery)
)

const maxQueryAttributes = 8

func encodeQuery(e *msgpack.Encoder, _ *Message) error { return e.Encode([]any{"", 0, 0, 0, []any{}}) }

func checkQuery(d *decoder, _ *Message) error {
	if _, err := readArrayLen(d, len(queryElements), len(queryElements)); err != nil {
		return err
	}

	var n int
	var errs [5]error
	_, errs[0] = readString(d)
	_, errs[1] = readInt(d)
	_, errs[2] = readInt(d)
	_, errs[3] = readInt(d)
	n, errs[4] = readItemCount(d, attributeElements, maxQueryAttributes)
	for range n * len(attributeElements) {
		_, err := readString(d)
		errs[4] = cmp.Or(errs[4], err)
	}
	return firstError(errs[:], queryElements)
}
