package readiness

import "slices"

// Check is one readiness check of a process. Reason says why it fails, and is "" if it passes.
type Check struct {
	Name   string `json:"name"`
	Reason string `json:"reason,omitempty"`
}

// The names of the checks, and what each one confirms. They appear in JSON.
const (
	dataCheck    = "data"    // a node has opened its data
	viewsCheck   = "views"   // a node is a member, and knows who leads the shards
	diskCheck    = "disk"    // a node's disk works
	shardsCheck  = "shards"  // a node serves some shard, or a gateway reaches the leader of each
	copiesCheck  = "copies"  // none of a node's replicas needs an operator
	peersCheck   = "peers"   // no handshake has failed
	clusterCheck = "cluster" // a gateway knows which cluster it serves
	nodesCheck   = "nodes"   // a gateway reaches all nodes, and their checks pass
)

// Ready reports whether all required checks pass. The checks "peers", "copies" and "nodes" are only warnings: a
// rejected peer, an unrepairable replica or another node's failing check does not stop this process from serving other
// shards.
func Ready(checks []Check) bool {
	for _, c := range checks {
		warning := c.Name == peersCheck || c.Name == copiesCheck || c.Name == nodesCheck
		if c.Reason != "" && !warning {
			return false
		}
	}

	return true
}

// AwaitsOperator reports whether a node needs an operator's decision, because it has corrupt replicas that cannot be
// rebuilt or backups that cannot take over.
func AwaitsOperator(checks []Check) bool {
	return slices.ContainsFunc(checks, func(c Check) bool { return c.Name == copiesCheck && c.Reason != "" })
}
