package wire

// Package shard has types and constants with the same names and values. They are declared again here, so that the
// protocol can be imported without the cluster's logic, and so that a change to the data model cannot alter a frame
// unnoticed. Package peer converts between the two.

// LogPosition is a position in a shard's log.
type LogPosition struct{ Epoch, LSN uint64 }

// Record is a user and its version, which is the log position of its latest write.
type Record struct {
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64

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
// index records.
type Before = struct {
	Known     bool
	EmailHash uint32
	Group     int64
}

// RequestID identifies a write across all its attempts.
type RequestID = [16]byte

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
	Erase   // records that a deleted user must never be restored
)

// Bits of Message.Fields: the user fields that an update changes, or that a filter compares.
const (
	HasName = 1 << iota
	HasEmail
	HasGroup
	HasAttributes // the record's attributes are a merge patch

	HasCreated // Replace sets the creation time to the record's
	_

	NoPrivate     // the caller may not write private attributes
	ErasesPrivate // Replace, or a patch that removes all attributes, does not keep the private ones
)

// Condition is a precondition on the version of the user that a write targets.
type Condition struct {
	Kind     uint8
	Versions []LogPosition
}

// Values of Condition.Kind. Zero means no precondition.
const (
	AnyVersion = iota + 1 // matches any existing user
	OneOf                 // matches a user with one of the listed versions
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

	// The remaining results name a field.
	Unreserved // the write lacks a valid token for the reservation with the record's id; without one, see Revision
	NotString  // the field would not be a string
	Taken      // the user of a Fence has the value, or another user has the value of a write
	Forbidden  // the write has NoPrivate, and the field is a private attribute in it
)

// NamesField reports whether a result is about one field, as all from Unreserved on are. Its Outcome then has no user:
// Record.Name is the name of the field, and Detail may say more.
func NamesField(result Result) bool { return result >= Unreserved }
