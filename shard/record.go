package shard

import "slices"

// RequestID identifies a write across all its attempts.
type RequestID = [16]byte

// Op is the operation of a write.
type Op = uint8

// The operations.
const (
	Create Op = iota + 1
	Update
	Delete
	Replace // sets the whole user, and creates it if it does not exist

	// Reserve writes a reservation (rule R68). Without Match, it succeeds only if the reservation is free or has the
	// same owner. With Match, it sets the owners, or deletes the reservation if there are none.
	Reserve

	// Fence asks whether a user has the value of Tokens[0], and keeps the user from ever using that token or an
	// earlier one (rule R69). It writes nothing.
	Fence
)

// WritesUser reports whether an operation creates, updates, deletes or replaces a user. The others concern
// reservations.
func WritesUser(op Op) bool { return op < Reserve }

// The bits of Change.Fields. The first four select the fields that an update sets.
const (
	HasName = 1 << iota
	HasEmail
	HasGroup
	HasAttributes
	HasCreated // a Replace sets the creation time, even to "unknown"
	OldClient  // the client cannot read attributes, so it may not update a user that has some

	NoPrivate     // the caller may not write private attributes
	ErasesPrivate // setting or removing all attributes includes the private ones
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

	// Unreserved means that the write lacks a valid token for the reservation Record.ID, of the field Reply.Field. With
	// an empty record, it means that the request's revision of the constraints is outdated.
	Unreserved
	NotString // the unique attribute Reply.Field would not be a string, or an array that its constraint allows
	Taken     // another user has the value, of the field Reply.Field; for a Fence, the user has it
	Forbidden // the change has NoPrivate, and names the private attribute Reply.Field
)

// IsRejection reports whether a result says that a get found no user, or that a write changed nothing. That is true of
// Missing and of all results after it, including any that a later release adds.
func IsRejection(result Result) bool { return result >= Missing }

// SuccessOf returns the result of a Create, an Update or a Delete that succeeds. It returns 0 for the other operations,
// whose result depends on what they find.
func SuccessOf(op Op) Result {
	switch op {
	case Create:
		return Created
	case Update:
		return Updated
	case Delete:
		return Deleted
	}

	return 0
}

// Refusal is the reason why a request was rejected without a result. The zero value means no rejection.
type Refusal uint8

// The refusals. After any of them, the request may be retried with the same request id. After Unsupported that is
// futile until an upgrade.
const (
	NotLeader   Refusal = iota + 1 // another node leads the shard
	Unavailable                    // the shard cannot be served now; Reply.Reason says why
	Overdue                        // the deadline passed before the request was sequenced
	Busy                           // too many writes are pending
	DiskError                      // a disk of one of the replicas is failing
	Stuck                          // the shard has been unavailable for so long that a retry at this replica is futile
	NotHere                        // this node has no replica of the shard
	Unsupported                    // the cluster's or the client's protocol version is too old for the request (rule R66)
)

// Position is a place in a shard's log.
type Position struct{ Epoch, LSN uint64 }

// Record is a user with its version, which is the position of its last write.
type Record struct {
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64

	Attributes       string // a JSON object in the normal form of package attributes; "" if the user has none
	Created, Updated int64  // by the leader's wall clock, in ms since 1970; 0 if unknown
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

	// The remaining fields are left out of the msgpack encoding, so that it stays the one that earlier releases have
	// stored.
	Before           Before `msgpack:"-"`
	Attributes       string `msgpack:"-"`
	Created, Updated int64  `msgpack:"-"`

	// Replaced is like Before, for the other indexes that the leader knew. It is a JSON object with an array under the
	// name of each, which has the old value if the write changes it: {"attributes.org":["acme"],"name":[]}.
	Replaced string `msgpack:"-"`
}

// RecordOf returns the state of the user after an entry. After a delete, only the id and the version are meaningful.
func RecordOf(e *Entry) Record {
	return Record{ID: e.ID, Name: e.Name, Email: e.Email, Group: e.Group, Epoch: e.Epoch, LSN: e.LSN,
		Attributes: e.Attributes, Created: e.Created, Updated: e.Updated}
}

// RecordText returns the bytes of a user that count towards MaxText.
func RecordText(r *Record) int { return len(r.Name) + len(r.Email) + len(r.Attributes) }

// EntryText is RecordText for the user after an entry, plus the old values that the entry carries.
func EntryText(e *Entry) int { return len(e.Name) + len(e.Email) + len(e.Attributes) + len(e.Replaced) }

// IsExtended reports whether a user has attributes or times, which releases before AttributesSince do not know.
func IsExtended(r *Record) bool { return r.Attributes != "" || r.Created != 0 || r.Updated != 0 }

