// Package textapi declares the JSON responses of the text commands with which a gateway inspects and changes a
// cluster's nodes and indexes. Any node responds to STATUS, and to the others once it has learned the views.
//
//	STATUS                                        Status
//	NODES                                         Nodes
//	MOVES                                         a list of Progress
//	CHANGE [DRYRUN] ADD name host:port            ChangeResult
//	CHANGE [DRYRUN] DRAIN name                    ChangeResult
//	CHANGE [DRYRUN] REPLACE old name host:port    ChangeResult
//	CHANGE [DRYRUN] ADDRESS name host:port [SWAP] ChangeResult
//	CHANGE [DRYRUN] CANCEL                        ChangeResult
//	CHANGE [DRYRUN] REBALANCE                     ChangeResult
//	COPIES                                        Copies
//	REVIVE member store                           ChangeResult, without After
//	PROMOTE shard epoch name                      ChangeResult, without After
//	INDEX LIST                                    IndexList
//	INDEX SAMPLE                                  IndexSample
//	INDEX ESTIMATE name                           IndexSample, as if the cluster had that index
//	INDEX CREATE name                             IndexResult
//	INDEX DROP name                               IndexResult
//	UNIQUE LIST                                   UniqueList
//	UNIQUE SAMPLE field                           IndexSample, as if the field were unique
//	UNIQUE CREATE field                           IndexResult, with UniqueList's revision
//	UNIQUE DROP field                             IndexResult, likewise
//
// ADD and REPLACE take the new node's zone as an optional last argument.
//
// CHANGE, CREATE and DROP respond once the change is in the cluster state, or after ChangeTimeout. They do not wait for
// the replicas to move, to build an index, or to check a constraint.
package textapi

import (
	"time"

	"tandem/shard"
)

// ChangeTimeout is how long a node tries to get a change into the cluster state.
const ChangeTimeout = 3 * time.Second

// Nodes is the response to NODES.
type Nodes struct {
	Revision  uint64     `json:"revision"` // increases with every change; 0 if the nodes have never changed
	Index     uint64     `json:"index"`    // Raft index of the state described; a higher one is more recent
	Nodes     []Node     `json:"nodes"`
	Ring      []string   `json:"ring"` // node names in ring order, as it will be after the running operation
	Operation *Operation `json:"operation,omitempty"`

	Zones []shard.ZoneRisk `json:"zones,omitempty"` // as they will be after the running operation
}

// Node describes one node of the cluster.
type Node struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Zone    string `json:"zone,omitempty"`
	Status  string `json:"status"` // joining, active or leaving
	Member  bool   `json:"member"` // false until a joining node's store has a vote in Raft
	Leads   int    `json:"leads"`
	Backs   int    `json:"backs"`
	Target  int    `json:"target"` // how many replicas the node will hold after the operation
}

// Operation describes a change of the cluster's nodes that is running or planned.
type Operation struct {
	Kind      string `json:"kind"`                // add, drain, replace or rebalance
	Cancelled bool   `json:"cancelled,omitempty"` // the operation is being undone; Joining and Leaving are swapped
	Healing   bool   `json:"healing,omitempty"`   // a rebalance that the cluster has begun, as a node died or returned
	Joining   string `json:"joining,omitempty"`
	Leaving   string `json:"leaving,omitempty"`
	Replicas  int    `json:"replicas"` // how many replicas the operation moves in all
	// Moves has the remaining moves, in order. A move is left out as soon as the shard's view has the new node, even if
	// that node's replica is still being repaired.
	Moves []Move `json:"moves"`

	// Waiting says what keeps the next step from being taken, if that is known from the cluster state. Short waits are
	// normal.
	Waiting string `json:"waiting,omitempty"`
}

// Move is the transfer of one replica.
type Move struct {
	Shard  int    `json:"shard"`
	From   string `json:"from"`
	To     string `json:"to"`
	Active bool   `json:"active,omitempty"` // the shard is being copied to the node To
}

