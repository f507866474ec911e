package main

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// wiring is how this node's loops are wired. None of it changes after the start. A loop is given the parts that it
// uses; whole it goes through the start, and with the connections, whose requests may be about anything.
type wiring struct {
	node
	handles
	storage
	peers
	clients
}

// node is this process: its settings, its place in the ring, its store's identity, its log, and how it ends.
type node struct {
	Config   config
	Layout   shard.Layout
	Members  []member
	Self     int // the number of this node
	Identity store.Identity
	Member   uint64         // member id of this node's store
	Start    views.Start    // this process
	Former   []uint64       // nonces of the starts before it that the store remembers, the newest first
	Mine     shard.Greeting // what this node says of itself, but for what changes; see greeting
	Origin   chan origin    // a cell with the cluster that this store belongs to; see originIn
	Started  bool           // the loops run; until then only greetings are answered
	Opened   chan struct{}  // closed when they do
	Leaving  chan struct{}  // closed when this node begins to stop
	Lacks    chan string    // a cell: what the node lacks; see lacks
	Again    chan string    // why this process must start anew in place
	Ends     chan ending    // why it must end, or set its store aside: one slot
	Log      *slog.Logger
	Output   proc.Output        // where the log goes
	Slow     chan time.Duration // a cell: --slow-request as it was read last; nil while that is never read anew
	Certs    certs.Source
	Open     string       // what strangers could do to this node; "" if nothing is known, or --insecure allows it
	Current  chan *wiring // a cell with the wiring that connections are served in
	Events   events       // what happens, for whoever watches
}

// handles are where the loops of replicas are reached.
type handles struct {
	Loops   []*replicaHandle // all of them
	ByShard []*replicaHandle // the one that owns a shard's replica; nil where none is held
}

// storage is the store, and where the loops are reached that write to it and know what it holds.
type storage struct {
	DB    store.DB
	Marks map[int]shard.Mark // of damage, by shard, as they were at the start
	// it was opened past files that cannot be read, and is to be opened anew when these are gone
	Lenient bool
	Damage  chan damageNote // has room for every shard, so that a replica never waits for the file of marks
	Disk    chan []store.Part
	Fetches chan []fetch          // users that are to be read from files
	Tables  chan tablesWork       // what the log has and the tables are to get
	Hurry   chan int              // shards of which they are to get it next
	Written chan []storedPosition // one slot: up to where they have each shard
	Flushed chan uint64           // one slot: up to which batch they have all in files
	// one slot: why they could not be written to, which ends the writing of this process
	TablesFailed chan error
	Synced       chan store.SyncNote // one slot, the newest wins: the last batch that was synced
	Closed       chan segmentNote    // the segments of the WAL that are no longer written to
	Health       chan diskReport
	Probes       chan chan<- struct{}    // whom to tell when an empty batch is synced; a slot for each neighbour
	Outrun       chan struct{}           // one slot: a neighbour's disk is faster than this one
	Figures      chan chan<- diskFigures // asks how the disk's writes went
	Index        chan indexNote
	Lookups      chan indexAsk
	Purges       purgeHandle
	Holds        chan peerHold // what repairs need of the WAL
}

// peerHold is the part of the WAL that the repairs of a node's replicas need.
type peerHold struct {
	peer int
	hold shard.LogHold
}

// peers is where the loops are reached that have to do with other nodes, all by the node's number.
type peers struct {
	Links    []*linkHandle  // nil for this node
	Leases   []*leaseHandle // nil where no shard is shared with the node
	Views    *viewsHandle
	Names    []proc.Names // where the node is dialled
	Refused  chan refusal
	Refusals chan chan<- refusals // asks who is refused, and why
}

// clients bounds what accepted connections may have under way, and is where the loops are reached that know them.
type clients struct {
	Watch      chan watcher
	ConnEvents chan connEvent
	ConnStats  chan chan<- connStats
	Scans      chan struct{} // has an element for each page that is being read from RocksDB
	Pages      chan struct{} // has an element for each list that has a slot for a page
	// has an element for each unreadUnit bytes of answers that wait for clients to read, beyond unreadOwn of each
	Unread chan struct{}
	Texts  chan struct{} // has an element for each line of text under way whose answer may be long
}

