package wire

// Cursor says where to begin reading one shard's committed writes.
type Cursor struct {
	Shard  uint64
	Origin uint8
	After  LogPosition
}

// Values of Cursor.Origin.
const (
	FromPosition = iota // after the position Cursor.After
	FromNow             // at the end of the committed log
	FromOldest          // at the oldest write that the node still has
)

// Run is the response to one Cursor: Count consecutive writes of a shard that follow the position From. The writes
// themselves are in the frame's Entries, after those of the earlier runs. Horizon is the end of the shard's committed
// log.
type Run struct {
	Shard         uint64
	State         uint8
	From, Horizon LogPosition
	Count         uint64
}

// Values of Run.State.
const (
	RunFound       = iota // the run's entries, if any, follow Run.From directly
	RunUnavailable        // the node cannot serve the shard now
	RunExpired            // the node no longer has the write that follows the cursor
	RunDiverged           // the cursor is not in the shard's log
)
