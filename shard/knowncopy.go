package shard

// CopyHealth is the state of what a node has of a shard. The values appear in JSON.
type CopyHealth string

// The values of CopyHealth.
const (
	CopyIntact      CopyHealth = "intact"      // it has every write up to its position, which is zero if it is empty
	CopySalvaged    CopyHealth = "salvaged"    // it is what "node accept-loss" could read of a corrupt copy
	CopyCorrupt     CopyHealth = "corrupt"     // its position and users are those that can still be read
	CopyUnmeasured  CopyHealth = "unmeasured"  // it is corrupt, and the node is still finding out what can be read
	CopyUnknown     CopyHealth = "unknown"     // measuring it has failed, so it may have anything
	CopyDiscarded   CopyHealth = "discarded"   // an operator has run "node discard" on it
	CopyLost        CopyHealth = "lost"        // the node runs on a store that is not its member's
	CopyUnreachable CopyHealth = "unreachable" // the node does not respond, so it may have anything
)

// KnownCopy is what one node has of a shard.
type KnownCopy struct {
	Shard int

	// Absent means that the node has nothing of the shard. Health is then CopyIntact, as for an empty copy, because
	// released gateways take any other value for a fault.
	Absent bool `json:",omitempty"`

	Health CopyHealth
	At     Position // its last write
	Users  uint64
	Suffix Position // the last write that the node stores as a witness

	Moving   bool `json:"-"` // replicas have changed nodes, so a node without a role may have a former copy
	Stranded bool // it is a backup that cannot be completed from the witness's suffix (rule R47)
	Doubtful bool `json:",omitempty"` // it may have lost its last writes, and awaits a comparison (rule R102)
}
