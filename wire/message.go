package wire

// Kind is the type of a frame, and the first element of its body.
type Kind uint8

// The frame kinds. A response repeats the id of its request; replication frames have request id 0.
const (
	Error       Kind = iota // a request failed, or the connection is about to be closed
	Hello                   // opens the handshake; sent by the dialer
	Welcome                 // response to Hello
	Ping                    // requests a Pong
	Pong                    // response to Ping: the node's clock and its failing health checks
	Get                     // reads one user
	Write                   // creates, updates or deletes one user
	Outcome                 // response to Get and Write
	Count                   // requests the user counts of shards
	Counts                  // response to Count
	List                    // requests a range of one shard's users
	Page                    // response to List; further pages follow if More is set
	Ask                     // leader to backup: starts a stream by asking where the backup's log ends
	Position                // backup to leader: the end of its log, all of which is stored
	Append                  // leader to backup: log entries of one shard, in LSN order
	Stored                  // backup to leader: the log is stored and synced up to LSN
	Applied                 // leader to backup: the log is applied up to LSN
	StreamError             // backup to leader: the stream cannot continue; Code and Text give the reason
	SnapBegin               // leader to backup: starts a snapshot of the shard as of LSN
	SnapData                // leader to backup: a chunk of the snapshot's records
	SnapEnd                 // leader to backup: ends the snapshot; has its epoch history and recent request ids
	LeasePing               // requests leases
	LeasePong               // grants leases
	Raft                    // a Raft message between nodes
	Views                   // node to gateway: the views of all shards
	StoredPiece             // backup to leader: the latest snapshot chunk is stored and synced
	Ages                    // leader to backup, during a repair: the expiry times of the entries' request ids
	SnapSum                 // leader to backup: the count and checksum of the snapshot's users
	Scrub                   // between the replicas of a shard: one phase of comparing their data
	Cluster                 // node to gateway: the cluster's nodes, and where each shard belongs
	Witness                 // leader to witness: log entries after LSN, for the log suffix that it stores
	Fetch                   // backup to witness: requests the stored log entries after LSN
	Suffix                  // response to Fetch: the LSN range that the witness has, and the next entries
	Changes                 // requests the committed writes of shards after given positions
	Events                  // response to Changes
	SnapEvents              // leader to backup: a chunk of the event log, as part of a snapshot
	CountBy                 // like Count, for the users that a filter selects
	ListBy                  // like List, for the users that a filter selects
	Matches                 // response to CountBy: the counts, and also the users if few have the email
	Search                  // scans a part of one shard for the users that a query selects
	Hits                    // response to Search
	Private                 // node to any dialer: the keys of the private attributes
	CopyEnd                 // like Position, for the new replica of a learner that is also the witness
	Copied                  // like Stored, for that replica
	kindEnd
)

// Code classifies an error frame.
type Code uint8

// The error codes. A gateway may retry after any code from NotLeader to AnswerLost.
const (
	BadFrame         Code = iota + 1 // the frame is malformed; the connection is closed
	WrongVersion                     // handshake: no common protocol version
	WrongCluster                     // handshake: different cluster name
	WrongIncarnation                 // handshake: same cluster name, but a separately bootstrapped cluster
	WrongRing                        // handshake: different nodes, or the same nodes in a different order
	WrongShards                      // handshake: different number of shards
	WrongLease                       // handshake: incompatible lease times
	WrongName                        // handshake: the node's name is not in the ring, or is the receiver's own
	WrongStore                       // handshake: the node's store has been replaced by another
	BadRequest                       // a field has an invalid value
	NotLeader                        // this node does not lead the shard
	NotHere                          // this node has no replica of the shard
	Unavailable                      // the shard cannot be served now; Text gives the reason
	Overdue                          // the deadline passed before the leader gave the write an LSN
	Busy                             // too many requests are waiting
	Disk                             // this node cannot write to its disk
	Stuck                            // the shard has been unavailable so long that retrying at this node is pointless
	AnswerLost                       // the leader's response to a relayed request was lost; a write may take effect
	WrongCertificate                 // handshake: a certificate is missing, invalid, or for another role or name
	NoIndex                          // the filter needs an index that the cluster does not have
	Backfilling                      // this replica is still building the index; the other replica may have it
	TooMany                          // too many users of one shard have the filter's email, or are in a search's index
	Unsupported                      // the request needs a protocol version that the cluster has not activated
)

// Op is the operation of a write.
type Op = uint8

// The write operations.
const (
	Create Op = iota + 1
	Update
	Delete
	Replace // sets the whole user, and creates it if it does not exist
	Reserve // writes the reservation of a unique value
	Fence   // asks whether a user has a unique value, and voids a token for it
)

// Bits of Message.Fields: the user fields that an update changes, or that a filter compares.
const (
	HasName = 1 << iota
	HasEmail
	HasGroup
	HasAttributes // the record's attributes are a merge patch

	HasCreated // Replace sets the creation time to the record's
	OldClient  // the write is relayed for a client whose protocol version has no attributes

	NoPrivate     // the caller may not write private attributes
	ErasesPrivate // Replace, or a patch that removes all attributes, does not keep the private ones
)