// Progress describes a running move of a shard that the responding node leads. The new replica, on the node To, is
// called the learner.
type Progress struct {
	Move
	Phase     string  `json:"phase"`             // connecting, snapshot, log or cutover
	Users     uint64  `json:"users"`             // number of users in the shard
	SentUsers uint64  `json:"sentUsers"`         // in the snapshot phase: users that the learner has stored
	Lag       uint64  `json:"lag"`               // writes that the learner has not stored
	Seconds   float64 `json:"seconds"`           // time since the move began
	Stalled   string  `json:"stalled,omitempty"` // why the move makes no progress
}

// ChangeResult is the response to CHANGE. If Error is set, Code is the only other field that is set.
type ChangeResult struct {
	Error string `json:"error,omitempty"`
	Code  string `json:"code,omitempty"`

	After   *Nodes `json:"after,omitempty"`   // the cluster right after the change
	Applied bool   `json:"applied,omitempty"` // false for a dry run

	// Upgrades means that the change activates protocol version 4, after which no node can be downgraded.
	Upgrades bool `json:"upgrades,omitempty"`
}

// Values of ChangeResult.Code and IndexResult.Code.
const (
	Invalid     = "invalid"     // the command is malformed
	Refused     = "refused"     // the change is impossible now; nothing has changed
	Unavailable = "unavailable" // this node cannot make the change, but another may; nothing has changed
	Uncertain   = "uncertain"   // the change was proposed, and may still take effect
)

// IndexList is the response to INDEX LIST.
type IndexList struct {
	Revision uint64  `json:"revision"` // increases with every change; 0 if the cluster never had an index
	Indexes  []Index `json:"indexes"`  // email and group, and any other that is enabled or has records

	Unsupported string `json:"unsupported,omitempty"` // why the cluster cannot have indexes yet

	// FieldsUnsupported is like Unsupported, for the indexes other than email and group. Earlier releases report none.
	FieldsUnsupported string `json:"fieldsUnsupported,omitempty"`

	// NestedUnsupported is the same for the indexes on nested attributes.
	NestedUnsupported string `json:"nestedUnsupported,omitempty"`
}

// Index describes one index on the responding node.
type Index struct {
	Name     string         `json:"name"`
	Enabled  bool           `json:"enabled"`
	Replicas []IndexReplica `json:"replicas"` // one for each replica on the node, in shard order
}

// IndexReplica describes the state of an index in one replica of a shard.
type IndexReplica struct {
	Shard    int     `json:"shard"`
	Leads    bool    `json:"leads"`
	Progress float64 `json:"progress"` // the fraction of the replica's users that is indexed so far
	Ready    bool    `json:"ready"`    // the index serves queries
	Users    uint64  `json:"users"`    // number of users in the replica
	Bytes    uint64  `json:"bytes"`    // size of the index in table files, which excludes recent writes
}

// IndexSample is the response to INDEX SAMPLE. It gives the size in bytes of a sample of the node's users, from
// which the size of an index can be projected. The sizes on disk are estimates for one replica, after compaction.
type IndexSample struct {
	Users   uint64            `json:"users"`
	JSON    uint64            `json:"json"`
	Stored  uint64            `json:"stored"`  // size of the users on disk, without indexes
	Indexes map[string]uint64 `json:"indexes"` // size of each index on disk, by name

	// Exempt counts the users that need no reservation, by unique field. Earlier releases report none.
	Exempt map[string]uint64 `json:"exempt,omitempty"`

	// Further counts the reservations that arrays need beyond one for each user.
	Further map[string]uint64 `json:"further,omitempty"`
}

// IndexResult is the response to INDEX CREATE and INDEX DROP.
type IndexResult struct {
	Error string `json:"error,omitempty"`
	Code  string `json:"code,omitempty"` // with Error: Invalid, Refused, Unavailable or Uncertain

	Revision uint64 `json:"revision"` // IndexList.Revision after the command
	Changed  bool   `json:"changed"`  // false if the index already was as requested
}