const (
	scansAtOnce = 8       // pages that are read from RocksDB at the same time
	textsAtOnce = 4       // lines of text with long answers
	handleQueue = 1 << 10 // batches of events that wait for a loop of replicas
	askedQueue  = 8       // and batches of requests
)

// newWiring makes the channels of a node of which Config, Layout, Members, Self, Output and Log are given; the loops
// are not running yet.
func newWiring(node node) *wiring {
	c, l := &node.Config, node.Layout
	cell := make(chan origin, 1)
	cell <- origin{Known: make(chan struct{})}
	lacking, slow := make(chan string, 1), make(chan time.Duration, 1)
	slow <- c.SlowRequest
	lacking <- "data: it has not opened its data yet, or waits for the other nodes of a new cluster"
	mine := peer.FirstGreeting(shard.RoleNode, c.Cluster, c.Name, node.Members, l.Shards)
	mine.Lease, mine.Grace, mine.Nonce = int64(c.Lease), int64(c.Grace), rand.Uint64()
	mine.Ring, mine.Build = shard.RingHash(mine.Names), proc.Build()
	node.Mine, node.Origin, node.Lacks = mine, cell, lacking
	node.Slow = slow
	node.Opened, node.Leaving, node.Events = make(chan struct{}), make(chan struct{}), newEvents()
	node.Again, node.Ends, node.Current = make(chan string, 1), make(chan ending, 1), make(chan *wiring, 1)
	w := &wiring{
		node,
		handles{ByShard: make([]*replicaHandle, l.Shards)},
		storage{Damage: make(chan damageNote, l.Shards+1), Disk: make(chan []store.Part, 2*replica.MaxPending*l.Shards),
			Fetches: make(chan []fetch, 64), Tables: make(chan tablesWork, tablesQueue), Hurry: make(chan int, 1<<10),
			Flushed: make(chan uint64, 1), Written: make(chan []storedPosition, 1), TablesFailed: make(chan error, 1),
			Synced: make(chan store.SyncNote, 1), Closed: make(chan segmentNote, 1<<10),
			Probes: make(chan chan<- struct{}, l.Nodes), Outrun: make(chan struct{}, 1),
			Health: make(chan diskReport, 64), Figures: make(chan chan<- diskFigures), Index: make(chan indexNote, 1<<10),
			Lookups: make(chan indexAsk), Purges: newPurgeHandle(), Holds: make(chan peerHold, l.Nodes)},
		peers{Links: make([]*linkHandle, l.Nodes), Leases: make([]*leaseHandle, l.Nodes), Refused: make(chan refusal, 64),
			Refusals: make(chan chan<- refusals)},
		clients{Watch: make(chan watcher, 64), ConnEvents: make(chan connEvent, 64),
			ConnStats: make(chan chan<- connStats), Scans: make(chan struct{}, scansAtOnce),
			Pages:  make(chan struct{}, max(1, c.UnreadMB<<19/pageMost)),
			Unread: make(chan struct{}, max(1, c.UnreadMB<<19/unreadUnit)), Texts: make(chan struct{}, textsAtOnce)},
	}
	w.Current <- w
	return w
}

// ending is why this process may go on no more: its binary is of no use here (Halt: ErrVersion), or its store is an old
// copy (Old: ErrOldCopy), and another takes its place.
type ending struct {
	Halt, Old error
}

// replicaHandle is where a loop of replicas is reached.
type replicaHandle struct {
	// from lease sessions: views and leases, which the loop takes first
	Terms chan []*replica.Event
	// from other nodes, links and this node's own loops; the loop waits for nobody but the disk, so it is always
	// drained
	In chan []*replica.Event
	// from clients, who wait in turn when the loop has more to do than it can: few batches fit
	Requests chan []*replica.Event
	Stored   chan []storedPosition // from the disk, one slot: the newest stored LSN of each replica
	Refusing chan string           // from the disk, one slot: why it refuses writes, "" when it takes them again
	Inspect  chan chan<- []inspection
	Opens    chan scanAsk
}

// scanAsk asks a loop for a scan of a shard. opened has one slot, and who asks closes the scan. confirmed has one slot
// for whether, and that, what the scan shows may be given out; it is nil if that is not asked.
type scanAsk struct {
	shard     int
	opened    chan<- shardScan
	confirmed chan shard.Reply
	from      uint64 // LSN that RocksDB must have before
	snapshot  bool   // it comes with the request-id window, and does not wait for RocksDB: the WAL has the rest
}

