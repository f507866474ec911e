package views

import (
	"errors"

	"tandem/shard"
	"tandem/shard/index"
)

// State is the cluster state that the nodes agree on. It is the result of applying the Raft log up to Index, so equal
// indexes mean equal states on all nodes. It is immutable: applying an entry copies the slices that change. A store
// that has not joined yet has the zero State.
//
// Invariant: Views has one element for each shard. Members, Starts and Speaks have one for each node.
type State struct {
	Index       uint64   // Raft index; invariant: it never decreases, and grows whenever the state changes
	Version     uint64   // the cluster's active protocol version; invariant: it never decreases
	Incarnation [16]byte // identifies the cluster; invariant: it never changes

	// Views holds the view of each shard.
	//
	// Invariant: a view's leader and backup are two nodes that have members. A view changes only to a later epoch. An
	// out-of-sync backup becomes leader in the next epoch only if the view keeps its witness, if the leader's store
	// is replaced, or if a loss is accepted (rules R6, R13, R75).
	Views []shard.View

	// Members holds the member id of each node's store, or 0 for an empty slot or a node that has not joined. A member
	// votes in Raft unless it has lost its vote as a leaving node (rules R63, R64).
	//
	// Invariant: shard.NodeOf(Members[i]) is i or -1, and no member is also in Replaced. An id that is removed from
	// Members is added to Replaced.
	Members []uint64

	// Starts identifies, for each node, the latest process that started on the node's store. An element is zero until
	// the store's first start is recorded.
	//
	// Invariant: a member's start number never decreases (rule R23).
	Starts []Start

	Speaks []uint64 // for each node, the highest protocol version that its latest process supports

	// Replaced holds the ids of former members, which may never rejoin, and a recoveryMark for each recovery.
	//
	// Invariant: it is append-only, so the oldest come first.
	Replaced []uint64

	// Topology has nothing but zones until an operator first changes the nodes.
	//
	// Invariant: its revision grows whenever it changes. It has a slot for each node. A shard loses its learner only
	// in a new epoch (rule R34).
	Topology shard.Topology

	// Indexes and IndexedFields are the enabled secondary indexes, which every replica builds and maintains.
	//
	// Invariant: IndexRevision grows whenever either changes. It is 0 until the first index is enabled.
	Indexes       shard.IndexSet
	IndexedFields index.Fields
	IndexRevision uint64

	Constraints shard.Constraints
	Private     shard.Private
	Auth        shard.Auth
	Whereabouts []Whereabouts // at most one for each store

	Checkpoints []Checkpoint   // at most one for each node
	Tenures     []shard.Tenure // by shard
}

// ErrState means that an encoded State, or the content of a Raft log entry, is malformed.
var ErrState = errors.New("invalid cluster state record")
