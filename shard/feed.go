package shard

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

	// LastErasure is an LSN that no erasure up to Horizon exceeds. The node waits until its disk has that one, because it
	// must withhold the erased users of those older writes. It is not sent either.
	LastErasure uint64
}

// entryOverhead is an upper bound on the encoded size of an entry, apart from its id and its text.
const entryOverhead = 90

// ChangeSize returns an upper bound on the bytes that an entry adds to a response.
func ChangeSize(e *Entry) int { return entryOverhead + len(e.ID) + EntryText(e) }
