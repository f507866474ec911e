package api

// ReadFromHeader says where a gateway with aggregators read a user: ReadFromShard, or an aggregator's name followed by
// MayBeStale.
const ReadFromHeader = "Tandem-Read-From"

// Parts of ReadFromHeader.
const (
	ReadFromShard = "shard"
	MayBeStale    = "; may-be-stale"
)

// The headers of an aggregator's responses, besides IncarnationHeader.
const (
	PartitionHeader    = "Tandem-Partition"    // INDEX/COUNT
	DisconnectedHeader = "Tandem-Disconnected" // "true" while the aggregator does not receive the feed
)

// AggregatorReadiness is an aggregator's response to GET /readyz.
type AggregatorReadiness struct {
	Ready     bool          `json:"ready"`
	Checks    []CheckResult `json:"checks,omitempty"` // the failing ones
	Partition string        `json:"partition"`
	Users     int           `json:"users"`
	CaughtUp  bool          `json:"caught_up"` // according to the last checkpoint
}
