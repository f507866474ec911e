package bus

import (
	"slices"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// Replicas holds the channels of all replica loops.
type Replicas struct {
	Loops   []*ReplicaLoop
	ByShard []*ReplicaLoop // the loop that owns each shard's replica, whether or not that has a role
}

const (
	eventQueue    = 1 << 10 // batches of events queued for a replica loop
	requestQueue  = 8       // batches of client requests queued for a replica loop
	scanQueue     = 64      // scan requests queued for a replica loop
	MaxEventBatch = 256     // max events that a replica loop handles before it sends their effects
)

// ReplicaLoop holds the channels of one replica loop.
type ReplicaLoop struct {
	// Leases carries views and leases from the lease sessions. The loop gives it priority over In and Requests.
	Leases chan []*replica.Event
	// In carries events from peers and local loops. It is always drained eventually, because the replica loop blocks
	// only on the disk.
	In chan []*replica.Event
	// Requests carries client requests. Its buffer is small, so that clients take turns when the loop is overloaded.
	Requests   chan []*replica.Event
	Stored     chan []StoredPosition // one slot: the latest stored LSN of each replica
	DiskError  chan string           // one slot: why the disk rejects writes, or "" once it recovers
	Inspect    chan chan<- []ReplicaInfo
	Scans      chan ScanRequest
	IndexTasks chan IndexTask
}

// NewReplicaLoop creates the channels of a replica loop.
func NewReplicaLoop() *ReplicaLoop {
	return &ReplicaLoop{
		Leases:     make(chan []*replica.Event, eventQueue),
		In:         make(chan []*replica.Event, eventQueue),
		Requests:   make(chan []*replica.Event, requestQueue),
		Stored:     make(chan []StoredPosition, 1),
		DiskError:  make(chan string, 1),
		Inspect:    make(chan chan<- []ReplicaInfo),
		Scans:      make(chan ScanRequest, scanQueue),
		IndexTasks: make(chan IndexTask),
	}
}

// SendEvents sends each event to the loop that owns its shard, and returns the slice emptied for reuse.
func SendEvents(replicas *Replicas, events []*replica.Event) []*replica.Event {
	for _, loop := range replicas.Loops {
		if batch := EventsFor(replicas, loop, events); len(batch) > 0 {
			loop.In <- batch
		}
	}

	clear(events)
	return events[:0]
}

// SendRequests sends each client request to the loop that owns its shard, and returns the slice emptied for reuse. It
// blocks while a loop is overloaded.
func SendRequests(replicas *Replicas, requests []*replica.Event) []*replica.Event {
	for _, loop := range replicas.Loops {
		if batch := EventsFor(replicas, loop, requests); len(batch) > 0 {
			loop.Requests <- batch
		}
	}

	clear(requests)
	return requests[:0]
}

// EventsFor returns the events for the shards that the given loop owns.
func EventsFor(replicas *Replicas, loop *ReplicaLoop, events []*replica.Event) (batch []*replica.Event) {
	for _, e := range events {
		if replicas.ByShard[e.Shard] == loop {
			if batch == nil {
				batch = make([]*replica.Event, 0, len(events))
			}
			batch = append(batch, e)
		}
	}

	return batch
}

// ScanRequest asks a replica loop to open a scan, which the caller must close. Opened and Confirmed must each have a
// buffer of one. Confirmed may be nil; otherwise it receives whether the scan may be served to a client.
type ScanRequest struct {
	Shard     int
	Purpose   ScanPurpose
	Opened    chan<- ShardScan
	Confirmed chan shard.Reply
	Email     string // for ScanEmail
	MinLSN    uint64 // LSN that RocksDB must have before the scan opens; 0 for the last stored LSN
}

// ScanPurpose selects how a scan is opened, and what comes with it.
type ScanPurpose uint8

// The purposes. Those from ScanSnapshot on do not wait for RocksDB, because they get the newer writes in another way.
const (
	ScanUsers    ScanPurpose = iota
	ScanGroup                // reads scattered keys
	ScanSnapshot             // comes with Window; the backup later gets the newer writes from the WAL
	ScanBackfill             // comes with Written and CanIndex
	ScanEmail                // reads scattered keys, and comes with Unapplied, or is empty with NoMatch
)

// ShardScan gives read access to a shard's data as of the moment when the scan was opened.
type ShardScan struct {
	Scan             store.Scan
	Counts           *store.Buckets // users per bucket; not valid for UncertainBuckets
	UncertainBuckets []byte         // buckets whose entry in Counts may include writes that Scan does not show
	Leads            bool           // this node was the shard's leader when the scan was opened
	View             shard.View
	Window           []replica.Chunk // request-id window; snapshots only
	Corruption       string          // why the replica is corrupt, or empty

	Indexes   index.State
	Unapplied [][]shard.Entry // see replica.Unapplied
	NoMatch   bool            // no user has the requested email, so no iterator was opened
	Written   uint64          // Scan has at least the writes up to this LSN
	CanIndex  bool            // see replica.CanIndex
}

// OpenScan opens a scan of a shard. The scan may include uncommitted writes, and the caller must close it.
func OpenScan(replicas *Replicas, s int, purpose ScanPurpose) ShardScan {
	opened := make(chan ShardScan, 1)
	replicas.ByShard[s].Scans <- ScanRequest{Shard: s, Purpose: purpose, Opened: opened}

	return <-opened
}

// IndexTask is a finished task, for the replica of a shard to apply.
type IndexTask struct {
	Shard int
	index.Task
}

// RejectIndexes logs that some indexes of shard s are wrong, and has them rebuilt. serial is that of the index.State
// that came with the scan.
func RejectIndexes(node *Node, replicas *Replicas, s int, serial uint64, wrong shard.IndexSet, reason string) {
	for i, name := range shard.IndexNames {
		if shard.HasIndex(wrong, shard.Index(i)) {
			node.Log.Error("an index differs from the users; rebuilding it", "index", name, "shard", s, "reason", reason)
		}
	}

	task := index.Task{Action: index.Reject, Indexes: wrong, Serial: serial}
	replicas.ByShard[s].IndexTasks <- IndexTask{Shard: s, Task: task}
}

// ReportReadError logs a failed read and, if corrupt is set, reports the corruption to the replica.
func ReportReadError(node *Node, replicas *Replicas, s int, err error, corrupt bool) {
	node.Log.Error("a shard cannot be read", "shard", s, "error", err)
	if corrupt {
		replicas.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: err.Error()}}
	}
}

