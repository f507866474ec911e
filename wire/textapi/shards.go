package textapi

import "time"

// Replica is an element of the response to SHARDS: the status of a local replica.
type Replica struct {
	Shard      int    `json:"shard"`
	Role       string `json:"role"`
	Peer       string `json:"peer"`
	Epoch      uint64 `json:"epoch"`
	InSync     bool   `json:"inSync"`
	LSN        uint64 `json:"lsn"`
	Users      uint64 `json:"users"`
	Bytes      uint64 `json:"bytes"`            // size on disk, including the writes that RocksDB has yet to get
	RawBytes   uint64 `json:"rawBytes"`         // Bytes before compression; only SHARDS sets the two
	Lag        uint64 `json:"lag,omitempty"`    // on a leader: writes that its backup has not stored
	NotServing bool   `json:"stands,omitempty"` // the replica must not serve requests now
	// Recovering means that it has not served for less time than a takeover may need at the measured lag.
	Recovering bool `json:"recovering,omitempty"`
	// Error is why the replica is not serving or cannot be read, or why the shard rejects writes.
	Error    string    `json:"error,omitempty"`
	Scrubbed time.Time `json:"scrubbed,omitzero"` // when the two replicas were last compared
	Differs  string    `json:"differs,omitempty"` // how the two replicas differ; "" if they do not

	Reservations uint64 `json:"reservations,omitempty"` // of unique values, including stale ones

	// These fields are empty while the replica is being moved to this node, and until the node has learned the views.
	Replication string    `json:"replication,omitempty"` // in_sync, witnessed or alone
	Copies      int       `json:"copies,omitempty"`      // usable copies of the latest writes
	Witness     string    `json:"witness,omitempty"`
	Since       time.Time `json:"since,omitzero"` // when this process learned that the shard is witnessed or alone
	// WhyAlone is why a leader has neither an in-sync backup nor a witness.
	WhyAlone string `json:"whyAlone,omitempty"`
	// NoTakeover is why a backup could not take over, even with the witness's writes.
	NoTakeover string `json:"noTakeover,omitempty"`

	Building map[string]float64 `json:"building,omitempty"` // the progress of each enabled index that is not ready
}

// Repair is an element of the response to REPAIR: the progress of one shard's repair.
type Repair struct {
	Shard       int     `json:"shard"`
	Backup      string  `json:"backup"`
	Snapshot    bool    `json:"snapshot"` // a snapshot is sent; the counts below are then in proportion to its users
	Done        uint64  `json:"done"`     // number of writes already repaired
	Remaining   uint64  `json:"toGo"`     // number of writes still to be sent
	Rate        float64 `json:"perSecond"`
	SecondsLeft float64 `json:"secondsLeft"`
	Waits       string  `json:"waits,omitempty"` // why the backup has postponed the snapshot
	NoRoom      bool    `json:"noRoom"`          // it waits for disk space
}
