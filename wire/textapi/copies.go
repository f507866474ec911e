package textapi

import "tandem/shard"

// Copies is the response to COPIES: what a node has of each shard, and the cluster state as far as it knows it.
type Copies struct {
	Member uint64            `json:"member"` // the id of the node's store, which need not be one of Members
	Copies []shard.KnownCopy `json:"copies"` // by shard

	Dir     string  `json:"dir,omitempty"`     // the data directory
	LeftOut bool    `json:"leftOut,omitempty"` // the store has met a recovery that it predates
	Stores  []Store `json:"stores,omitempty"`  // those that are set aside, newest first

	Current  bool         `json:"current"` // the node has learned the state, and is in contact with a majority
	Index    uint64       `json:"index"`   // Raft index of the state; a higher one is more recent
	Version  uint64       `json:"version"` // the active protocol version
	Members  []uint64     `json:"members"` // by node
	Views    []shard.View `json:"views"`   // by shard
	Learners []int        `json:"learners"`
	Moving   bool         `json:"moving,omitempty"` // an operation or a healing is running
	Moved    bool         `json:"moved,omitempty"`  // one has ever begun, so any node may have former copies

	Replaced  []uint64 `json:"replaced,omitempty"`  // the former members
	Recovered uint64   `json:"recovered,omitempty"` // the epoch of the latest "node recover"
}

// Store describes a store that no process runs on. It is also the output of "node copies".
type Store struct {
	Path      string            `json:"path"`
	Member    uint64            `json:"member"`
	Recovered uint64            `json:"recovered,omitempty"` // the epoch of the latest "node recover" that it knows
	Copies    []shard.KnownCopy `json:"copies"`              // by shard; none if the store is too corrupt to be opened
}