// Bits of Message.State: the health of the node that sends a lease ping or pong.
const (
	IsUnhealthy  = 1 << iota // the sender's disk is unhealthy
	IsLeaving                // the sender is shutting down and handing over the shards that it leads
	IsUnanswered             // the receiver does not respond to the sender's lease pings

	// With the remaining bits, two nodes compare their disks, to find out whether only one of them is slow. Earlier
	// releases neither set nor read these bits.
	IsComparing // the sender can compare: it times test writes when the receiver's disk stalls
	IsStalled   // the sender's disk is stalled or slow
	IsFaster    // the sender's test writes are fast, so only the receiver's disk is slow
)

// Result is the outcome of a get or a write.
type Result = uint8

// The results. Created, Updated and Deleted are also the types of log entries.
const (
	Found Result = iota + 1
	Created
	Updated
	Deleted
	Missing   // no user has this id
	Exists    // a user with this id already exists
	Mismatch  // a precondition failed
	Oversized // the user would exceed the size limit
	Reused    // a different write has already used this request id

	// In these, the record's name is a unique field.
	Unreserved // the write lacks a valid token for the reservation with the record's id; without one, see Revision
	NotString  // the field would not be a string
	Taken      // the user of a Fence has the value, or another user has the value of a write

	Forbidden // the write has NoPrivate, and the record's name is a private attribute in it
)

// Indexes into Message.Times.
const (
	TimeOfQueue  = iota // waiting in the queue, and for earlier writes that the request depends on
	TimeOfRead          // reading the user from a file
	TimeOfBackup        // waiting for the backup to store the write
	TimeOfDisk          // storing the write locally
)

// Values of Condition.Kind. Zero means no precondition.
const (
	AnyVersion = iota + 1 // matches any existing user
	OneOf                 // matches a user with one of the listed versions
)

// RequestID identifies a write across all its attempts.
type RequestID = [16]byte

// LogPosition is a position in a shard's log.
type LogPosition struct{ Epoch, LSN uint64 }

// Condition is a precondition on the version of the user that a write targets.
type Condition struct {
	Kind     uint8
	Versions []LogPosition
}

// Record is a user and its version, which is the log position of its latest write.
type Record struct {
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64

	// Protocol versions before Attributes do not transmit these.
	Attributes       string // a JSON object; "" if the user has none
	Created, Updated int64  // in Unix milliseconds; 0 if unknown
}

// Entry is one write in a shard's log. Result is Created, Updated or Deleted; the fields that Record also has
// describe the user after the write.
type Entry struct {
	Request          RequestID
	Result           Result
	ID, Name, Email  string
	Group            int64
	Epoch, LSN       uint64
	Wall             int64 // when the leader gave the write its LSN, in Unix milliseconds
	Before           Before
	Attributes       string
	Created, Updated int64
	Replaced         string // like Before, for the other indexed fields; a JSON object, or ""
}

// Before has a user's indexed fields as they were before an update or a delete, so that a replica can remove the old
// index records. Protocol version 3 does not transmit it.
type Before = struct {
	Known     bool
	EmailHash uint32
	Group     int64
}

// ShardCount is the number of users in one shard.
type ShardCount struct{ Shard, Users uint64 }

// Claim identifies a requested or granted lease.
type Claim struct{ Shard, Epoch uint64 }

// LastEntry reports the end of a shard's log on a leader that has restarted. LSN and LastEpoch are the position of the
// log's last entry. Epoch identifies the view in which the node was the leader before the restart; the node must not
// serve in that view again.
type LastEntry struct{ Shard, Epoch, LastEpoch, LSN uint64 }

// View gives a shard's leader and backup, by node number, and whether the backup is in sync.
type View struct {
	Epoch, Leader, Backup uint64
	InSync                bool
}

// Slot describes the node to which a node number is assigned. Status is 0 if the number is unused, 1 for a node that is
// joining, 2 for an active node, and 3 for one that is leaving.
type Slot struct {
	Name, Address string
	Status        uint8
}

// Pair gives the two nodes that should hold a shard, by node number. First is the preferred leader.
type Pair struct{ First, Second uint64 }

// Learner names a node that is receiving a copy of a shard, in order to replace the shard's backup.
type Learner struct{ Shard, Node uint64 }

// Greeting describes the sender of a hello or a welcome. If its version range does not overlap ours, only Least and
// Most are decoded.
type Greeting struct {
	Least, Most uint64 // lowest and highest supported protocol version
	Cluster     string
	Role        string // "gateway", "client" or "node"
	Name        string
	Build       string     // human-readable description of the binary
	Incarnation [16]byte   // the cluster's UUID; zero until the sender knows it
	Ring        uint64     // xxhash64 of the node names in ring order, joined by ","
	Shards      uint64     // number of shards
	Lease       int64      // the sender's --lease in ns; a gateway leaves Lease and all later fields zero
	Grace       int64      // the sender's --grace in ns
	Store       uint64     // Raft member id of the sender's store
	Start       StoreStart // identifies the sending process
	Recovered   uint64     // the epoch of the latest recovery that the sender, also a gateway, knows
}

