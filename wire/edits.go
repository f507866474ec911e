package wire

import (
	"errors"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

var (
	editElements = []Shape{{Name: "op", Type: Unsigned, Words: shard.EditNames}, {Name: "path", Type: String},
		{Name: "value", Type: String}}
	digestElements = uintElements("entry", "edits")

	condition = listField("if", termElements, maxTerms, writeTerm, readTerm,
		func(m *Message) *[]shard.Term { return &m.If })
	edits = listField("edits", editElements, shard.MaxEdits, writeEdit, readEdit,
		func(m *Message) *[]shard.Edit { return &m.Edits })
	digests = newField(repeated("digests", digestElements), encodeDigests, decodeDigests)
)

func writeEdit(e *msgpack.Encoder, edit *shard.Edit) error {
	return errors.Join(e.EncodeUint(uint64(edit.Op)), e.EncodeString(edit.Path), e.EncodeString(edit.Value))
}

func readEdit(d *decoder, edit *shard.Edit) error {
	var op uint64
	var errs [3]error
	op, errs[0] = readUint(d, uint64(shard.Add))
	edit.Path, errs[1] = readString(d)
	edit.Value, errs[2] = readString(d)
	edit.Op = uint8(op)
	return firstError(errs[:], editElements)
}

func encodeDigests(e *msgpack.Encoder, m *Message) error {
	edited := 0
	for i := range m.Entries {
		if m.Entries[i].Edits != 0 {
			edited++
		}
	}

	err := e.EncodeArrayLen(len(digestElements) * edited)
	for i := range m.Entries {
		if digest := m.Entries[i].Edits; digest != 0 {
			err = errors.Join(err, e.EncodeUint(uint64(i)), e.EncodeUint(uint64(digest)))
		}
	}
	return err
}

func decodeDigests(d *decoder, m *Message) error {
	n, err := readItemCount(d, digestElements, len(m.Entries))
	for i := 0; i < n && err == nil; i++ {
		var entry, digest uint64
		var errs [2]error
		entry, errs[0] = readUint(d, uint64(len(m.Entries)-1))
		digest, errs[1] = readUint(d, math.MaxUint32)
		if err = firstError(errs[:], digestElements); err == nil {
			m.Entries[entry].Edits = uint32(digest)
		}
	}
	return err
}
