package api

import (
	"slices"
	"time"

	"tandem/shard"
)

// ClusterNodes is the response to GET /admin/nodes.
type ClusterNodes struct {
	Cluster   string         `json:"cluster"`
	Shards    int            `json:"shards"`
	TLS       bool           `json:"tls"`      // the nodes require certificates
	Revision  uint64         `json:"revision"` // increases with every change; 0 if the nodes have never changed
	Nodes     []ClusterNode  `json:"nodes"`
	Ring      []string       `json:"ring"` // node names in ring order, as they will be after Operation
	Operation *NodeOperation `json:"operation,omitempty"`
	Removed   []RemovedNode  `json:"removed,omitempty"` // only with ?removed=true, and only those that the gateway knows
}

// RemovedNode says whether the data directory of a node that has left the cluster is still needed.
type RemovedNode struct {
	Name      string    `json:"name"`
	Deletable bool      `json:"deletable"`
	Reasons   []Finding `json:"reasons,omitempty"` // why it is not
}

// ClusterNode describes one node.
type ClusterNode struct {
	Name      string  `json:"name"`
	Address   string  `json:"address"`
	Zone      string  `json:"zone,omitempty"`
	Status    string  `json:"status"` // joining, active or leaving
	Up        bool    `json:"up"`
	Reason    string  `json:"reason,omitempty"`  // why the node is not up
	Opening   bool    `json:"opening,omitempty"` // it is not up because it has yet to open its data
	Member    bool    `json:"member"`            // false until a joining node has a vote in Raft
	Leads     int     `json:"leads"`
	Backs     int     `json:"backs"`
	Target    int     `json:"target"` // how many replicas it will hold after the operation
	Bytes     uint64  `json:"bytes"`  // the size of its replicas; 0 if it is not up
	FreeBytes *uint64 `json:"freeBytes,omitempty"`

	// ReachedAt is where the node responded, if that is not Address, which the cluster has recorded.
	ReachedAt string `json:"reachedAt,omitempty"`
}

// NodeOperation is an unfinished change of the cluster's nodes, such as adding one. Its sizes and times are estimates.
type NodeOperation struct {
	Kind string `json:"kind"` // add, drain, replace or rebalance
	// Cancelled means that the operation is being undone, so the nodes in Joining and Leaving have traded places.
	Cancelled bool   `json:"cancelled,omitempty"`
	Joining   string `json:"joining,omitempty"`
	Leaving   string `json:"leaving,omitempty"`

	Healing bool `json:"healing,omitempty"` // a rebalance that the cluster has begun, as a node died or returned

	// An operation that was extended, for example because another node died, has further nodes.
	AlsoJoining []string `json:"alsoJoining,omitempty"`
	AlsoLeaving []string `json:"alsoLeaving,omitempty"`

	MovesDone   int     `json:"movesDone"`
	MovesLeft   int     `json:"movesLeft"`
	Repairs     int     `json:"repairs"` // replicas that have moved but are not in sync yet
	BytesDone   uint64  `json:"bytesDone"`
	BytesLeft   uint64  `json:"bytesLeft"`
	SecondsLeft float64 `json:"secondsLeft"`

	Moves   []ReplicaMove `json:"moves"`             // the remaining moves, in order
	Waiting string        `json:"waiting,omitempty"` // what the next step waits for; short waits are normal
	Stalled string        `json:"stalled,omitempty"` // why the operation makes no progress
	Action  string        `json:"action,omitempty"`  // what to do about Stalled

	ReplicasLeft float64       `json:"-"` // MovesLeft plus Repairs, minus the fraction of each that is already copied
	Idle         time.Duration `json:"-"` // since the gateway last saw progress
	IdleAction   string        `json:"-"` // what to do if Waiting lasts, if that is known
}

// NextMove returns the move that is running, or else the first one, or else the zero value.
func NextMove(o *NodeOperation) ReplicaMove {
	if len(o.Moves) == 0 {
		return ReplicaMove{}
	}

	return o.Moves[max(0, slices.IndexFunc(o.Moves, func(m ReplicaMove) bool { return m.Phase != "" }))]
}

// ReplicaMove is the transfer of one replica.
type ReplicaMove struct {
	Shard int     `json:"shard"`
	From  string  `json:"from"`
	To    string  `json:"to"`
	Bytes uint64  `json:"bytes"`
	Phase string  `json:"phase,omitempty"` // connecting, snapshot, log or cutover; "" until the move begins
	Done  float64 `json:"done"`            // from 0 to 1
}

// The values of NodeChange.Action.
const (
	ActionAdd        = "add"
	ActionDrain      = "drain"
	ActionReplace    = "replace"
	ActionRebalance  = "rebalance"
	ActionCancel     = "cancel"
	ActionSetAddress = "set-address"
)

