package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/shard"
)

// listField returns a field for a list of at most maxLen items. The list is one flat array, in which each item takes
// the given elements. write and read handle one item.
func listField[T any](name string, elements []Shape, maxLen int, write func(*msgpack.Encoder, *T) error,
	read func(*decoder, *T) error, ptr func(*Message) *[]T) field {
	return newField(repeated(name, elements),
		func(e *msgpack.Encoder, m *Message) error {
			list := *ptr(m)
			err := e.EncodeArrayLen(len(elements) * len(list))
			for i := 0; i < len(list) && err == nil; i++ {
				err = write(e, &list[i])
			}
			return err
		},
		func(d *decoder, m *Message) error {
			list := ptr(m)
			n, err := readItemCount(d, elements, maxLen)
			for i := 0; i < n && err == nil; i++ {
				// Decode in place: an item in a local variable would escape to the heap.
				var zero T
				*list = append(*list, zero)
				err = read(d, &(*list)[len(*list)-1])
			}
			return err
		})
}

// readItemCount reads the length of a list's array, and returns the number of items.
func readItemCount(d *decoder, elements []Shape, maxItems int) (int, error) {
	n, err := readArrayLen(d, 0, len(elements)*maxItems)
	if n%len(elements) == 0 {
		return n / len(elements), err
	}

	// Name what an item consists of, as in "expected pairs of epoch and lsn".
	items := "groups"
	if len(elements) == 2 {
		items = "pairs"
	}
	var names []string
	for _, element := range elements {
		names = append(names, element.Name)
	}

	last := len(names) - 1
	return 0, fmt.Errorf("expected %s of %s and %s, found %d elements",
		items, strings.Join(names[:last], ", "), names[last], n)
}

// uintListField returns a field for a list of at most maxLen unsigned integers.
func uintListField(name string, maxLen int, ptr func(*Message) *[]uint64) field {
	return listField(name, uintElements("number"), maxLen,
		func(e *msgpack.Encoder, n *uint64) error { return e.EncodeUint(*n) },
		func(d *decoder, n *uint64) (err error) {
			*n, err = readUint(d, math.MaxUint64)
			return err
		}, ptr)
}

// pair describes a T that consists of two named unsigned integers.
type pair[T any] struct {
	first, second string
	numbers       func(*T) (first, second *uint64)
}

var (
	positionPair = pair[shard.Position]{"epoch", "lsn", func(p *shard.Position) (_, _ *uint64) { return &p.Epoch, &p.LSN }}
	claimPair    = pair[Claim]{"shard", "epoch", func(c *Claim) (_, _ *uint64) { return &c.Shard, &c.Epoch }}
	countPair    = pair[ShardCount]{"shard", "users", func(c *ShardCount) (_, _ *uint64) { return &c.Shard, &c.Users }}
	nodePair     = pair[Pair]{"first", "second", func(p *Pair) (_, _ *uint64) { return &p.First, &p.Second }}
	learnerPair  = pair[Learner]{"shard", "node", func(l *Learner) (_, _ *uint64) { return &l.Shard, &l.Node }}
)

// pairListField returns a field for a list of at most maxLen pairs.
func pairListField[T any](name string, maxLen int, p pair[T], ptr func(*Message) *[]T) field {
	return listField(name, uintElements(p.first, p.second), maxLen,
		func(e *msgpack.Encoder, item *T) error {
			first, second := p.numbers(item)
			return errors.Join(e.EncodeUint(*first), e.EncodeUint(*second))
		},
		func(d *decoder, item *T) error {
			first, second := p.numbers(item)
			var errs [2]error
			*first, errs[0] = readUint(d, math.MaxUint64)
			*second, errs[1] = readUint(d, math.MaxUint64)
			return cmp.Or(errs[:]...)
		}, ptr)
}

// Each read function below reads all elements of an item, and leaves it to firstError to report the one that failed.

func writeView(e *msgpack.Encoder, v *View) error {
	return errors.Join(e.EncodeUint(v.Epoch), e.EncodeUint(v.Leader), e.EncodeUint(v.Backup), e.EncodeBool(v.InSync))
}

func readView(d *decoder, v *View) error {
	var errs [4]error
	v.Epoch, errs[0] = readUint(d, math.MaxUint64)
	v.Leader, errs[1] = readUint(d, math.MaxUint64)
	v.Backup, errs[2] = readUint(d, math.MaxUint64)
	v.InSync, errs[3] = readBool(d)
	return firstError(errs[:], viewElements)
}

func writeLastEntry(e *msgpack.Encoder, l *LastEntry) error {
	return errors.Join(e.EncodeUint(l.Shard), e.EncodeUint(l.Epoch), e.EncodeUint(l.LastEpoch), e.EncodeUint(l.LSN))
}

func readLastEntry(d *decoder, l *LastEntry) error {
	var errs [4]error
	l.Shard, errs[0] = readUint(d, math.MaxUint64)
	l.Epoch, errs[1] = readUint(d, math.MaxUint64)
	l.LastEpoch, errs[2] = readUint(d, math.MaxUint64)
	l.LSN, errs[3] = readUint(d, math.MaxUint64)
	return firstError(errs[:], lastEntryElements)
}

func writeSlot(e *msgpack.Encoder, s *shard.Slot) error {
	return errors.Join(e.EncodeString(s.Name), e.EncodeString(s.Address), e.EncodeUint(uint64(s.Status)))
}

func readSlot(d *decoder, s *shard.Slot) error {
	var status uint64
	var errs [3]error
	s.Name, errs[0] = readString(d)
	s.Address, errs[1] = readString(d)
	status, errs[2] = readUint(d, uint64(len(statusNames)-1))
	s.Status = shard.SlotStatus(status)
	return firstError(errs[:], slotElements)
}

func writeCursor(e *msgpack.Encoder, c *Cursor) error {
	return errors.Join(e.EncodeUint(c.Shard), e.EncodeUint(uint64(c.Origin)), e.EncodeUint(c.After.Epoch),
		e.EncodeUint(c.After.LSN))
}

func readCursor(d *decoder, c *Cursor) error {
	var origin uint64
	var errs [4]error
	c.Shard, errs[0] = readUint(d, math.MaxUint64)
	origin, errs[1] = readUint(d, uint64(shard.FromOldest))
	c.After.Epoch, errs[2] = readUint(d, math.MaxUint64)
	c.After.LSN, errs[3] = readUint(d, math.MaxUint64)
	c.Origin = shard.Origin(origin)
	return firstError(errs[:], cursorElements)
}

func writeRun(e *msgpack.Encoder, r *Run) error {
	return errors.Join(e.EncodeUint(r.Shard), e.EncodeUint(uint64(r.State)), e.EncodeUint(r.From.Epoch),
		e.EncodeUint(r.From.LSN), e.EncodeUint(r.Horizon.Epoch), e.EncodeUint(r.Horizon.LSN), e.EncodeUint(r.Count))
}

func readRun(d *decoder, r *Run) error {
	var state uint64
	var errs [7]error
	r.Shard, errs[0] = readUint(d, math.MaxUint64)
	state, errs[1] = readUint(d, uint64(shard.ChangesDiverged))
	r.From.Epoch, errs[2] = readUint(d, math.MaxUint64)
	r.From.LSN, errs[3] = readUint(d, math.MaxUint64)
	r.Horizon.Epoch, errs[4] = readUint(d, math.MaxUint64)
	r.Horizon.LSN, errs[5] = readUint(d, math.MaxUint64)
	r.Count, errs[6] = readUint(d, maxEntries)
	r.State = shard.ChangesState(state)
	return firstError(errs[:], runElements)
}
