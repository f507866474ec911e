package wire

import (
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"
)

var (
	nodePair = pair[Pair]{"first", "second",
		func(p Pair) (a, b uint64) { return p.First, p.Second },
		func(a, b uint64) Pair { return Pair{a, b} }}
	learnerPair = pair[Learner]{"shard", "node",
		func(l Learner) (a, b uint64) { return l.Shard, l.Node },
		func(a, b uint64) Learner { return Learner{a, b} }}
)

func encodeSlots(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(len(slotElements) * len(m.Slots))
	for _, s := range m.Slots {
		err = errors.Join(err, e.EncodeString(s.Name), e.EncodeString(s.Address), e.EncodeUint(uint64(s.Status)))
	}
	return err
}

func decodeSlots(d *decoder, m *Message) error {
	n, err := readArrayLen(d, 0, len(slotElements)*maxSlots)
	if err != nil {
		return err
	}
	if n%len(slotElements) != 0 {
		return fmt.Errorf("expected groups of name, address and status, found %d elements", n)
	}

	for range n / len(slotElements) {
		var s Slot
		var status uint64
		var errs [3]error
		s.Name, errs[0] = readString(d)
		s.Address, errs[1] = readString(d)
		status, errs[2] = readUint(d, uint64(len(statusNames)-1))
		if err := firstError(errs[:], slotElements); err != nil {
			return err
		}

		s.Status = uint8(status)
		m.Slots = append(m.Slots, s)
	}
	return nil
}
