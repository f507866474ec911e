package textapi

// Healing says what becomes of the replicas of a node that is dead, or has returned. Only the Raft leader lists these
// in STATUS.
type Healing struct {
	Node    string `json:"node"`
	State   string `json:"state"`
	Sick    bool   `json:"sick,omitempty"`    // the node responds, but does not keep its replicas in sync
	Seconds int64  `json:"seconds,omitempty"` // until HealingPending or HealingReturned ends
	Reason  string `json:"reason,omitempty"`  // why the replicas cannot move, although it is time
}

// Values of Healing.State.
const (
	HealingOff      = "off"      // --heal-after is "never"
	HealingPending  = "pending"  // the node has not been silent or out of sync for long enough
	HealingWaiting  = "waiting"  // it has, but something is in the way
	HealingRunning  = "running"  // its replicas are being rebuilt on other nodes
	HealingDone     = "done"     // they have been, and it is still silent or sick
	HealingReturned = "returned" // it responds again, and has yet to get its share
)