// Change is a write as the client requested it. An update sets only the fields that Fields selects. The write takes
// effect only if the user matches Match and does not match Unless.
type Change struct {
	Request         RequestID
	Op              Op
	Fields          uint8
	ID, Name, Email string
	Group           int64
	Match, Unless   Condition

	Attributes string // in normal form: the merge patch of an Update, or the attributes of a Create or a Replace
	Created    int64  // with HasCreated

	Revision uint64  // of the constraints; set with Tokens, and in any request for a reservation (rule R70)
	Tokens   []Token // for the unique values that the user gains
}

// NeedsAttributes reports whether a change uses something that AttributesSince introduced.
func NeedsAttributes(op Op, attributes string) bool { return op == Replace || attributes != "" }

// Reply is the response to a request: either a Refusal with its Reason, or a Result.
type Reply struct {
	Refusal Refusal
	Reason  string
	Result  Result
	Record  Record
	Field   string // for the results from Unreserved on: the field or attribute concerned
	Touched int    // how many nodes took part in serving the request
	Users   uint64 // for a count: the number of users in the shard

	// Detail may say more about Field. For Unreserved, it lists all values that need a token. For an array, it has the
	// index of the element that is Taken, or for NotString what is expected.
	Detail string

	Changes *Changes // for a read of the change feed
}

// Caller is the node's opaque handle for the receiver of a response. The state machines only compare and return it.
type Caller any

// ConditionKind says how a precondition matches users. The zero value means that there is no precondition.
type ConditionKind uint8

// The kinds of precondition.
const (
	AnyVersion ConditionKind = iota + 1 // matches any user that exists
	OneOf                               // matches a user whose version is in Condition.Versions; none if that is empty
)

// Condition matches a user by its version. It represents an If-Match or an If-None-Match header (RFC 9110, sections
// 13.1.1 and 13.1.2).
type Condition struct {
	Kind     ConditionKind
	Versions []Position
}

// Unmet identifies the precondition that failed. The zero value means that none did.
type Unmet uint8

// The preconditions that can fail.
const (
	MatchUnmet  Unmet = iota + 1 // If-Match
	UnlessUnmet                  // If-None-Match
)

// Weigh evaluates the preconditions If-Match (match) and If-None-Match (unless) against the current record, whose id is
// empty if the user does not exist. It returns the first precondition that fails, in the order of RFC 9110, section
// 13.2.2, or 0 if both hold.
func Weigh(match, unless Condition, current Record) Unmet {
	version := Position{Epoch: current.Epoch, LSN: current.LSN}
	matches := func(c Condition) bool {
		listed := c.Kind == OneOf && slices.Contains(c.Versions, version)
		return current.ID != "" && (c.Kind == AnyVersion || listed)
	}

	if match.Kind != 0 && !matches(match) {
		return MatchUnmet
	}
	if unless.Kind != 0 && matches(unless) {
		return UnlessUnmet
	}

	return 0
}

// Origin says where a read of a shard's changes begins.
type Origin = uint8

// The origins.
const (
	FromPosition Origin = iota // after a given position
	FromNow                    // at the end of the committed log, so the read returns only that position
	FromOldest                 // at the oldest write that the replica still has
)

// ChangesQuery asks a replica for the committed writes that follow a position in its log.
type ChangesQuery struct {
	Origin   Origin
	After    Position // with FromPosition: the last write that the consumer has; zero before the first write
	MaxBytes int      // size limit: the write that reaches it is the last one returned (see ChangeSize)
}

// ChangesState is the outcome of a ChangesQuery.
type ChangesState = uint8

// The outcomes. Expired and Diverged are gaps: the consumer cannot continue from its position (rule R52).
const (
	ChangesFound       ChangesState = iota // the entries, if any, follow the position directly
	ChangesUnavailable                     // the replica cannot serve now
	ChangesExpired                         // the replica no longer has the write that follows the position
	ChangesDiverged                        // the position is not in the replica's log
)

// Changes is a replica's response to a ChangesQuery.
type Changes struct {
	State ChangesState

	// From is the position just before the first of Entries. With the origin FromPosition it is the query's After; with
	// the other origins the replica chooses it.
	From Position

	// Horizon is where the replica's log ended when the query arrived. All writes up to it are committed, and they
	// include every write that was acknowledged before the query arrived (rule R51).
	Horizon Position

	Entries []Entry // consecutive, and none beyond Horizon

	// History lists the first position of each epoch in the log. The node uses it to validate older writes that it
	// reads from disk. It is not sent to the gateway.
	History []Position
}

// ChangeSize returns an upper bound on the bytes that an entry adds to a response.
func ChangeSize(e *Entry) int { return 90 + len(e.ID) + EntryText(e) }

// HiddenAttributes is the error for a client of an earlier release that requests a user with attributes (rule R66).
func HiddenAttributes(id string) string {
	return "user " + id + " has attributes, which this gateway's release does not support; upgrade the gateway"
}