// NodeChange is the body of POST /admin/nodes.
type NodeChange struct {
	Action  string `json:"action"`
	Node    string `json:"node,omitempty"` // an existing node
	Name    string `json:"name,omitempty"` // a new node
	Address string `json:"address,omitempty"`
	DryRun  bool   `json:"dryRun,omitzero"`
}

// NodeChangeResult is the response to POST /admin/nodes.
type NodeChangeResult struct {
	Applied bool         `json:"applied"` // false for a dry run
	Plan    NodePlan     `json:"plan"`
	After   ClusterNodes `json:"after"` // the cluster right after the change
}

// NodePlan is the estimated cost of a change of the cluster's nodes.
type NodePlan struct {
	Replicas int         `json:"replicas"`
	Bytes    uint64      `json:"bytes"`
	Seconds  float64     `json:"seconds"`
	Space    []NodeSpace `json:"space"`
	// EndsDowngrade means that after the change, no node can be downgraded to an earlier release.
	EndsDowngrade bool     `json:"endsDowngrade"`
	Notes         []string `json:"notes"`
}

// NodeSpace is the disk space that a change takes on one node.
type NodeSpace struct {
	Node        string  `json:"node"`
	Replicas    int     `json:"replicas"`
	Bytes       uint64  `json:"bytes"`
	NeededBytes uint64  `json:"neededBytes"`         // Bytes plus the WAL and a reserve
	FreeBytes   *uint64 `json:"freeBytes,omitempty"` // nil if the node is not reachable
}

// ClusterIndexes is the response to GET /admin/indexes.
type ClusterIndexes struct {
	Revision    uint64        `json:"revision"` // increases with every create and drop
	Shards      int           `json:"shards"`
	Users       uint64        `json:"users"` // extrapolated if some shard has no reachable replica
	Indexes     []IndexStatus `json:"indexes"`
	Unreachable []NodeFailure `json:"unreachable"` // the nodes that did not report; their replicas are not counted

	Unique         []ConstraintStatus `json:"unique"`
	UniqueRevision uint64             `json:"uniqueRevision"` // like Revision, for Unique
}

// IndexList names the enabled indexes and constraints, as --indexes does.
func IndexList(all ClusterIndexes) (names []string) {
	for _, index := range all.Indexes {
		if index.State != IndexOff && index.State != IndexDropping {
			names = append(names, index.Name)
		}
	}
	for _, c := range all.Unique {
		if c.State != ConstraintDropping {
			names = append(names, c.Field+shard.UniqueSuffix)
		}
	}

	return names
}

// IndexStatus describes one index. Only email and group have one while they are off.
type IndexStatus struct {
	Name          string  `json:"name"`
	State         string  `json:"state"`
	Done          float64 `json:"done"`          // mean progress of all replicas, from 0 to 1
	ReadyReplicas int     `json:"readyReplicas"` // the replicas on which the index is ready; each shard has two
	ReadyShards   int     `json:"readyShards"`   // the shards with at least one ready replica
	Bytes         uint64  `json:"bytes"`         // the index's size in RocksDB's files, summed over all replicas
}

// The values of IndexStatus.State.
const (
	IndexOff      = "off"
	IndexBuilding = "building"
	IndexPartial  = "partial" // ready on every replica that has reported, but some replicas have not reported
	IndexReady    = "ready"
	IndexDropping = "dropping" // disabled, but some replica has not deleted it yet
)

// NodeFailure names a node that did not respond to a query, and gives the reason.
type NodeFailure struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// IndexChange is the response to PUT and DELETE /admin/indexes/{name}, and likewise /admin/unique/{field}.
type IndexChange struct {
	Applied    bool             `json:"applied"`  // false for a dry run
	Changed    bool             `json:"changed"`  // false if the index was already enabled, or already dropped
	Revision   uint64           `json:"revision"` // GET /admin/indexes shows the change from this revision on
	Projection *IndexProjection `json:"projection,omitempty"`
}

// IndexProjection is the disk space that a cluster would need with an index, on both replicas and after compaction.
type IndexProjection struct {
	Users      uint64  `json:"users"`
	JSONBytes  uint64  `json:"jsonBytes"`  // the size of all users, encoded as JSON
	IndexBytes uint64  `json:"indexBytes"` // the size of this index, or of this constraint's reservations
	TotalBytes uint64  `json:"totalBytes"` // the size of the users, all indexes and reservations, and retained events
	Ratio      float64 `json:"ratio"`      // TotalBytes / JSONBytes; 0 without users
	NeedsForce bool    `json:"needsForce"`
	Warning    string  `json:"warning,omitempty"` // see shard.JudgeSpace
}

// ClusterPurge is the response to PUT /purge/{id}.
type ClusterPurge struct {
	Nodes []NodePurge `json:"nodes"`
}

// NodePurge is the progress of a purge on one node.
type NodePurge struct {
	Name       string   `json:"name"`
	State      string   `json:"state"`
	Detail     string   `json:"detail,omitempty"`
	NotCovered []string `json:"notCovered,omitempty"`
}
