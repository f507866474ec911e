package api

// LossPath is the route that accepts a loss.
const LossPath = "/admin/loss"

// LossRequest is the body of POST /admin/loss.
type LossRequest struct {
	Shards []int `json:"shards,omitempty"` // none means all
	DryRun bool  `json:"dryRun,omitzero"`
	Force  bool  `json:"force,omitzero"` // give up the copies on the nodes in LostShard.Absent
}

// LossResult is the response to POST /admin/loss.
type LossResult struct {
	Shards []LostShard `json:"shards"`
	Next   []string    `json:"next"` // what to do about the shards that the request cannot resolve
	Notes  []string    `json:"notes"`
}

// LostShard is a shard of which no complete copy is reachable.
type LostShard struct {
	Shard  int         `json:"shard"`
	Copies []ShardCopy `json:"copies"`
	Remedy string      `json:"remedy"`           // wait, promote, salvage or revive
	Absent []string    `json:"absent,omitempty"` // the nodes that may have a better copy, which cannot be used
	Keep   *ShardCopy  `json:"keep,omitempty"`   // the copy that loses least; nil if none can be chosen yet

	// MinLostWrites counts the writes after Keep that other copies show. Any number of later ones may be lost too.
	MinLostWrites uint64 `json:"minLostWrites"`

	// LastWritesOnly means that Keep had every acknowledged write, but its last ones may be torn or garbled.
	LastWritesOnly bool `json:"lastWritesOnly,omitzero"`

	Acceptable bool `json:"acceptable"` // the request, unless it is a dry run, tries to let Keep lead
	Accepted   bool `json:"accepted"`

	// Returning means that the store of Keep is joining the cluster again. Repeat the request once it has.
	Returning bool `json:"returning,omitzero"`
}

// ShardCopy is what one node has of a shard.
type ShardCopy struct {
	Node         string `json:"node"`
	Store        string `json:"store,omitempty"` // the directory of a store that is not a member
	Role         string `json:"role"`            // leader, backup, witness, learner or former
	Health       string `json:"health"`          // see shard.CopyHealth
	Epoch        uint64 `json:"epoch"`
	LSN          uint64 `json:"lsn"`
	Users        uint64 `json:"users"`
	WitnessedLSN uint64 `json:"witnessedLsn,omitempty"` // the last write that the node stores as a witness
}

// OneDiskPath is the route that lets shards continue on one disk.
const OneDiskPath = "/admin/one-disk"

// OneDisk is the response of OneDiskPath.
type OneDisk struct {
	Shards []int         `json:"shards"` // those that were waiting for a second disk
	Silent []NodeFailure `json:"silent"` // the nodes that did not respond
}
