package api

import (
	"time"

	"tandem/shard"
)

// NodeHealth is a node's health as one gateway sees it.
type NodeHealth struct {
	Up            bool         `json:"up"`
	Reason        string       `json:"reason,omitempty"`
	Mismatch      shard.Misfit `json:"refused,omitempty"` // the setting on which the handshake failed, if any
	FailingChecks string       `json:"lacks,omitempty"`   // the failing health checks that the node reports
}

// CheckResult is the result of one health check. Reason explains a failure.
type CheckResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// Readiness is the response to GET /readyz and /healthz.
type Readiness struct {
	Ready      bool                  `json:"ready"`
	Checks     []CheckResult         `json:"checks,omitempty"`
	Nodes      map[string]NodeHealth `json:"nodes"`
	Leaderless int                   `json:"shards_without_leader"`
}

// ReadFromHeader is the response header that names the source of a user, at a gateway with aggregators. Its value is
// ReadFromShard, or an aggregator's name followed by MayBeStale.
const ReadFromHeader = "Tandem-Read-From"

// Parts of the value of ReadFromHeader.
const (
	ReadFromShard = "shard"
	MayBeStale    = "; may-be-stale"
)

// The headers of an aggregator's responses, besides IncarnationHeader. A gateway passes DisconnectedHeader on.
const (
	PartitionHeader    = "Tandem-Partition"    // the aggregator's --partition, as INDEX/COUNT
	DisconnectedHeader = "Tandem-Disconnected" // "true" if the user's shard is stale; on /readyz, if any shard is
)

// AggregatorFeedCheck is the name of the readiness check that says why shards are stale.
const AggregatorFeedCheck = "feed"

// AggregatorReadiness is an aggregator's response to GET /readyz.
type AggregatorReadiness struct {
	Ready     bool          `json:"ready"`
	Checks    []CheckResult `json:"checks,omitempty"` // only the checks that fail
	Partition string        `json:"partition"`
	Users     int           `json:"users"`
	CaughtUp  bool          `json:"caught_up"` // the CaughtUp flag of the change feed's last checkpoint

	Expires map[string]time.Time `json:"expires,omitempty"` // from certs.Expiries
}

// The values of AggregatorOverview.State. Reads go to an aggregator only while its state is AggregatorUp.
const (
	AggregatorUp          = "up"
	AggregatorStarting    = "starting" // the aggregator or the gateway does not know its cluster yet
	AggregatorUnreachable = "unreachable"
	AggregatorMismatched  = "mismatched" // the server has the wrong partition or cluster, or is no aggregator
)

// AggregatorOverview is the state of one entry of --aggregators, as the gateway sees it.
type AggregatorOverview struct {
	Name      string `json:"name"`
	Address   string `json:"address"`
	Partition string `json:"partition"` // the partition that the gateway expects at this address
	State     string `json:"state"`
	Reason    string `json:"reason,omitempty"` // why it is not up, or why it is stale
	Stale     bool   `json:"stale,omitempty"`  // it is up, but some of its users are read from the shards
}
