package load

import "time"

// Event is something that happens to the cluster in a run: a fault, or its end.
type Event struct {
	At   time.Duration `json:"at"`
	Took time.Duration `json:"took"`
	Kind string        `json:"kind"`
	Text string        `json:"text"`
	Node string        `json:"node,omitempty"`
	Err  string        `json:"error,omitempty"`
	Heal bool          `json:"heal,omitempty"` // it takes back what another one did
	Disk *DiskResult   `json:"disk,omitempty"` // what a trial of a disk has shown, with its last event

	Noisy *NoisyResult `json:"noisy,omitempty"` // likewise of a noisy trial
}

// DiskResult is what a trial of a disk has shown.
type DiskResult struct {
	Notes       []string      `json:"notes"`            // what was done exactly
	Hits        uint64        `json:"hits,omitempty"`   // calls that failed
	Exits       int           `json:"ended,omitempty"`  // how often the node ended by itself, and was started again
	MustReport  bool          `json:"must"`             // it has met what it must tell of
	Reported    string        `json:"named,omitempty"`  // the first line of its log that tells of it
	FalseReport string        `json:"false,omitempty"`  // the first line of its log that tells of damage where none was done
	Resync      time.Duration `json:"whole,omitempty"`  // from the last step until all was in sync
	ResyncError string        `json:"unsync,omitempty"` // why it was not in the end
	Abort       string        `json:"abort,omitempty"`  // the assertion of RocksDB that has ended the node
	Skipped     string        `json:"spared,omitempty"` // why its data was left as it was, so that this was no trial
	Wrong       []string      `json:"wrong,omitempty"`
}

// NoisyResult is the result of such a trial.
type NoisyResult struct {
	Kind        string       `json:"kind"`
	Killed      string       `json:"killed"`
	Replication *Replication `json:"replication"` // under noise, before the kill; nil if /status could not be read
	Probed      int          `json:"probed"`
	Unreadable  int          `json:"unreadable"` // of the probed users, while the node was down
}
