package api

import (
	"slices"
	"time"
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

	Late *Lateness `json:"late,omitempty"` // as in NodeOverview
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
	if running := slices.IndexFunc(o.Moves, func(m ReplicaMove) bool { return m.Phase != "" }); running >= 0 {
		return o.Moves[running]
	}

	return o.Moves[0]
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
	// EndsDowngrade is always false. The API's schema requires it.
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

// InitPath is the route that founds a cluster.
const InitPath = "/admin/init"

// Init is the response of InitPath.
type Init struct {
	Founded bool `json:"founded"` // false if the cluster existed already
}