// shardScan is a shard as it was when its scan was opened.
type shardScan struct {
	Scan     store.Scan
	Counts   store.Buckets // by bucket: the users, but for buckets in doubt
	Doubtful []byte        // buckets of which the scan itself must be asked
	Leads    bool          // this node led the shard
	View     shard.View
	Window   []replica.Chunk // of a snapshot
	Damage   string          // why the copy cannot be trusted; none if it can
}

// storedPosition is how far a replica's log is stored, or that its data was dropped.
type storedPosition struct {
	Shard    int
	LSN      uint64
	Wiped    bool
	InTables bool      // RocksDB has it
	Known    bool      // and that it is stored was said before
	DB       *store.DB // of a copy that was dropped with its files: the store with the new one; nil else
}

// inspection is what a loop says about one of its replicas.
type inspection struct {
	State   replica.State // without its slices and its map
	Users   uint64
	Served  served
	Turns   turns
	Now     int64    // ns on the node's clock
	DB      store.DB // with the column family that holds this shard now
	Version uint64   // of the protocol on the stream to the peer
}

// served counts what a replica has answered since the start; of count and list, once a shard and request.
type served struct {
	Get    uint64 `json:"get"`
	Write  uint64 `json:"write"`
	Count  uint64 `json:"count"`
	List   uint64 `json:"list"`
	Append uint64 `json:"append"`
}

// turns counts what became of a replica's part in its shard since the start.
type turns struct {
	LeasesLost uint64 // leases that ran out before they were renewed
	Changes    [len(shard.ChangeNames)]uint64
	PeerStored uint64 // last LSN that the backup had stored in the view before
}

// linkHandle is where the connection that this node keeps to another is reached.
type linkHandle struct {
	Out         chan []outbound
	Urgent      chan *wire.Message // pings: what does not fit is dropped
	Break       chan uint64        // one slot: number of a stream that must end
	Opened      chan struct{}      // one slot: a connection for data has begun
	Connected   chan struct{}      // one slot, full while the connection for data is up
	Feeds       chan feed          // backups that are to be fed, and what becomes of that
	Queued      chan int64         // one slot: the most ns that a ping was held up by data before it, lately
	Relays      chan relay         // requests for shards that the peer leads
	RelayEvents chan relayEvent    // what becomes of them
}

// outbound is what goes out by one stream, a message or frames; it is dropped when another stream stands.
type outbound struct {
	Stream  uint64
	Message *wire.Message
	Frames  []byte
}

// conn is an accepted connection that speaks frames. Out has a slot for every answer that Slots admits, so whoever
// answers never waits for a slow client.
type conn struct {
	Raw   net.Conn
	Codec wire.Codec // of the version that was agreed on
	Peer  int        // the node that dialled, -1 for a gateway
	Store uint64     // member id of that node's store
	// one slot: its process, until it has shown on this connection that it takes part
	Unheard chan greeter
	Out     chan answers
	Slots   chan struct{}
	Pages   chan struct{} // as that of the node, for this connection alone
	Ended   chan struct{} // closed when nothing is written any more
}

// answers is what goes out by a connection, a message or frames that answer so many requests.
type answers struct {
	Message *wire.Message
	Frames  []byte
	Count   int
	Left    chan<- struct{} // of a page, for which there is a slot: closed when it has left; nil for everything else
}

// caller is who waits for the answer to a get or a write.
type caller struct {
	conn *conn
	id   uint64
	came int64 // ns on the node's clock
}

// connInfo is one line of CONNS.
type connInfo struct {
	Remote string `json:"remote"`
	Speaks string `json:"speaks"`
	Caller string `json:"caller,omitempty"`
}

// connEvent is a connection that was opened, became known, or was closed.
type connEvent struct {
	Raw    net.Conn
	Info   connInfo
	Closed bool
	Unread string // why it is closed whose answers are not read; "" if that is not so
}

// connStats is what the connection registry knows: the connections that are open, and how many were closed because
// their answers were not read.
type connStats struct {
	open   []connInfo
	unread int
}
