package wire

import (
	"cmp"
	"errors"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/internal/capability"
)

// maxIndexed leaves room for more field indexes than a cluster can have.
const maxIndexed = 32

var (
	replacedElements = append(uintElements("entry"), Shape{Name: "values", Type: String})

	// replaced carries the Replaced of each entry that has one, as befores does.
	replaced = addedIn(capability.FieldIndexFrames,
		newField(repeated("replaced", replacedElements), encodeReplaced, decodeReplaced))

	indexRevision = addedIn(capability.FieldIndexFrames,
		uintField("indexrevision", func(m *Message) *uint64 { return &m.IndexRevision }))
	indexed = addedIn(capability.FieldIndexFrames,
		listField("indexed", []Shape{{Name: "name", Type: String}}, maxIndexed,
			writeName, readName, func(m *Message) *[]string { return &m.Indexed }))

	// searchIndex must come after the field selection, which it completes.
	searchIndex = addedIn(capability.FieldIndexFrames,
		newField(Shape{Name: "index", Type: String}, encodeIndex, decodeIndex))

	rank   = addedIn(capability.SharedSearches, bytesField("rank", func(m *Message) *[]byte { return &m.Rank }))
	wasted = addedIn(capability.SharedSearches, uintField("wasted", func(m *Message) *uint64 { return &m.Wasted }))
)

func encodeReplaced(e *msgpack.Encoder, m *Message) error {
	known := 0
	for i := range m.Entries {
		if m.Entries[i].Replaced != "" {
			known++
		}
	}

	err := e.EncodeArrayLen(len(replacedElements) * known)
	for i := range m.Entries {
		if values := m.Entries[i].Replaced; values != "" {
			err = errors.Join(err, e.EncodeUint(uint64(i)), e.EncodeString(values))
		}
	}
	return err
}

func decodeReplaced(d *decoder, m *Message) error {
	n, err := readItemCount(d, replacedElements, len(m.Entries))
	for i := 0; i < n && err == nil; i++ {
		var entry uint64
		var values string
		var errs [2]error
		entry, errs[0] = readUint(d, uint64(len(m.Entries)-1))
		values, errs[1] = readString(d)
		if err = firstError(errs[:], replacedElements); err == nil {
			m.Entries[entry].Replaced = values
		}
	}
	return err
}

func writeName(e *msgpack.Encoder, name *string) error { return e.EncodeString(*name) }

func readName(d *decoder, name *string) (err error) {
	*name, err = readString(d)
	return err
}

func encodeIndex(e *msgpack.Encoder, m *Message) error {
	return e.EncodeString(cmp.Or(m.Selection, &Selection{}).Index)
}

func decodeIndex(d *decoder, m *Message) (err error) {
	m.Selection.Index, err = readString(d)
	return err
}
