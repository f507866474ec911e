package wire

import "tandem/shard"

// Cursor says where to begin reading one shard's committed writes.
type Cursor struct {
	Shard  uint64
	Origin shard.Origin
	After  shard.Position
}

// Run is the response to one Cursor: Count consecutive writes of a shard that follow the position From. The writes
// themselves are in the frame's Entries, after those of the earlier runs. Horizon is the end of the shard's committed
// log.
type Run struct {
	Shard         uint64
	State         shard.ChangesState
	From, Horizon shard.Position
	Count         uint64
}
