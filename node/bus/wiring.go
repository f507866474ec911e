package bus

import (
	"log/slog"
	"math/rand/v2"
	"time"

	"tandem/node/config"
	"tandem/node/store"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// Wiring is how this node's loops are wired. None of it changes after the start. A loop is given the parts that it
// uses; whole it goes through the start, and with the connections, whose requests may be about anything.
type Wiring struct {
	Node
	Replicas
	Storage
	Peers
	Clients
}

// Node is this process: its settings, its place in the ring, its store's identity, its log, and how it ends.
type Node struct {
	Config         config.Config
	Layout         shard.Layout
	Members        []proc.Member
	Self           int // the number of this node
	Identity       store.Identity
	Member         uint64         // member id of this node's store
	Start          views.Start    // this process
	FormerStarts   []uint64       // nonces of the starts before it that the store remembers, the newest first
	Handshake      shard.Greeting // what this node says of itself, but for what changes; see greeting
	Origin         chan Origin    // a cell with the cluster that this store belongs to; see LoadOrigin
	Started        bool           // the loops run; until then only greetings are answered
	Serving        chan struct{}  // closed when they do
	Stopping       chan struct{}  // closed when this node begins to stop
	FailingChecks  chan string    // a cell: what the node lacks; see lacks
	Restart        chan string    // why this process must start anew in place
	Fatal          chan Fatal     // why it must end, or set its store aside: one slot
	Log            *slog.Logger
	Output         proc.Output        // where the log goes
	SlowRequest    chan time.Duration // a cell: --slow-request as it was read last; nil while that is never read anew
	Certs          certs.Source
	InsecureReason string       // what strangers could do to this node; "" if nothing is known, or --insecure allows it
	Current        chan *Wiring // a cell with the wiring that connections are served in
	Events         watch.Hub    // what happens, for whoever watches

	OneReplica chan chan<- OneReplicaStatus // queries the loop that broadcasts views
}

// Fatal is why this process may go on no more: its binary is of no use here (Halt: ErrVersion), or its store is an old
// copy (Old: ErrOldCopy), and another takes its place.
type Fatal struct {
	Incompatible, StaleCopy error
}

// NewWiring makes the channels of a node of which Config, Layout, Members, Self, Output and Log are given; the loops
// are not running yet.
func NewWiring(node Node) *Wiring {
	c, l := &node.Config, node.Layout
	cell := make(chan Origin, 1)
	cell <- Origin{Known: make(chan struct{})}
	lacking, slow := make(chan string, 1), make(chan time.Duration, 1)
	slow <- c.SlowRequest
	lacking <- "data: it has not opened its data yet, or waits for the other nodes of a new cluster"
	mine := peer.FirstGreeting(shard.RoleNode, c.Cluster, c.Name, node.Members, l.Shards)
	mine.Lease, mine.Grace, mine.Nonce = int64(c.Lease), int64(c.Grace), rand.Uint64()
	mine.Ring, mine.Build = shard.RingHash(mine.Names), proc.Build()
	node.Handshake, node.Origin, node.FailingChecks = mine, cell, lacking
	node.SlowRequest = slow
	node.OneReplica = make(chan chan<- OneReplicaStatus)
	node.Serving, node.Stopping, node.Events = make(chan struct{}), make(chan struct{}), watch.NewHub()
	node.Restart, node.Fatal, node.Current = make(chan string, 1), make(chan Fatal, 1), make(chan *Wiring, 1)
	w := &Wiring{
		node,
		Replicas{ByShard: make([]*ReplicaLoop, l.Shards)},
		Storage{Corruption: make(chan CorruptionReport, l.Shards+1), Disk: make(chan []store.Part, 2*replica.MaxPending*l.Shards),
			Fetches: make(chan []Fetch, 64), RocksDB: make(chan RocksDBWork, RocksDBQueueSize), Priority: make(chan int, 1<<10),
			Flushed: make(chan uint64, 1), Written: make(chan []StoredPosition, 1), RocksDBFailed: make(chan error, 1),
			Synced: make(chan store.SyncNote, 1), ClosedSegments: make(chan Segment, 1<<10),
			Probes: make(chan chan<- struct{}, l.Nodes), PeerFaster: make(chan struct{}, 1),
			DiskHealth: make(chan DiskReport, 64), DiskStats: make(chan chan<- DiskStats), IndexUpdates: make(chan IndexUpdate, 1<<10),
			IndexLookups: make(chan IndexLookup), Purges: NewPurges(), WALHolds: make(chan WALHold, l.Nodes)},
		Peers{Links: make([]*Link, l.Nodes), Leases: make([]*LeaseLoop, l.Nodes), Rejected: make(chan Rejection, 64),
			Rejections: make(chan chan<- Rejections)},
		Clients{ViewSubscriptions: make(chan ViewSubscription, 64), ConnEvents: make(chan ConnEvent, 64),
			ConnStats: make(chan chan<- ConnStats), Scans: make(chan struct{}, scansAtOnce),
			Pages:    make(chan struct{}, max(1, c.BufferedMB<<19/MaxPageBytes)),
			Buffered: make(chan struct{}, max(1, c.BufferedMB<<19/BufferUnit)), LongResponses: make(chan struct{}, textsAtOnce)},
	}
	w.Current <- w
	return w
}

// CurrentWiring returns the wiring that is in a cell.
func CurrentWiring(cell chan *Wiring) *Wiring {
	w := <-cell
	cell <- w
	return w
}

// NodeName returns the name of a node by its number, "" if there is none of that number.
func NodeName(node *Node, n int) string {
	if n < 0 || n >= len(node.Members) {
		return ""
	}
	return node.Members[n].Name
}

// FailingChecks returns what the node lacks, as the last look has found it; "" if nothing.
func FailingChecks(node *Node) string {
	text := <-node.FailingChecks
	node.FailingChecks <- text
	return text
}

// SlowRequestThreshold returns --slow-request as it was read last.
func SlowRequestThreshold(node *Node) time.Duration {
	if node.SlowRequest == nil {
		return node.Config.SlowRequest
	}
	now := <-node.SlowRequest
	node.SlowRequest <- now
	return now
}

// OneReplicaStatus is shard.OneReplica in STATUS and in the metrics.
type OneReplicaStatus struct {
	Since           time.Time `json:"since"` // when counting began; it changes when the node restarts
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
	LedShardSeconds float64   `json:"ledShardSeconds"`
}

// QueryOneReplica queries leadership.RunBroadcast, which owns the counters.
func QueryOneReplica(node *Node) OneReplicaStatus {
	reply := make(chan OneReplicaStatus, 1)
	node.OneReplica <- reply

	return <-reply
}
