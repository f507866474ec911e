package wire

import (
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

// Values of Cursor.Origin.
const (
	FromPosition = iota // after the position Cursor.After
	FromNow             // at the end of the committed log
	FromOldest          // at the oldest write that the node still has
)

// Values of Run.State.
const (
	RunFound       = iota // the run's entries, if any, follow Run.From directly
	RunUnavailable        // the node cannot serve the shard now
	RunExpired            // the node no longer has the write that follows the cursor
	RunDiverged           // the cursor is not in the shard's log
)

// Cursor says where to begin reading one shard's committed writes.
type Cursor struct {
	Shard  uint64
	Origin uint8
	After  LogPosition
}

// Run is the response to one Cursor: Count consecutive writes of a shard that follow the position From. The writes
// themselves are in the frame's Entries, after those of the earlier runs. Horizon is the end of the shard's committed
// log.
type Run struct {
	Shard         uint64
	State         uint8
	From, Horizon LogPosition
	Count         uint64
}

var (
	cursorElements = []Shape{
		{Name: "shard", Type: Unsigned},
		{Name: "origin", Type: Unsigned, Words: []string{"position", "now", "oldest"}},
		{Name: "epoch", Type: Unsigned},
		{Name: "lsn", Type: Unsigned},
	}
	runElements = append([]Shape{
		{Name: "shard", Type: Unsigned},
		{Name: "state", Type: Unsigned, Words: []string{"found", "unavailable", "expired", "diverged"}},
	}, uintElements("epoch", "lsn", "horizonepoch", "horizon", "count")...)

	cursors = newField(repeated("cursors", cursorElements), encodeCursors, decodeCursors)
	runs    = newField(repeated("runs", runElements), encodeRuns, decodeRuns)
)

func encodeCursors(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(4 * len(m.Cursors))
	for _, c := range m.Cursors {
		err = errors.Join(err, e.EncodeUint(c.Shard), e.EncodeUint(uint64(c.Origin)), e.EncodeUint(c.After.Epoch),
			e.EncodeUint(c.After.LSN))
	}
	return err
}

func decodeCursors(d *decoder, m *Message) error {
	n, err := readGroupCount(d, maxViews, "shard, origin, epoch and lsn")
	if err != nil {
		return err
	}

	for range n {
		var c Cursor
		var origin uint64
		var errs [4]error
		c.Shard, errs[0] = readUint(d, math.MaxUint64)
		origin, errs[1] = readUint(d, FromOldest)
		c.After.Epoch, errs[2] = readUint(d, math.MaxUint64)
		c.After.LSN, errs[3] = readUint(d, math.MaxUint64)
		if err := firstError(errs[:], cursorElements); err != nil {
			return err
		}

		c.Origin = uint8(origin)
		m.Cursors = append(m.Cursors, c)
	}
	return nil
}

func encodeRuns(e *msgpack.Encoder, m *Message) error {
	err := e.EncodeArrayLen(len(runElements) * len(m.Runs))
	for _, r := range m.Runs {
		err = errors.Join(err, e.EncodeUint(r.Shard), e.EncodeUint(uint64(r.State)), e.EncodeUint(r.From.Epoch),
			e.EncodeUint(r.From.LSN), e.EncodeUint(r.Horizon.Epoch), e.EncodeUint(r.Horizon.LSN), e.EncodeUint(r.Count))
	}
	return err
}

func decodeRuns(d *decoder, m *Message) error {
	n, err := readArrayLen(d, 0, len(runElements)*maxViews)
	if err != nil {
		return err
	}
	if n%len(runElements) != 0 {
		return fmt.Errorf("expected groups of %d elements, found %d elements", len(runElements), n)
	}

	for range n / len(runElements) {
		var r Run
		var state uint64
		var errs [7]error
		r.Shard, errs[0] = readUint(d, math.MaxUint64)
		state, errs[1] = readUint(d, RunDiverged)
		r.From.Epoch, errs[2] = readUint(d, math.MaxUint64)
		r.From.LSN, errs[3] = readUint(d, math.MaxUint64)
		r.Horizon.Epoch, errs[4] = readUint(d, math.MaxUint64)
		r.Horizon.LSN, errs[5] = readUint(d, math.MaxUint64)
		r.Count, errs[6] = readUint(d, maxEntries)
		if err := firstError(errs[:], runElements); err != nil {
			return err
		}

		r.State = uint8(state)
		m.Runs = append(m.Runs, r)
	}
	return nil
}
