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

// The values of AggregatorOverview.State. Only in AggregatorUp do reads go to the aggregator.
const (
	AggregatorUp          = "up"
	AggregatorStarting    = "starting" // it or the gateway does not know its cluster yet
	AggregatorUnreachable = "unreachable"
	AggregatorMismatched  = "mismatched" // it has another partition or cluster, or is no aggregator
)

// AggregatorOverview is what a gateway knows of an entry in its --aggregators.
type AggregatorOverview struct {
	Name      string `json:"name"`
	Address   string `json:"address"`
	Partition string `json:"partition"` // the one that the gateway expects
	State     string `json:"state"`
	Reason    string `json:"reason,omitempty"`
}
