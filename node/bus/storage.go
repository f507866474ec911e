package bus

import (
	"time"

	"tandem/node/histogram"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// Storage holds the store and the channels of the loops that write to it.
type Storage struct {
	DB      store.DB
	Marks   map[int]shard.Mark // corruption marks at start-up, by shard
	Lenient bool               // the store was opened despite unreadable files; reopen it once they are gone

	Corruption chan CorruptionReport // has room for every shard, so a replica never waits for the marks file
	Disk       chan []store.Part     // writes for the WAL
	Fetches    chan []Fetch          // users to read from files

	RocksDB       chan RocksDBWork      // WAL batches to apply to RocksDB
	Priority      chan int              // shards whose writes to apply first
	Written       chan []StoredPosition // one slot: each shard's last position written to RocksDB
	Flushed       chan uint64           // one slot: the last batch that RocksDB has flushed to files
	RocksDBFailed chan error            // one slot: a write error, after which this process writes no more

	Synced         chan store.SyncNote // one slot, newest wins: the last synced batch
	ClosedSegments chan Segment        // WAL segments that are complete

	DiskHealth chan DiskReport
	Probes     chan chan<- struct{}  // requests to sync an empty batch and then signal; one slot per neighbour
	PeerFaster chan struct{}         // one slot: a neighbour's disk is faster than this one
	DiskStats  chan chan<- DiskStats // queries the write statistics

	IndexUpdates chan IndexUpdate
	IndexLookups chan IndexLookup
	Purges       Purges
	WALHolds     chan WALHold // parts of the WAL that repairs need
}

const (
	DiskRetryInterval = 250 * time.Millisecond // between retries on a disk that rejects writes
	RocksDBQueueSize  = 16                     // batches queued for RocksDB
)

// Fetch is a request whose user must be read from a file. DB is the replica loop's current store.
type Fetch struct {
	Event    *replica.Event
	DB       store.DB
	Deadline int64 // the read must start by then, in ns on the node's clock
}

// RocksDBWork is a WAL batch to apply to RocksDB, or a request to flush its memtables.
type RocksDBWork struct {
	DB       store.DB     // the store handle for this and all later work
	Parts    []store.Part // writes that may be applied later
	Batch    []byte       // applied immediately, after all queued writes
	Sequence uint64       // WAL sequence of the batch
	Done     chan<- error // optional: receives the result of the immediate work
	Flush    bool
}

// AwaitRocksDB sends work to the RocksDB loop and waits for the result. The loop first applies all queued writes. The
// work is either a batch to apply, or a new store handle after a column family was recreated.
func AwaitRocksDB(storage *Storage, work RocksDBWork) error {
	done := make(chan error, 1)
	work.Done = done
	storage.RocksDB <- work

	return <-done
}

// PrioritizeShard asks for a shard's queued writes to be applied to RocksDB next.
func PrioritizeShard(storage *Storage, s int) {
	select {
	case storage.Priority <- s:
	default: // the RocksDB loop applies them after its usual delay
	}
}

// CorruptionReport reports that a replica is corrupt or, if Dropped is set, that it was deleted together with its
// files.
type CorruptionReport struct {
	Shard   int
	Mark    shard.Mark
	Dropped bool
	Done    chan<- int // optional: receives the number of remaining marks once the file is written
}

// Segment describes a closed WAL segment, partly from the next segment's header.
type Segment struct {
	Number   uint64
	Last     uint64 // sequence of its last batch
	Bytes    int64
	ClosedAt int64  // when the next segment was started, in ns on the node's clock
	Flushed  uint64 // RocksDB has flushed all batches up to this sequence
	Sealed   bool   // a purge closed it
	Retired  bool   // a purge removes it: its file is not reused, and it is not kept for an absent backup
}

// NotifySegmentClosed reports a closed segment if the WAL moved to a new one between before and after.
func NotifySegmentClosed(storage *Storage, before, after store.LogState, now int64) {
	if before.Segment != after.Segment {
		storage.ClosedSegments <- Segment{Number: before.Segment, Last: before.Sequence, Bytes: before.Bytes,
			ClosedAt: now, Flushed: after.Flushed}
	}
}

// WALHold names the part of the WAL that must not be pruned, because the repair of a peer's replicas needs it.
type WALHold struct {
	Peer int
	Hold shard.LogHold
}

// IndexUpdate records the log positions of some shards at a WAL sequence.
type IndexUpdate struct {
	Sequence  uint64
	Positions []StoredPosition
}

// IndexLookup asks for the WAL sequence from which to read to find a shard's LSN. A reply of 0 means the beginning.
type IndexLookup struct {
	Shard int
	LSN   uint64
	Reply chan<- uint64
}

// DiskLoop identifies a loop whose file I/O blocks requests. The loops for pruning, sync notes and marks are not
// included: they delay a request only through the WAL loop.
type DiskLoop int

const (
	WALLoop     DiskLoop = iota // writes wait for this loop, in Storage.Disk
	RocksDBLoop                 // scans wait for this loop, in Storage.Priority
	NumDiskLoops
)

// DiskReport is what a disk loop tells the disk health loop: that it starts a turn (one iteration of work), that it is
// idle (the zero Turn), or why the disk rejects writes.
type DiskReport struct {
	Loop        DiskLoop
	Turn        shard.DiskTurn
	Took        int64 // duration in ns of the previous turn's write, or 0 if it wrote nothing
	Entries     int   // number of user writes in the previous turn's write
	Bytes       int64 // size of that write in the WAL
	FullChanged bool  // if set, Full (why writes are rejected) is the only valid field
	Full        string
}

// DiskStats holds the statistics of disk writes since start-up.
type DiskStats struct {
	Seconds, Entries histogram.Histogram // per synced WAL write, including the memtable update
	Bytes            int64
	State            shard.DiskState
	Full             string
	Blocked          time.Duration // how long requests have waited for the write in flight
}