// StoreStart identifies one run of a node's process. Number increases each time a process starts on the store, and
// Nonce is random.
type StoreStart struct{ Number, Nonce uint64 }

// Message is a decoded frame of any kind. The frame table in the package comment lists the fields that each kind uses.
type Message struct {
	Kind      Kind
	Code      Code
	Op        Op
	Fields    uint8
	Result    Result
	State     uint8
	Phase     uint8
	More      bool
	ID        uint64 // request id on this connection
	Shard     uint64
	Epoch     uint64
	Stream    uint64 // in Ask: the dialer's number for this connection
	LSN       uint64
	Applied   uint64 // the LSN up to which the leader has applied its log
	LastEpoch uint64 // epoch of the write at LSN; 0 if the log is empty, or in a continued Witness frame
	Touched   uint64 // number of nodes involved in the response
	Clock     int64  // when the frame was sent, in ns on the sender's boot-time clock
	Deadline  int64  // when the write expires, in ns on the receiver's boot-time clock
	Start     int64  // the sender's start number; see StoreStart
	Lease     int64  // how long the pinging node relies on a granted lease, in ns

	// At is when the lease ping was sent, in ns on the pinging node's boot-time clock. A gateway also sets At in each
	// response that it receives, to the time when it sent the request. That value is not transmitted.
	At int64

	Users       uint64 // number of users in the shard, at the same point in time as the page
	Offset      uint64
	Limit       uint64
	Request     RequestID
	Text        string
	After       []byte // the list starts after this id; nil to use Offset instead
	Greeting    Greeting
	Record      Record
	Match       Condition // precondition that the user must satisfy
	Unless      Condition // precondition that the user must not satisfy
	Set         []uint64  // in Count and CountBy: the shards whose users to count
	Counts      []ShardCount
	Records     []Record
	Entries     []Entry
	Founders    []uint64      // member ids of the stores that bootstrapped the cluster, by node; empty before bootstrap
	Known       StoreStart    // the latest start of the dialer's store known to the cluster; zero if none
	Reached     uint64        // likewise, its latest checkpoint
	Resumed     uint64        // once the sender takes part: the checkpoint that its process began with, plus 1
	History     []LogPosition // the first LSN of each epoch in the log
	Claims      []Claim
	Views       []View      // indexed by shard
	Data        []byte      // a Raft message
	LastEntries []LastEntry // where each shard's log ends; sent by a leader that has restarted
	Times       []uint64    // µs spent at the node, indexed by TimeOfQueue etc.; nil for a fast request
	Checksum    uint64      // checksum of a set of users
	Bytes       uint64      // disk space that the receiver of a snapshot needs
	Expiry      []uint64    // element k is the last LSN whose request id expires within k seconds

	// The cluster's nodes. A hello and a welcome carry Revision and Slots at the end of their greeting.
	Revision uint64   // increases with each change of the following fields; 0 if the nodes have never changed
	Slots    []Slot   // by node number
	Ring     []uint64 // node numbers in ring order
	Targets  []Pair   // by shard
	Learners []Learner

	// The log suffix that a witness stores: the entries after Base, up to and including LSN.
	Named  uint64 // the epoch in which the node became the witness; 0 if it has stored nothing
	Marker uint64 // the last epoch in which the witness had caught up with the end of the leader's log
	Base   uint64

	// Unique constraints. In Get, Write and Views, Revision is that of the constraints.
	Tokens      []Token
	Constraints []Constraint

	// In Views: the names of the indexes other than email and group, and a number that grows when any index changes.
	Indexed       []string
	IndexRevision uint64

	Query     *Query     // in Search; a pointer, because other frames should not pay for its size
	Selection *Selection // likewise

	Cursors []Cursor // in Changes
	Runs    []Run    // in Events: one for each cursor, in the same order
}

// Query is the conditions of a search. An empty text or a time of 0 is no condition.
type Query struct {
	Text       string
	Attributes []struct{ Key, Text string }

	CreatedAfter, CreatedBefore, UpdatedAfter int64 // in Unix milliseconds
}

// Values of Cursor.Origin.
const (
	FromPosition = iota // after the position Cursor.After
	FromNow             // at the end of the committed log
	FromOldest          // at the oldest write that the node still has
)

// Values of Run.State.
const (
	RunFound       = iota // the run's entries, if any, follow Run.From directly
	RunUnavailable        // the node cannot serve the shard now
	RunExpired            // the node no longer has the write that follows the cursor
	RunDiverged           // the cursor is not in the shard's log
)

// Cursor says where to begin reading one shard's committed writes.
type Cursor struct {
	Shard  uint64
	Origin uint8
	After  LogPosition
}

// Run is the response to one Cursor: Count consecutive writes of a shard that follow the position From. The writes
// themselves are in the frame's Entries, after those of the earlier runs. Horizon is the end of the shard's committed
// log.
type Run struct {
	Shard         uint64
	State         uint8
	From, Horizon LogPosition
	Count         uint64
}
