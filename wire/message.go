package wire

// Message is a decoded frame of any kind. It is one struct, and not a type for each kind, so that a connection can
// decode all its frames into the same memory.
//
// Each kind uses a few of the fields. Encoding ignores the others, and decoding leaves them zero. Below, the fields are
// grouped by the exchange that they belong to, and each comment begins with the kinds that carry the field. For the
// opposite view, from a kind to its fields, see the frame table in the package comment.
type Message struct {
	// Every frame.

	ID   uint64 // the request id on this connection; a response repeats it, and other frames have 0
	Kind Kind

	// The one-byte fields. They stand together, apart from their groups, because each would be padded to eight bytes.

	Code   Code   // Error, StreamError
	Op     Op     // Write
	Fields uint8  // Write: what to set. CountBy, ListBy, Search: what to compare. A set of HasName etc.
	Result Result // Outcome
	State  uint8  // LeasePing, LeasePong: the sender's health, a set of IsUnhealthy etc.
	Phase  uint8  // Scrub: the step of the comparison, from 1 to 4
	More   bool   // Page, Hits, Witness: this is not the end of the list, the shard or the log

	// Fields that several exchanges share.

	Shard uint64 // every frame that concerns a single shard
	Users uint64 // Page, SnapSum, Scrub: the number of users in the shard. Hits: the number of matches

	// Text is a reason in Error, StreamError and Events. It has the failing health checks in Pong, a known difference
	// in Scrub, and the attributes' keys in Private.
	Text string

	// Revision increases with each change of what it describes: the unique constraints in Get, Write and Views, the
	// private attributes in Private, and the nodes in Cluster, Hello and Welcome.
	Revision uint64

	// The handshake: Hello is answered by Welcome. Afterwards, Ping is answered by Pong.

	Greeting Greeting   // Hello, Welcome
	Clock    int64      // Welcome, Pong: when the frame was sent, in ns on the sender's boot-time clock
	Founders []uint64   // Welcome: the stores that bootstrapped the cluster, by node; empty before that
	Known    StoreStart // Welcome: the latest start of the dialer's store known to the cluster; zero if none
	Reached  uint64     // Welcome: the latest checkpoint of the dialer's store known to the cluster
	Resumed  uint64     // Welcome: the checkpoint that the sender's process began with, plus 1; 0 until it takes part

	// One user: Get and Write are answered by Outcome.

	// Record is the user in Write and Outcome, but see NamesField. Get has only its ID. CountBy, ListBy and Search have
	// only the Email and the Group to compare with.
	Record Record

	Request  RequestID // Write
	Deadline int64     // Write: when it expires, in ns on the receiver's boot-time clock
	Match    Condition // Write: the precondition that the user must satisfy
	Unless   Condition // Write: the precondition that the user must not satisfy
	Tokens   []Token   // Write: for the unique values that the user gains
	Detail   string    // Outcome: more about the field that the result names, such as which element is taken
	Touched  uint64    // Outcome: how many nodes took part in the response
	Times    []uint64  // Outcome: µs spent at the node, indexed by TimeOfQueue etc.; nil for a fast request

	// Many users: Count is answered by Counts, CountBy by Matches, List and ListBy by Page, and Search by Hits.

	Set       []uint64     // Count, CountBy: the shards whose users to count
	Counts    []ShardCount // Counts, Matches
	After     []byte       // List, ListBy, Search: start after this id. Hits: the last user that was examined
	Offset    uint64       // List, ListBy: how many users to skip, if After is nil
	Limit     uint64       // List, ListBy, Search: the max number of users to return
	Query     *Query       // Search; a pointer, so that other frames do not pay for its size
	Selection *Selection   // Search; a pointer for the same reason
	Records   []Record     // Page, Matches, Hits; also SnapData

	// The change feed: Changes is answered by Events, whose writes are in Entries.

	Cursors []Cursor // Changes
	Runs    []Run    // Events: one for each cursor, in the same order

	// Replication: a leader opens a stream with Ask, which is answered by Position. It then sends Append to a backup, or
	// Witness to a witness, which are answered by Stored.

	Epoch     uint64  // every frame of a stream: the epoch of the view that it belongs to
	Stream    uint64  // Ask: the dialer's number for this connection
	LSN       uint64  // most frames of a stream: the place in the log that the comment on the Kind describes
	LastEpoch uint64  // Position, CopyEnd, Witness: the epoch of the write at LSN; 0 if none, or in a continued Witness
	Applied   uint64  // Append, Witness: the LSN up to which the leader has applied its log
	Entries   []Entry // Append, Witness, Suffix, SnapEnd, SnapEvents; also Events

	// Repair and scrub: a snapshot is SnapBegin, its chunks, SnapSum and SnapEnd.

	Bytes    uint64        // SnapBegin: the disk space that the receiver needs
	Checksum uint64        // SnapSum, Scrub: the checksum of the shard's users
	History  []LogPosition // SnapEnd, Suffix: the first LSN of each epoch in the log
	Expiry   []uint64      // Ages, Suffix: element k is the last LSN whose request id expires within k seconds

	// A witness's part of the log: Fetch is answered by Suffix.

	Base   uint64 // Suffix: the witness has the entries after Base, up to and including LSN
	Named  uint64 // Suffix: the epoch in which the node became the witness; 0 if it has stored nothing
	Marker uint64 // Suffix: the last epoch in which the witness had caught up with the end of the leader's log

	// Leases: LeasePing is answered by LeasePong.

	Claims      []Claim     // LeasePing: the leases requested. LeasePong: those granted
	Lease       int64       // LeasePing: how long the sender relies on a granted lease, in ns
	Start       int64       // LeasePing: the sender's StoreStart.Number
	LastEntries []LastEntry // LeasePing: where each shard's log ends; sent by a leader that has restarted

	// At is when the LeasePing was sent, in ns on the pinging node's boot-time clock; the LeasePong repeats it. A gateway
	// also sets At in each response that it receives, to when it sent the request. That value is not transmitted.
	At int64

	// The cluster state: nodes agree on it with Raft, and announce it with Views and Cluster.

	Data          []byte       // Raft: a message of the Raft library
	Views         []View       // Views: by shard
	Constraints   []Constraint // Views
	Indexed       []string     // Views: the names of the indexes other than email and group
	IndexRevision uint64       // Views: increases with each change of an index
	Slots         []Slot       // Cluster, Hello, Welcome: by node number; empty if the nodes have never changed
	Ring          []uint64     // Cluster: node numbers in ring order
	Targets       []Pair       // Cluster: by shard
	Learners      []Learner    // Cluster
}

// Indexes into Message.Times.
const (
	TimeOfQueue  = iota // waiting in the queue, and for earlier writes that the request depends on
	TimeOfRead          // reading the user from a file
	TimeOfBackup        // waiting for the backup to store the write
	TimeOfDisk          // storing the write locally
)

// ShardCount is the number of users in one shard.
type ShardCount struct{ Shard, Users uint64 }

// Query is the conditions of a search. An empty text or a time of 0 is no condition.
type Query struct {
	Text       string
	Attributes []struct{ Key, Text string }

	CreatedAfter, CreatedBefore, UpdatedAfter int64 // in Unix milliseconds
}