// StoredPosition reports how far a replica's log is stored, or that its data was dropped.
type StoredPosition struct {
	Shard           int
	LSN             uint64
	Wiped           bool
	InRocksDB       bool // the log up to LSN is in RocksDB too, not only in the WAL
	AlreadyReported bool // an earlier report said that LSN is in the WAL; this one adds InRocksDB

	Suffix store.SuffixWrite // set instead of LSN if a change of a witness's suffix was stored
}

// ReplicaInfo is a loop's report on one of its replicas.
type ReplicaInfo struct {
	State      replica.State // a copy of the replica's state, without its large slices and its maps
	Users      uint64
	Indexes    index.State
	Requests   RequestCounts
	ViewCounts ViewCounts
	Now        int64    // when the report was made, in ns on the node's clock
	DB         store.DB // a store handle with the shard's current column family
	Version    uint64   // protocol version of the stream to the peer
	Absent     bool     // the replica has neither a role nor data; only Requests and ViewCounts are set

	Replication Replication
}

// Replication is what a replica has observed of the last change between being in sync, witnessed and alone.
type Replication struct {
	Since    time.Time // when this process learned of it
	WhyAlone string    // why the shard has no witness; "" unless it is alone
}

// InspectReplicas returns a report on every replica that has a role or data, or may turn out to have a role. That
// includes witnesses, which have no role and never serve.
func InspectReplicas(replicas *Replicas) []ReplicaInfo {
	list := []ReplicaInfo{}
	for _, loop := range replicas.Loops {
		reply := make(chan []ReplicaInfo, 1)
		loop.Inspect <- reply
		list = append(list, <-reply...)
	}

	return slices.DeleteFunc(list, func(info ReplicaInfo) bool { return info.Absent })
}

// RequestCounts counts the requests that a replica has served since start-up. A count or list request is counted once
// by each replica that it queries.
type RequestCounts struct {
	Get    uint64 `json:"get"`
	Write  uint64 `json:"write"`
	Count  uint64 `json:"count"`
	List   uint64 `json:"list"`
	Append uint64 `json:"append"`
}

// ViewCounts counts a replica's lost leases and view changes since start-up.
type ViewCounts struct {
	LeasesLost uint64 // leases that expired before they were renewed
	Changes    [len(shard.ViewChangeNames)]uint64
	PeerStored uint64 // highest LSN that the backup reported as stored in an earlier view

	SingleCopyWrites uint64 // writes that the replica committed as a leader with neither backup nor witness
}
