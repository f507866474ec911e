package shard

// Position is a place in a shard's log. The LSN alone does not identify a write: if a leader fails before it has
// replicated a write, its successor gives the same LSN to another one, in a later epoch.
type Position struct{ Epoch, LSN uint64 }

// ComparePositions orders two positions in a shard's history, like cmp.Compare. It compares epochs before LSNs. The
// leader of a later epoch had every acknowledged write of earlier epochs, so a write that only the earlier log has was
// never acknowledged.
func ComparePositions(a, b Position) int {
	switch {
	case a == b:
		return 0
	case a.Epoch < b.Epoch, a.Epoch == b.Epoch && a.LSN < b.LSN:
		return -1
	}

	return +1
}

// Record is the current state of a user.
type Record struct {
	ID, Name, Email string
	Group           int64

	// Epoch and LSN are the user's version: the position of its last write.
	Epoch, LSN uint64

	Attributes       string // a JSON object in the normal form of package attributes; "" if the user has none
	Created, Updated int64  // by the leader's wall clock, in ms since 1970; 0 if unknown
}

// Entry is one write in a shard's log. It has the whole user as it is after the write, and not the Change that was
// requested. So only the leader evaluates a change, and all replicas store the same user.
type Entry struct {
	Request         RequestID // lets any replica that becomes the leader recognize a retry
	Result          Result    // Created, Updated or Deleted
	ID, Name, Email string
	Group           int64
	Epoch, LSN      uint64 // the entry's position, which becomes the user's version

	// Wall is the leader's wall clock when it sequenced the write, in ms since 1970. It dates the write in the change
	// feed and for the retention of events. It never orders writes.
	Wall int64

	// The fields above are stored as a msgpack array, so they must keep their order and types. The fields below came
	// later, and stay out of that array, so that it remains the one that earlier releases have stored.
	//
	// Before and Replaced have the indexed values that the write replaces, so that a replica can remove their index
	// records without reading the user. Replaced is a JSON object with an array for each index, which is empty if the
	// records stay: {"attributes.org":["acme"],"name":[]}. In an erasure, it is the user's id.

	Before           Before `msgpack:"-"` // for the email and group indexes
	Attributes       string `msgpack:"-"` // as in Record
	Created, Updated int64  `msgpack:"-"` // as in Record
	Replaced         string `msgpack:"-"` // for the other indexes that the leader knew

	// Edits is a digest of the change's edits, or 0 if it had none. The user does not show what was added to it, so only
	// this tells a retry from another write with the same request id (rule R122).
	Edits uint32 `msgpack:"-"`
}

// RecordOf returns the state of the user after an entry. After a delete, only the id and the version are meaningful.
func RecordOf(e *Entry) Record {
	return Record{
		ID:         e.ID,
		Name:       e.Name,
		Email:      e.Email,
		Group:      e.Group,
		Epoch:      e.Epoch,
		LSN:        e.LSN,
		Attributes: e.Attributes,
		Created:    e.Created,
		Updated:    e.Updated,
	}
}

// RecordText returns the bytes of a user that count towards MaxText.
func RecordText(r *Record) int { return len(r.Name) + len(r.Email) + len(r.Attributes) }

// EntryText returns the bytes of text in an entry: those of its user, and the replaced values.
func EntryText(e *Entry) int { return len(e.Name) + len(e.Email) + len(e.Attributes) + len(e.Replaced) }

// IsExtended reports whether a user has attributes or times.
func IsExtended(r *Record) bool { return r.Attributes != "" || r.Created != 0 || r.Updated != 0 }
