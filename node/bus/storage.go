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
	DB    store.DB
	Marks map[int]shard.Mark // of damage, by shard, as they were at the start
	// it was opened past files that cannot be read, and is to be opened anew when these are gone
	Lenient    bool
	Corruption chan CorruptionReport // has room for every shard, so that a replica never waits for the file of marks
	Disk       chan []store.Part
	Fetches    chan []Fetch          // users that are to be read from files
	RocksDB    chan RocksDBWork      // what the log has and the tables are to get
	Priority   chan int              // shards of which they are to get it next
	Written    chan []StoredPosition // one slot: up to where they have each shard
	Flushed    chan uint64           // one slot: up to which batch they have all in files
	// one slot: why they could not be written to, which ends the writing of this process
	RocksDBFailed  chan error
	Synced         chan store.SyncNote // one slot, the newest wins: the last batch that was synced
	ClosedSegments chan Segment        // the segments of the WAL that are no longer written to
	DiskHealth     chan DiskReport
	Probes         chan chan<- struct{}  // whom to tell when an empty batch is synced; a slot for each neighbour
	PeerFaster     chan struct{}         // one slot: a neighbour's disk is faster than this one
	DiskStats      chan chan<- DiskStats // asks how the disk's writes went
	IndexUpdates   chan IndexUpdate
	IndexLookups   chan IndexLookup
	Purges         Purges
	WALHolds       chan WALHold // what repairs need of the WAL
}

const (
	DiskRetryInterval = 250 * time.Millisecond // between two looks at a disk that refuses writes
	RocksDBQueueSize  = 16                     // batches that wait while others are written
)

// Fetch is a request whose user must be read from a file, with the store as the loop of its replica has it.
type Fetch struct {
	Event    *replica.Event
	DB       store.DB
	Deadline int64 // ns on the node's clock: when its reading must have begun
}

// RocksDBWork is a WAL batch to apply to RocksDB, or a request to flush its memtables.
type RocksDBWork struct {
	DB       store.DB     // as it is from now on
	Parts    []store.Part // of a batch that they may get later
	Batch    []byte       // that they get at once, behind all that waits
	Sequence uint64       // of the batch
	Done     chan<- error // told when they have what they get at once; nil if nobody waits
	Flush    bool
}

// AwaitRocksDB applies a batch after all queued ones, or announces a recreated column family, and waits for the result.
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
	default: // it is due after maxBacklogDelay
	}
}

// CorruptionReport tells the loop of the marks that a copy of a shard is damaged, or that it is dropped with its files.
type CorruptionReport struct {
	Shard   int
	Mark    shard.Mark
	Dropped bool
	Done    chan<- int // told how many marks are left, when the file says so; nil if nobody waits
}

// Segment is a segment of the WAL that is no longer written to, and what the header of the next one says.
type Segment struct {
	Number   uint64
	Last     uint64 // sequence of its last batch
	Bytes    int64
	ClosedAt int64  // when the next one was begun, in ns on the node's clock
	Flushed  uint64 // the tables have all batches up to it
	Sealed   bool   // a purge closed it
	Retired  bool   // a purge removes it: its file is not reused, and it is not kept for an absent backup
}

// NotifySegmentClosed says that a segment of the log is no longer written to, if the log was in another one before.
func NotifySegmentClosed(storage *Storage, before, after store.LogState, now int64) {
	if before.Segment != after.Segment {
		storage.ClosedSegments <- Segment{Number: before.Segment, Last: before.Sequence, Bytes: before.Bytes,
			ClosedAt: now, Flushed: after.Flushed}
	}
}

// WALHold is the part of the WAL that the repairs of a node's replicas need.
type WALHold struct {
	Peer int
	Hold shard.LogHold
}

// IndexUpdate is how far some shards' logs had come when the WAL had reached a sequence.
type IndexUpdate struct {
	Sequence  uint64
	Positions []StoredPosition
}

// IndexLookup asks from which WAL sequence on the log of a shard must be read to find an LSN; 0 is its beginning.
type IndexLookup struct {
	Shard int
	LSN   uint64
	Reply chan<- uint64
}

// DiskLoop is a loop that requests wait for while it touches files. The loops for pruning, sync notes and marks are not
// among them: a request waits for those only by way of the WAL's loop.
type DiskLoop int

const (
	WALLoop     DiskLoop = iota // writes wait for it, in storage.Disk
	RocksDBLoop                 // scans wait for it, in storage.Priority
	NumDiskLoops
)

// DiskReport says that a loop begins a turn, that it waits for work (the zero Turn), or why the disk refuses writes.
type DiskReport struct {
	Loop        DiskLoop
	Turn        shard.DiskTurn
	Took        int64 // ns, of the write that the previous turn has done; 0 if it did none
	Entries     int   // writes of users in it
	Bytes       int64 // of the WAL
	FullChanged bool  // Full counts, and nothing else
	Full        string
}

// DiskStats are what is known of the disk's writes since the start.
type DiskStats struct {
	Seconds, Entries histogram.Histogram // of a synced write of the log, with the tables' memory
	Bytes            int64
	State            shard.DiskState
	Full             string
	Blocked          time.Duration // for how long requests have waited for the write in flight
}
