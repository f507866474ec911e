package bus

import (
	"sync/atomic"
	"time"

	"tandem/internal/delays"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/shard/replica"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

// Storage holds the store and the channels of the loops that write to it.
type Storage struct {
	// To the loop that paces bulk work, with one slot each: a request has waited, or a flush of all shards begins.
	Waited, Flushing chan struct{}

	DB store.DB
	// Marks has the corruption marks by shard. They record the replicas that were known to be corrupt at start-up.
	Marks map[int]shard.Mark
	// Lenient means that the store was opened although some of its files are unreadable. It must be reopened normally
	// once those files are gone.
	Lenient bool

	// Corruption carries reports to the loop that records corrupt replicas in a file. It has room for a report from
	// every shard, so a replica never waits for that file.
	Corruption chan CorruptionReport
	Disk       chan []store.Part // writes for the WAL; a part is one shard's share of a WAL batch
	Fetches    chan []Fetch      // users to read from files

	Measure  chan int                                    // shards whose corrupt copy status.RunMeasuring should read
	Measured *atomic.Pointer[map[uint32]shard.KnownCopy] // its results, by column family id

	MeasureStore   chan string                               // set-aside stores that status.RunStoreMeasuring should read
	MeasuredStores *atomic.Pointer[map[string]textapi.Store] // its results, by path

	RocksDB       chan RocksDBWork      // WAL batches to apply to RocksDB
	Priority      chan int              // shards whose queued writes RocksDB should apply first
	Written       chan []StoredPosition // one slot: each shard's last position written to RocksDB
	Flushed       chan Flush            // one slot: RocksDB has finished a flush
	RocksDBFailed chan error            // one slot: a RocksDB write error; the process then stops writing

	Synced         chan wal.SyncNote // one slot, newest wins: identifies the last synced WAL batch
	Wrote          chan struct{}     // one slot: tells the view service that a shard's writes were synced
	ClosedSegments chan Segment      // WAL segments that are complete

	DiskHealth chan DiskReport
	// Probes asks the WAL loop to test the disk's speed by syncing an empty batch, and then to signal on the channel
	// that was sent. It has room for a request from every lease session.
	Probes     chan chan<- struct{}
	PeerFaster chan struct{}         // one slot: signals that a neighbour's disk is faster than this node's
	DiskStats  chan chan<- DiskStats // queries the write statistics

	SnapshotStarts chan SnapshotStart
	MayStage       chan struct{} // closed once the store's format allows staged copies
	MayOverlap     chan struct{} // closed once the store's format allows several WAL writes in flight
	MayBeSparse    chan struct{} // closed once the store's format allows sparse and nested indexes

	IndexUpdates chan IndexUpdate
	IndexLookups chan IndexLookup
	Sweeps       chan SweepRequest
	Purges       Purges
	WALHolds     chan WALHold // tells the pruning loop which WAL segments running repairs still need
	// FlushWanted has one slot. It tells the WAL loop that the disk is short of room, and that a flush would allow more
	// segments to be pruned.
	FlushWanted chan struct{}
	// OptionalWAL has the bytes of WAL that the pruning loop would give up if the disk ran short of room.
	OptionalWAL *atomic.Pointer[uint64]
	// SurplusWAL has the bytes of the spare and of the overdue segments, which a new segment can free after a flush.
	SurplusWAL *atomic.Pointer[int64]
	// Aside lists the copies that are set aside, which the pruning loop gives up even sooner, unless they have
	// lost writes.
	Aside *atomic.Pointer[[]store.AsideCopy]
	// FormerStores has the paths of the whole stores that are set aside, which only an operator deletes.
	FormerStores *atomic.Pointer[[]string]
	Reclaimable  Reclaimable
}

func newStorage(shards int) Storage {
	s := Storage{
		Waited:         make(chan struct{}, 1),
		Flushing:       make(chan struct{}, 1),
		Corruption:     make(chan CorruptionReport, shards+1),
		Disk:           make(chan []store.Part, 2*replica.MaxPending*shards),
		Fetches:        make(chan []Fetch, 64),
		Measure:        make(chan int, shards),
		Measured:       published(&map[uint32]shard.KnownCopy{}),
		MeasureStore:   make(chan string, 16),
		MeasuredStores: published(&map[string]textapi.Store{}),
		RocksDB:        make(chan RocksDBWork, RocksDBQueueSize),
		Priority:       make(chan int, 1<<10),
		Written:        make(chan []StoredPosition, 1),
		Flushed:        make(chan Flush, 1),
		RocksDBFailed:  make(chan error, 1),
		Synced:         make(chan wal.SyncNote, 1),
		Wrote:          make(chan struct{}, 1),
		ClosedSegments: make(chan Segment, 1<<10),
		DiskHealth:     make(chan DiskReport, 64),
		Probes:         make(chan chan<- struct{}, shard.MaxNodes),
		PeerFaster:     make(chan struct{}, 1),
		DiskStats:      make(chan chan<- DiskStats),
		SnapshotStarts: make(chan SnapshotStart),
		MayStage:       make(chan struct{}),
		MayOverlap:     make(chan struct{}),
		MayBeSparse:    make(chan struct{}),
		IndexUpdates:   make(chan IndexUpdate, 1<<10),
		IndexLookups:   make(chan IndexLookup),
		Sweeps:         make(chan SweepRequest),
		Purges:         NewPurges(),
		WALHolds:       make(chan WALHold, shard.MaxNodes),
		FlushWanted:    make(chan struct{}, 1),
		OptionalWAL:    published(new(uint64)),
		SurplusWAL:     published(new(int64)),
		Aside:          published(new([]store.AsideCopy)),
		FormerStores:   published(new([]string)),
	}
	s.Reclaimable = Reclaimable{aside: ReadOnly(s.Aside), optionalWAL: ReadOnly(s.OptionalWAL)}

	return s
}

// Reclaimable tells Room what the pruning loop would give up: Storage.Aside and Storage.OptionalWAL.
type Reclaimable struct {
	aside       Latest[[]store.AsideCopy]
	optionalWAL Latest[uint64]
}

// Room returns how many more bytes a witness's suffixes or a staged snapshot may take; see space.Room. Whatever is
// reclaimable counts as free, because it yields to them. Room asks the file system, so it may block.
func Room(db store.DB, reclaimable Reclaimable) int64 {
	free, total := store.DiskSpace(db)
	return RoomOf(reclaimable, free, total)
}

// RoomOf is like Room, given the free and the total bytes of the disk.
func RoomOf(reclaimable Reclaimable, free, total uint64) int64 {
	for _, c := range *reclaimable.aside.Load() {
		if !c.LostWrites {
			free += uint64(c.Bytes)
		}
	}

	return space.Room(free+*reclaimable.optionalWAL.Load(), total)
}

// Flush reports that RocksDB has flushed its memtables to files.
type Flush struct {
	Sequence    uint64 // number of the last WAL batch in the files
	StoredBytes int64  // size of all table files
}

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

// DiskLoop identifies a loop whose file I/O can block requests. The smaller loops of package disk, such as the one that
// prunes the WAL, are not included: they can delay a request only by delaying the WAL loop.
type DiskLoop int

const (
	WALLoop     DiskLoop = iota // appends to the WAL; pending writes wait for it in Storage.Disk
	RocksDBLoop                 // updates RocksDB; scan requests wait for it in Storage.Priority
	NumDiskLoops
)

// DiskReport is a message from a disk loop to the disk health loop. It reports one of three things: the loop is
// starting a turn (one iteration of work), the loop is idle (Turn is zero), or the disk has begun or ceased to reject
// writes. While WAL writes are in flight, Turn is the turn that started the oldest.
type DiskReport struct {
	Loop        DiskLoop
	Turn        diskhealth.Turn
	Took        int64 // duration in ns of the previous turn's write, or 0 if it wrote nothing
	Entries     int   // number of user writes in the previous turn's write
	Bytes       int64 // size in the WAL of the previous turn's write
	FullChanged bool  // if set, only Full is valid: why the disk rejects writes, or "" if it accepts them again
	Full        string
}

// DiskStats holds the statistics of disk writes since start-up.
type DiskStats struct {
	// Seconds has the duration of each synced WAL write, including the hand-off to the RocksDB loop. Entries has the
	// number of user writes in each.
	Seconds, Entries Histogram
	SlowSyncs        delays.Log
	Bytes            int64
	State            diskhealth.State
	Full             string
	Blocked          time.Duration // how long requests have waited for the write in flight
}

// SweepRequest asks for the stale reservations of a shard to be deleted now. Done needs a buffer of one.
type SweepRequest struct {
	Shard int
	Done  chan<- error
}

// Purges holds the channels of the loops that take part in a purge, which erases deleted users from the node's files.
// Each reply channel that is sent on them must have a buffer of one.
type Purges struct {
	Requests chan PurgeRequest
	Status   *atomic.Pointer[textapi.PurgeStatus] // published by the purge loop, so STATUS never waits for the disk
	// Retire tells the pruning loop not to reuse the file of any existing WAL segment; see SealWAL.
	Retire chan chan<- error
	Seal   chan chan<- uint64 // tells the WAL loop to close its current segment; see SealWAL
}

// NewPurges creates the channels for purges.
func NewPurges() Purges {
	return Purges{
		Requests: make(chan PurgeRequest),
		Status:   published(&textapi.PurgeStatus{}),
		Retire:   make(chan chan<- error),
		Seal:     make(chan chan<- uint64),
	}
}

// PurgeRequest asks for a purge. Requests with the same ID share one purge, which starts after the first of them
// arrives. Reply must have a buffer of one.
type PurgeRequest struct {
	ID    string
	Reply chan<- PurgeReport
}

// PurgeReport is the response to PURGE.
type PurgeReport struct {
	State      string   `json:"state"`
	Detail     string   `json:"detail,omitempty"`     // the current step, or why it failed
	NotCovered []string `json:"notCovered,omitempty"` // data that purges skip, and that may contain deleted users
}

// QueryPurgeStatus returns the current purge status.
func QueryPurgeStatus(storage *Storage) textapi.PurgeStatus {
	return *storage.Purges.Status.Load()
}

// SealWAL closes the current WAL segment, waits until RocksDB has flushed all of it, and returns the segment's number.
// That segment and all earlier ones will then be deleted: their files are not reused, and they are not kept to catch up
// a backup that is down. An error means that the spare segment (an old file kept for reuse) could not be removed.
func SealWAL(retire chan<- chan<- error, seal chan<- chan<- uint64) (uint64, error) {
	err := Query(retire)

	return Query(seal), err
}
