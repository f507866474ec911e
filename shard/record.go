package shard

// RequestID identifies a write across all its attempts.
type RequestID = [16]byte

// Op is the operation of a write.
type Op = uint8

// The operations.
const (
	Create Op = iota + 1
	Update
	Delete
)

// The bits of Change.Fields, which select the fields that an update sets.
const (
	HasName = 1 << iota
	HasEmail
	HasGroup
)

// Result is the outcome of a get or a write.
type Result = uint8

// The results. Created, Updated and Deleted are also the kinds of log entry.
const (
	Found Result = iota + 1
	Created
	Updated
	Deleted
	Missing   // no user has this id
	Exists    // a user with this id already exists
	Mismatch  // a precondition of the write failed
	Oversized // the user would exceed MaxText
	Reused    // the request id belongs to a different, earlier write
)

// Refusal is the reason why a request was rejected without a result. The zero value means no rejection.
type Refusal uint8

// The refusals. After any of them, the request may be retried with the same request id.
const (
	NotLeader   Refusal = iota + 1 // another node leads the shard
	Unavailable                    // the shard cannot be served now; Reply.Reason says why
	Overdue                        // the deadline passed before the request was sequenced
	Busy                           // too many writes are pending
	DiskError                      // a disk of one of the replicas is failing
	Stuck                          // the shard has been unavailable for so long that a retry at this replica is futile
	NotHere                        // this node has no replica of the shard
)

// Position is a place in a shard's log.
type Position struct{ Epoch, LSN uint64 }

// Record is a user with its version, which is the position of its last write.
type Record struct {
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64
}

// Entry is one write in a shard's log. Result is Created, Updated or Deleted. The user's fields are those after the
// write.
type Entry struct {
	Request         RequestID
	Result          Result
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64
	Wall            int64 // the leader's wall clock when it sequenced the write, in ms since 1970; informational only

	// Before is left out of the msgpack encoding, so that the format stays the one that earlier releases have stored.
	Before Before `msgpack:"-"`
}

// Change is a write as the client requested it. An update sets only the fields that Fields selects. The write takes
// effect only if the user matches Match and does not match Unless.
type Change struct {
	Request         RequestID
	Op              Op
	Fields          uint8
	ID, Name, Email string
	Group           int64
	Match, Unless   Condition
}

// Reply is the response to a request: either a Refusal with its Reason, or a Result.
type Reply struct {
	Refusal Refusal
	Reason  string
	Result  Result
	Record  Record
	Touched int    // how many nodes took part in serving the request
	Users   uint64 // for a count: the number of users in the shard

	Changes *Changes // for a read of the change feed
}

// Caller is the node's opaque handle for the receiver of a response. The state machines only compare and return it.
type Caller any
