package bus

import (
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

const (
	DiskRetryInterval = 250 * time.Millisecond // time between retries on a disk that rejects writes
	RocksDBQueueSize  = 16                     // max WAL batches queued for RocksDB
)

// Fetch is a client request whose user is not in memory and must be read from a file. DB is the store handle that the
// replica currently uses.
type Fetch struct {
	Event    *replica.Event
	DB       store.DB
	Deadline int64 // latest time at which the read may start, in ns on the node's clock
}

// RocksDBWork is a WAL batch to apply to RocksDB, or a request to flush its memtables.
type RocksDBWork struct {
	Parts    []store.Part // writes that the loop may queue and apply later
	Batch    []byte       // an encoded batch to apply without delay, after all queued writes
	Sequence uint64       // sequence number of the batch in the WAL
	Done     chan<- error // optional: receives the result once Batch and all queued writes are applied
	Flush    bool
	Pause    *RocksDBPause // if set, all other fields are unset
}

// RocksDBPause asks the RocksDB loop to apply one shard's queued writes, and then to pause. While paused, the loop
// queues new work but writes nothing.
type RocksDBPause struct {
	Shard  int
	Paused chan<- error    // receives the result of applying the shard's writes; needs a buffer of one
	Resume <-chan struct{} // closed to end the pause
}

// AwaitRocksDB sends work to the RocksDB loop and waits for the result. The loop first applies all queued writes.
func AwaitRocksDB(queue chan<- RocksDBWork, work RocksDBWork) error {
	done := make(chan error, 1)
	work.Done = done
	queue <- work

	return <-done
}

// PrioritizeShard asks for a shard's queued writes to be applied to RocksDB next.
func PrioritizeShard(priority chan<- int, s int) {
	Offer(priority, s) // if the queue is full, the RocksDB loop applies the writes after its usual delay
}

// Flush reports that RocksDB has flushed its memtables to files.
type Flush struct {
	Sequence    uint64 // number of the last WAL batch in the files
	StoredBytes int64  // size of all table files
}

// CorruptionReport reports that a replica is corrupt or, if Dropped is set, that it was deleted together with its
// files.
type CorruptionReport struct {
	Shard   int
	Mark    shard.Mark
	Dropped bool
	Done    chan<- MarksSaved // optional: receives the result once the file of corrupt replicas is saved
}

// MarksSaved is the result of a CorruptionReport.
type MarksSaved struct {
	WasMarked bool // the replica was marked corrupt before the report
	Left      int  // number of replicas that are marked corrupt now
}

// Segment describes a closed WAL segment (one file of the WAL). Some fields come from the next segment's header.
type Segment struct {
	Number   uint64
	Last     uint64 // sequence number of the segment's last batch
	Bytes    int64
	ClosedAt int64  // no batch was written to it after this time, in ns on the node's clock
	Flushed  uint64 // the next segment's record of the last batch that RocksDB had flushed
	Spare    int64  // the size that the segment after the next should have
	Sealed   bool   // a purge closed the segment
	Retired  bool   // a purge needs the segment deleted: it is neither reused nor kept for a backup that is down
}

// WALHold names the part of the WAL that must not be pruned, because the repair of a peer's replicas needs it.
type WALHold struct {
	Peer int
	Hold space.LogHold
}

// IndexUpdate tells the WAL index which log positions some shards had reached at the WAL batch numbered Sequence.
type IndexUpdate struct {
	Sequence  uint64
	Positions []StoredPosition
}

// IndexLookup asks where in the WAL to start reading in order to find a shard's write with the given LSN. The reply is
// a batch's sequence number, or 0 for the beginning of the WAL.
type IndexLookup struct {
	Shard int
	LSN   uint64
	Reply chan<- uint64
}

// StoredPosition reports how far a replica's log is stored, or that its data was dropped.
type StoredPosition struct {
	Shard           int
	LSN             uint64
	Wiped           bool
	InRocksDB       bool // the log up to LSN is in RocksDB too, not only in the WAL
	AlreadyReported bool // LSN was already reported as stored in the WAL; only InRocksDB is new
	Staged          bool // the write went to the shard's staged copy, and LSN is 0
	Unstaged        bool // the staged copy is deleted

	// Suffix is set instead of LSN if this node is the shard's witness, and has stored a change to its suffix.
	Suffix store.SuffixWrite
}
