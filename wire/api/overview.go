package api

import (
	"time"

	"tandem/shard"
	"tandem/shard/readiness"
)

// Finding is a fault in the cluster, and the action that an operator should take.
type Finding struct {
	Severity string `json:"severity"` // degraded or down
	What     string `json:"what"`
	Action   string `json:"action"`

	// Cause is the same for all findings of one problem, of which the first is its headline. A finding without a cause
	// is a problem of its own.
	Cause string `json:"cause,omitempty"`
}

// The values of Overview.Health.
const (
	HealthOK       = "well"
	HealthDegraded = "degraded" // all users are available, but something needs attention
	HealthDown     = "down"     // some users are unavailable
)

// OneReplicaStatus is one node's measurement of how long shards ran on a single replica; see shard.OneReplica.
type OneReplicaStatus struct {
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
	LedShardSeconds float64   `json:"ledShardSeconds"`
}

// OneReplicaOverview is the time during which some shard of the cluster had no backup in sync.
type OneReplicaOverview struct {
	Node            string    `json:"node"` // the node whose measurement this is
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
}

// Overview is the state of the whole cluster. GET /status returns it, and the console displays it.
type Overview struct {
	At         time.Time       `json:"at"`
	Health     string          `json:"health"` // well, degraded or down
	Build      string          `json:"build"`  // the gateway's build version
	Findings   []Finding       `json:"wrong"`
	Exposures  []string        `json:"open"` // a warning if tokens travel without TLS; no effect on Health
	Nodes      []NodeOverview  `json:"nodes"`
	Shards     []ShardOverview `json:"shards"`
	Changes    []ViewChanges   `json:"changes"` // newest first
	Operations []OperationRate `json:"operations"`

	OneReplica *OneReplicaOverview `json:"oneReplica,omitempty"` // nil if no node reports this measurement

	// Protocol is the cluster's active protocol, on which a rollback depends, or 0 if no node reports it.
	Protocol uint64 `json:"protocol,omitempty"`

	// ClockSkew is how many seconds the gateway's wall clock is ahead of the median of the nodes', or 0 if it is close.
	ClockSkew int64 `json:"clockSkewSeconds,omitempty"`

	LostWrites []Finding `json:"-"` // become part of Findings
	Expired    []Finding `json:"-"` // likewise; about certificates

	// Zones says what the loss of each zone would do. Hints has the same in words.
	Zones []shard.ZoneRisk `json:"zones,omitempty"`

	// Hints has next steps for the operator that are not faults, such as adding a node that is waiting for it.
	Hints []string `json:"hints,omitempty"`

	// Differences describes the settings that should be the same on every node but are not. It has no effect on Health,
	// because a difference may be intended.
	Differences []string `json:"differentSettings,omitempty"`

	// IndexedFields names the indexes other than email and group, ready or not.
	IndexedFields []string `json:"indexedFields,omitempty"`

	// BuildingIndexes has the progress, from 0 to 1, of each index that some replica is building. It has no effect on
	// Health.
	BuildingIndexes map[string]float64 `json:"buildingIndexes,omitempty"`

	// Unique has the unique constraints, without their examples, since the overview may be public. One that has
	// conflicts, or is being checked after a loss, is a finding.
	Unique []ConstraintStatus `json:"unique,omitempty"`

	Ring          []string       `json:"ring"`                    // the nodes in ring order after NodeOperation
	NodeOperation *NodeOperation `json:"nodeOperation,omitempty"` // nil unless the nodes are being changed

	// Aggregators has no effect on Health, because while an aggregator is down, the shards serve its reads.
	Aggregators []AggregatorOverview `json:"aggregators,omitempty"`
}

// NodeOverview combines a node's own report with what the gateway observes.
type NodeOverview struct {
	Name          string        `json:"name"`
	State         string        `json:"state"`                // live, suspect, dead or standby
	Membership    string        `json:"membership,omitempty"` // joining or leaving; "" for any other node
	Reason        string        `json:"reason,omitempty"`
	Build         string        `json:"build,omitempty"`
	Leads         int           `json:"leads"`
	Backs         int           `json:"backs"`
	FailingChecks []CheckResult `json:"lacks"`
	Disk          DiskStatus    `json:"disk"`
	Repair        RepairStatus  `json:"repair"`

	OneReplica *OneReplicaStatus `json:"oneReplica,omitempty"` // nil if the node does not report this measurement
	Usage      *NodeUsage        `json:"usage,omitempty"`      // likewise

	// EventRetention is the node's --event-retention: NoRetention if it keeps no events, and "" if that is unknown.
	EventRetention string `json:"eventRetention,omitempty"`

	ClockSkew int64 `json:"clockSkewSeconds,omitempty"` // as in Overview

	Healing *Healing  `json:"healing,omitempty"` // nil unless the node is dead or sick, or waits for its share
	Late    *Lateness `json:"late,omitempty"`    // nil unless it keeps being late for other nodes

	// Only the findings use these.
	Events     EventSpace      `json:"-"`
	Cause      readiness.Cause `json:"-"`
	InCluster  bool            `json:"-"` // it responds, and knows which cluster it belongs to
	LeftOut    bool            `json:"-"` // a recovery has left the node out, and no new store of it has joined
	Forked     bool            `json:"-"` // it was left out by a majority with a stale copy instead
	Mismatches []shard.Misfit  `json:"-"` // of the handshakes that are being rejected

	BadCertificate bool `json:"-"` // the node or the gateway rejects the other's certificate
	NoAddress      bool `json:"-"` // neither the roster nor the gateway's settings say where the node is

	BadPath    string   `json:"-"` // what is wrong with the path from this gateway, if the other nodes have no complaint
	LosesLarge []string `json:"-"` // the processes whose large packets to or from the node vanish
}

