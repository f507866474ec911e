package bus

import (
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// Replicas holds the channels of all replica loops.
type Replicas struct {
	Loops   []*ReplicaLoop // all of them
	ByShard []*ReplicaLoop // the one that owns a shard's replica; nil where none is held
}

const (
	handleQueue   = 1 << 10 // batches of events that wait for a loop of replicas
	askedQueue    = 8       // and batches of requests
	MaxEventBatch = 256     // that a loop takes before it sends what they led to
)

// ReplicaLoop holds the channels of one replica loop.
type ReplicaLoop struct {
	// from lease sessions: views and leases, which the loop takes first
	Leases chan []*replica.Event
	// from other nodes, links and this node's own loops; the loop waits for nobody but the disk, so it is always
	// drained
	In chan []*replica.Event
	// from clients, who wait in turn when the loop has more to do than it can: few batches fit
	Requests  chan []*replica.Event
	Stored    chan []StoredPosition // from the disk, one slot: the newest stored LSN of each replica
	DiskError chan string           // from the disk, one slot: why it refuses writes, "" when it takes them again
	Inspect   chan chan<- []ReplicaInfo
	Scans     chan ScanRequest
}

// NewReplicaLoop makes what a loop of replicas shares with others.
func NewReplicaLoop() *ReplicaLoop {
	return &ReplicaLoop{In: make(chan []*replica.Event, handleQueue), Leases: make(chan []*replica.Event, handleQueue),
		Requests: make(chan []*replica.Event, askedQueue), Stored: make(chan []StoredPosition, 1),
		DiskError: make(chan string, 1), Inspect: make(chan chan<- []ReplicaInfo), Scans: make(chan ScanRequest)}
}

// SendEvents gives each loop its events, and returns an empty list.
func SendEvents(handles *Replicas, events []*replica.Event) []*replica.Event {
	for _, handle := range handles.Loops {
		if mine := EventsFor(handles, handle, events); len(mine) > 0 {
			handle.In <- mine
		}
	}
	clear(events)
	return events[:0]
}

// SendRequests gives each loop the requests of a client, which wait for their turn there, and returns an empty list.
func SendRequests(handles *Replicas, requests []*replica.Event) []*replica.Event {
	for _, handle := range handles.Loops {
		if mine := EventsFor(handles, handle, requests); len(mine) > 0 {
			handle.Requests <- mine
		}
	}
	clear(requests)
	return requests[:0]
}

// EventsFor returns the events that are for one loop.
func EventsFor(handles *Replicas, handle *ReplicaLoop, events []*replica.Event) (mine []*replica.Event) {
	for _, e := range events {
		if handles.ByShard[e.Shard] == handle {
			if mine == nil {
				mine = make([]*replica.Event, 0, len(events))
			}
			mine = append(mine, e)
		}
	}
	return mine
}

// ScanRequest asks a replica loop to open a scan, which the caller must close. Opened and Confirmed need one slot each.
// Confirmed, which may be nil, reports whether the scan may be served.
type ScanRequest struct {
	Shard     int
	Opened    chan<- ShardScan
	Confirmed chan shard.Reply
	MinLSN    uint64 // LSN that RocksDB must have before
	Snapshot  bool   // it comes with the request-id window, and does not wait for RocksDB: the WAL has the rest
}

// ShardScan is a shard as it was when its scan was opened.
type ShardScan struct {
	Scan             store.Scan
	Counts           store.Buckets // by bucket: the users, but for buckets in doubt
	UncertainBuckets []byte        // buckets of which the scan itself must be asked
	Leads            bool          // this node led the shard
	View             shard.View
	Window           []replica.Chunk // of a snapshot
	Corruption       string          // why the copy cannot be trusted; none if it can
}

// OpenScan has the loop of a shard's replica open a scan of it, whether what it shows is committed or not. The scan must
// be closed.
func OpenScan(handles *Replicas, s int) ShardScan {
	opened := make(chan ShardScan, 1)
	handles.ByShard[s].Scans <- ScanRequest{Shard: s, Opened: opened}
	return <-opened
}

// ReportReadError logs a failed read and, if damage is set, reports the corruption to the replica.
func ReportReadError(node *Node, handles *Replicas, s int, err error, damage bool) {
	node.Log.Error("a shard cannot be read", "shard", s, "error", err)
	if damage {
		handles.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: err.Error()}}
	}
}

// StoredPosition is how far a replica's log is stored, or that its data was dropped.
type StoredPosition struct {
	Shard           int
	LSN             uint64
	Wiped           bool
	InRocksDB       bool      // RocksDB has it
	AlreadyReported bool      // and that it is stored was said before
	DB              *store.DB // of a copy that was dropped with its files: the store with the new one; nil else
}

// ReplicaInfo is what a loop says about one of its replicas.
type ReplicaInfo struct {
	State      replica.State // without its slices and its map
	Users      uint64
	Requests   RequestCounts
	ViewCounts ViewCounts
	Now        int64    // ns on the node's clock
	DB         store.DB // with the column family that holds this shard now
	Version    uint64   // of the protocol on the stream to the peer
}

// InspectReplicas asks every loop how its replicas are.
func InspectReplicas(handles *Replicas) []ReplicaInfo {
	list := []ReplicaInfo{}
	for _, handle := range handles.Loops {
		reply := make(chan []ReplicaInfo, 1)
		handle.Inspect <- reply
		list = append(list, <-reply...)
	}
	return list
}

// RequestCounts counts what a replica has answered since the start; of count and list, once a shard and request.
type RequestCounts struct {
	Get    uint64 `json:"get"`
	Write  uint64 `json:"write"`
	Count  uint64 `json:"count"`
	List   uint64 `json:"list"`
	Append uint64 `json:"append"`
}

// ViewCounts counts what became of a replica's part in its shard since the start.
type ViewCounts struct {
	LeasesLost uint64 // leases that ran out before they were renewed
	Changes    [len(shard.ChangeNames)]uint64
	PeerStored uint64 // last LSN that the backup had stored in the view before
}
