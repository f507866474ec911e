package shard

// Mark records in a data directory that one copy of a shard is corrupt. Each copy that a store creates gets a number
// that is unique within the store.
type Mark struct {
	Store  uint64 `json:"store"` // member id of the store that has the copy; its generation is ignored
	Copy   uint32 `json:"copy"`
	Reason string `json:"reason"`

	// Accepting means that an operator has run "node accept-loss", which is replacing the corrupt copy with the users
	// that are still readable. Such a mark applies whatever the copy's number is.
	Accepting bool `json:"accepting,omitempty"`
}

// MarkHolds reports whether a mark applies to a copy of a shard. at is the copy's number, and self is the member id of
// its store. A mark does not apply if it is for a copy that has been dropped, or for another store, as can happen in a
// restored directory.
func MarkHolds(m Mark, self uint64, at uint32) bool {
	return StoreOf(m.Store) == StoreOf(self) && (m.Copy == at || m.Accepting) && m.Reason != ""
}

// NextOpen says how to open a store after the given number of attempts have failed on corruption. The first attempt is
// strict, and fails on any unreadable file. The second is lenient, and reports such a file only when it is read. After
// two failures ok is false, and a new store must replace this one. Other failures, such as a locked directory or an
// unresponsive disk, do not mean corruption and must not be counted.
func NextOpen(failed int) (lenient, ok bool) { return failed > 0, failed < 2 }
