package api

import "time"

// Finding is something that is wrong, and what an operator can do about it.
type Finding struct {
	Severity string `json:"severity"` // degraded or down
	What     string `json:"what"`
	Action   string `json:"action"`
}

// How a cluster is as a whole.
const (
	HealthOK       = "well"
	HealthDegraded = "degraded" // all is served, and something wants an operator
	HealthDown     = "down"     // some users are not served
)

// OneReplicaStatus is a node's count of the time on one replica; see shard.OneReplica.
type OneReplicaStatus struct {
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
	LedShardSeconds float64   `json:"ledShardSeconds"`
}

// OneReplicaOverview is the time during which some shard of the cluster had no backup in sync.
type OneReplicaOverview struct {
	Node            string    `json:"node"` // that counted it
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
}

// Overview is the whole cluster as an operator wants to see it: GET /status answers it, and the console shows it.
type Overview struct {
	At         time.Time       `json:"at"`
	Health     string          `json:"health"` // well, degraded or down
	Build      string          `json:"build"`  // of the gateway
	Findings   []Finding       `json:"wrong"`
	Exposures  []string        `json:"open"` // what strangers could do, by process; that is no fault
	Nodes      []NodeOverview  `json:"nodes"`
	Shards     []ShardOverview `json:"shards"`
	Changes    []ViewChanges   `json:"changes"` // of views, the newest first
	Operations []OperationRate `json:"operations"`

	OneReplica *OneReplicaOverview `json:"oneReplica,omitempty"` // nil if no node reports it
}

// NodeOverview is a node: what it says of itself, and how it is seen from here.
type NodeOverview struct {
	Name          string        `json:"name"`
	State         string        `json:"state"` // live, suspect or dead
	Reason        string        `json:"reason,omitempty"`
	Build         string        `json:"build,omitempty"`
	Leads         int           `json:"leads"`
	Backs         int           `json:"backs"`
	FailingChecks []CheckResult `json:"lacks"` // the checks that do not hold
	Disk          DiskStatus    `json:"disk"`
	Repair        RepairStatus  `json:"repair"`

	OneReplica *OneReplicaStatus `json:"oneReplica,omitempty"` // nil if the node does not report it
}

// DiskStatus is what a node says of its disk, in bytes.
type DiskStatus struct {
	State string `json:"state"`
	Free  uint64 `json:"free"`
	Size  uint64 `json:"size"`
}

// RepairStatus is how far a node's copies are brought in sync again. Done is 1 when all are.
type RepairStatus struct {
	Shards      int     `json:"shards"` // that are not in sync
	Done        float64 `json:"done"`
	ToGo        uint64  `json:"toGo"` // writes, as far as they are known
	SecondsLeft float64 `json:"secondsLeft"`
}

// ShardOverview is a shard, as the views and its leader have it.
type ShardOverview struct {
	Shard  int    `json:"shard"`
	Leader string `json:"leader"`
	Backup string `json:"backup"`
	InSync bool   `json:"inSync"`
	Epoch  uint64 `json:"epoch"`
	LSN    uint64 `json:"lsn"`
	Users  uint64 `json:"users"`
	Lag    uint64 `json:"lag"` // writes that the backup has not stored
	Served bool   `json:"served"`
	Reason string `json:"reason,omitempty"` // why it is not, or why its backup does not store
	// its leader did not report it, so Users is 0 whatever the shard holds
	UsersUnknown bool `json:"usersUnknown,omitempty"`
	// it is not served, for so short a time that its leadership may just be moving
	Moving bool `json:"moving,omitempty"`

	Scrubbed time.Time `json:"scrubbed,omitzero"` // when its two replicas were last compared
	Differs  string    `json:"differs,omitempty"` // how they differ
}

// ViewChanges is a change of the views of some shards at once.
type ViewChanges struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
	Shards []int     `json:"shards"`
	Leader string    `json:"leader"`
	Backup string    `json:"backup"`
}

// OperationRate is how an operation went in the last seconds. Times are in seconds; they are 0 where there was none.
type OperationRate struct {
	Operation string  `json:"operation"`
	PerSecond float64 `json:"perSecond"`
	Failed    float64 `json:"failed"` // answers of 5xx a second
	P50       float64 `json:"p50"`
	P95       float64 `json:"p95"`
	P99       float64 `json:"p99"`
}
