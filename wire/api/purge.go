package api

// ClusterPurge is the response to PUT /purge/{id}.
type ClusterPurge struct {
	Nodes       []NodePurge `json:"nodes"`
	Removed     []NodePurge `json:"removed,omitempty"`     // the nodes that have left, and are not forgotten
	Aggregators []NodePurge `json:"aggregators,omitempty"` // those in the gateway's --aggregators
}

// NodePurge is the progress of a purge on one node or aggregator.
type NodePurge struct {
	Name       string   `json:"name"`
	State      string   `json:"state"` // as the node reports it, or "unreachable"
	Detail     string   `json:"detail,omitempty"`
	NotCovered []string `json:"notCovered,omitempty"`
}