// Lateness says how a node keeps being late while others are prompt.
type Lateness struct {
	Symptom string   `json:"symptom"`
	To      []string `json:"to"` // the nodes that say so
}

// The values of Lateness.Symptom.
const (
	LateNetwork = "network"
	LateDisk    = "disk"
	LatePauses  = "pauses"
	LateLink    = "link" // the node and one other are late only for each other
)

// NodeUsage is what a node's process consumes.
type NodeUsage struct {
	CPUSeconds    float64 `json:"cpuSeconds"` // since the process started
	ResidentBytes int64   `json:"residentBytes"`
}

// Healing says what becomes of the replicas of a node that is dead, or has returned.
type Healing struct {
	State   string `json:"state"`             // off, pending, waiting, running, done or returned
	Seconds int64  `json:"seconds,omitempty"` // until the state pending or returned ends
	Detail  string `json:"detail"`            // the same in words, with the reason for any wait
}

// EventSpace is a node's report on the size of its retained events, in bytes.
type EventSpace struct {
	Bytes, MaxBytes uint64
	Room            *int64 // how much they can grow before the disk is short of room; nil if the node does not say
}

// NoRetention is the NodeOverview.EventRetention of a node that keeps no events.
const NoRetention = "0"

// DiskStatus is a node's report on its disk. Sizes are in bytes.
type DiskStatus struct {
	State string `json:"state"`
	Free  uint64 `json:"free"`
	Size  uint64 `json:"size"`
}

// RepairStatus is the progress of bringing a node's replicas back in sync. Done runs from 0 to 1.
type RepairStatus struct {
	Shards      int     `json:"shards"` // the number of shards whose backup on this node is out of sync
	Done        float64 `json:"done"`
	ToGo        uint64  `json:"toGo"` // the number of writes that those backups still lack, as far as is known
	SecondsLeft float64 `json:"secondsLeft"`

	Snapshots int `json:"snapshots,omitempty"` // how many of those shards need a snapshot

	// NoRoom is set while the node postpones a snapshot for lack of disk space, and says how much it needs.
	NoRoom string `json:"noRoom,omitempty"`
}

// ShardOverview combines a shard's view with its leader's report.
type ShardOverview struct {
	Shard   int    `json:"shard"`
	Leader  string `json:"leader"`
	Backup  string `json:"backup"`
	Learner string `json:"learner,omitempty"` // the node that is receiving a replica in order to replace the backup
	InSync  bool   `json:"inSync"`
	Epoch   uint64 `json:"epoch"`
	LSN     uint64 `json:"lsn"`
	Users   uint64 `json:"users"`
	Lag     uint64 `json:"lag"` // the number of writes that the backup has not stored yet
	Served  bool   `json:"served"`
	Reason  string `json:"reason,omitempty"` // why the shard is not served, or why its backup stores no writes

	// Replication says where the shard's writes are stored: in_sync (on both replicas), witnessed (on the leader and a
	// witness) or alone (on the leader only). The value is "unknown" if the backup is out of sync and no node has
	// reported whether there is a witness.
	Replication string    `json:"replication"`
	Witness     string    `json:"witness,omitempty"`    // the node that stores the writes that the backup lacks
	Since       time.Time `json:"since,omitzero"`       // since when the shard is known to be witnessed or alone
	WhyAlone    string    `json:"whyAlone,omitempty"`   // why the shard has no witness, if its leader reports that
	NoTakeover  string    `json:"noTakeover,omitempty"` // why the backup cannot take over despite the witness

	// UsersUnknown means that the leader did not report the shard, so Users is 0 regardless of its contents.
	UsersUnknown bool `json:"usersUnknown,omitempty"`

	// Moving means that the shard has been unavailable only briefly, so the cause may be just a change of leader.
	Moving bool `json:"moving,omitempty"`

	Recovering bool `json:"-"` // a replica expects to serve again, given the lag that its node measures
	Slow       bool `json:"-"` // it has been Moving for long enough to become part of Findings

	Scrubbed time.Time `json:"scrubbed,omitzero"` // when the shard's two replicas were last compared
	Differs  string    `json:"differs,omitempty"` // how the two replicas differ; "" if no difference is known
}

// ViewChanges is a view change that affected one or more shards together.
type ViewChanges struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
	Shards []int     `json:"shards"`
	Leader string    `json:"leader"`
	Backup string    `json:"backup"`
}

// OperationRate is the recent rate and latency of an operation. Latencies are in seconds, and are 0 if there were no
// recent requests.
type OperationRate struct {
	Operation string  `json:"operation"`
	Requests  uint64  `json:"requests"` // since the gateway started
	PerSecond float64 `json:"perSecond"`
	Failed    float64 `json:"failed"` // 5xx responses per second
	P50       float64 `json:"p50"`
	P95       float64 `json:"p95"`
	P99       float64 `json:"p99"`
}
