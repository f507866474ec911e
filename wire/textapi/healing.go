package textapi

// Healing says what becomes of the replicas of a node that is dead, or has returned. Only the Raft leader lists these
// in STATUS.
type Healing struct {
	Node    string `json:"node"`
	State   string `json:"state"`
	Seconds int64  `json:"seconds,omitempty"` // until HealingPending or HealingReturned ends
	Reason  string `json:"reason,omitempty"`  // why the replicas cannot move, although it is time
}

// Values of Healing.State.
const (
	HealingOff      = "off"      // --heal-after is "never"
	HealingPending  = "pending"  // the node has not been silent for long enough
	HealingWaiting  = "waiting"  // it has, but something is in the way
	HealingRunning  = "running"  // its replicas are being rebuilt on other nodes
	HealingDone     = "done"     // it has no replicas, and is still silent
	HealingReturned = "returned" // it responds again, and has yet to get its share
)
