package textapi

import "tandem/shard"

// Copies is the response to COPIES: what a node has of each shard, and the cluster state as far as it knows it.
type Copies struct {
	Member   uint64            `json:"member"`   // the id of the node's store, which need not be one of Members
	Copies   []shard.KnownCopy `json:"copies"`   // by shard
	SetAside int               `json:"setAside"` // the number of stores that the node has set aside

	Current  bool         `json:"current"` // the node has learned the state, and is in contact with a majority
	Index    uint64       `json:"index"`   // Raft index of the state; a higher one is more recent
	Version  uint64       `json:"version"` // the active protocol version
	Members  []uint64     `json:"members"` // by node
	Views    []shard.View `json:"views"`   // by shard
	Learners []int        `json:"learners"`

	Recovered uint64 `json:"recovered,omitempty"` // the epoch of the latest "node recover"

	// VersionPending means that a later version than Version may become active without any further upgrade.
	VersionPending bool `json:"versionPending,omitempty"`
}
