package wire

import (
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

var (
	beforeElements = append(uintElements("entry", "emailhash"), Shape{Name: "group", Type: Signed})

	// befores carries the Before of each entry that has one. In a frame's layout it must come after the field entries,
	// because it refers to the entries by index. It is a separate field so that entries is encoded in the same way in
	// all protocol versions.
	befores = addedIn(Indexes, newField(repeated("befores", beforeElements), encodeBefores, decodeBefores))
)

func encodeBefores(e *msgpack.Encoder, m *Message) error {
	known := 0
	for i := range m.Entries {
		if m.Entries[i].Before.Known {
			known++
		}
	}

	err := e.EncodeArrayLen(len(beforeElements) * known)
	for i := range m.Entries {
		if b := &m.Entries[i].Before; b.Known {
			err = errors.Join(err, e.EncodeUint(uint64(i)), e.EncodeUint(uint64(b.EmailHash)), e.EncodeInt(b.Group))
		}
	}
	return err
}

func decodeBefores(d *decoder, m *Message) error {
	n, err := readArrayLen(d, 0, len(beforeElements)*len(m.Entries))
	if err != nil {
		return err
	}
	if n%len(beforeElements) != 0 {
		return fmt.Errorf("expected groups of entry, emailhash and group, found %d elements", n)
	}

	for range n / len(beforeElements) {
		var entry, hash uint64
		var group int64
		var errs [3]error
		entry, errs[0] = readUint(d, uint64(len(m.Entries)-1))
		hash, errs[1] = readUint(d, math.MaxUint32)
		group, errs[2] = readInt(d)
		if err := firstError(errs[:], beforeElements); err != nil {
			return err
		}
		m.Entries[entry].Before = Before{Known: true, EmailHash: uint32(hash), Group: group}
	}
	return nil
}
