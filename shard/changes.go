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
	MaxBytes int      // the read ends with the write that reaches this size (see ChangeSize)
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

	// From is the position that Entries follow. Unless the origin is FromPosition, the replica has chosen it.
	From Position

	// Horizon is the end of the log when the query arrived. It is committed, and no write that was acknowledged before
	// then lies beyond it (rule R51).
	Horizon Position

	Entries []Entry // consecutive, and none beyond Horizon

	// History is the log's history, with which the node checks older writes that it reads from disk. It is not sent.
	History []Position
}

// ChangeSize returns an upper bound on the bytes that an entry adds to a response.
func ChangeSize(e *Entry) int { return 90 + len(e.ID) + len(e.Name) + len(e.Email) }
