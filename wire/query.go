package wire

import (
	"cmp"
	"errors"

	"github.com/vmihailenco/msgpack/v5"
)

// The elements of a Query are fixed since protocol version 5. Any further condition travels as a term of the Selection.
var (
	attributeElements = []Shape{{Name: "key", Type: String}, {Name: "text", Type: String}}
	queryElements     = []Shape{
		{Name: "text", Type: String},
		{Name: "createdafter", Type: Signed},
		{Name: "createdbefore", Type: Signed},
		{Name: "updatedafter", Type: Signed},
		repeated("attributes", attributeElements),
	}

	query = newField(tuple("query", queryElements), encodeQuery, decodeQuery)
)

func encodeQuery(e *msgpack.Encoder, m *Message) error {
	q := cmp.Or(m.Query, &Query{})
	err := errors.Join(e.EncodeArrayLen(len(queryElements)), e.EncodeString(q.Text), e.EncodeInt(q.CreatedAfter),
		e.EncodeInt(q.CreatedBefore), e.EncodeInt(q.UpdatedAfter), e.EncodeArrayLen(2*len(q.Attributes)))
	for _, a := range q.Attributes {
		err = errors.Join(err, e.EncodeString(a.Key), e.EncodeString(a.Text))
	}
	return err
}

func decodeQuery(d *decoder, m *Message) error {
	if _, err := readArrayLen(d, len(queryElements), len(queryElements)); err != nil {
		return err
	}

	q := &Query{}
	m.Query = q

	var n int
	var errs [5]error
	q.Text, errs[0] = readString(d)
	q.CreatedAfter, errs[1] = readInt(d)
	q.CreatedBefore, errs[2] = readInt(d)
	q.UpdatedAfter, errs[3] = readInt(d)
	n, errs[4] = readItemCount(d, attributeElements, maxConditions)
	for ; n > 0 && errs[4] == nil; n-- {
		key, keyErr := readString(d)
		text, textErr := readString(d)
		q.Attributes = append(q.Attributes, struct{ Key, Text string }{Key: key, Text: text})
		errs[4] = cmp.Or(keyErr, textErr)
	}
	return firstError(errs[:], queryElements)
}
