package load

import "time"

// Event is a fault that was injected during a run, or a step that undid a fault.
type Event struct {
	At   time.Duration `json:"at"`
	Took time.Duration `json:"took"`
	Kind string        `json:"kind"`
	Text string        `json:"text"`
	Node string        `json:"node,omitempty"`
	Err  string        `json:"error,omitempty"`
	Heal bool          `json:"heal,omitempty"` // the event undoes an earlier one

	Disk  *DiskResult  `json:"disk,omitempty"`  // set on the last event of a disk fault
	Noisy *NoisyResult `json:"noisy,omitempty"` // set on the last event of a kill while all disks are slow

	Resize *ResizeResult `json:"resize,omitempty"` // set on the event that ends a change of the cluster's nodes
}

// ResizeResult is the result of adding, draining or replacing a node.
type ResizeResult struct {
	Text    string        `json:"text"`
	At      time.Duration `json:"at"`      // when the preparations began, such as starting the new node
	End     time.Duration `json:"end"`     // when the operation had finished
	Took    time.Duration `json:"took"`    // from the request until the operation had finished
	Nodes   int           `json:"nodes"`   // the number of nodes, including the one that joined or left
	Moved   int           `json:"moved"`   // the number of replicas that moved to another node
	Minimum float64       `json:"minimum"` // the fewest replicas that must move: one node's share
	Kills   []string      `json:"kills,omitempty"`

	// The size of a drained node's data directory in bytes, before and after the drain.
	DiskBefore uint64 `json:"diskBefore,omitempty"`
	DiskAfter  uint64 `json:"diskAfter,omitempty"`
}

// DiskResult is the result of a trial that injects a disk fault into a node.
type DiskResult struct {
	Notes       []string      `json:"notes"`            // what each step did, such as which bit it flipped
	Hits        uint64        `json:"hits,omitempty"`   // the number of system calls that the fault affected
	Exits       int           `json:"ended,omitempty"`  // how often the node exited and was restarted
	MustReport  bool          `json:"must"`             // the node ran into the fault, so its log must report it
	Reported    string        `json:"named,omitempty"`  // the first log line that reports the fault
	FalseReport string        `json:"false,omitempty"`  // the first log line that reports corruption of intact data
	Resync      time.Duration `json:"whole,omitempty"`  // the time from the last step until all replicas were in sync
	ResyncError string        `json:"unsync,omitempty"` // why the replicas did not get back in sync
	Abort       string        `json:"abort,omitempty"`  // the RocksDB assertion that aborted the node
	Skipped     string        `json:"spared,omitempty"` // why the trial injected no fault, and so does not count
	Wrong       []string      `json:"wrong,omitempty"`
}

// NoisyResult is the result of a noisy trial, which kills a node while all disks are slowed down.
type NoisyResult struct {
	Kind        string       `json:"kind"`
	Killed      string       `json:"killed"`
	Replication *Replication `json:"replication"` // measured before the kill; nil if /status could not be read
	Probed      int          `json:"probed"`
	Unreadable  int          `json:"unreadable"` // probed users that could not be read while the node was down
}
