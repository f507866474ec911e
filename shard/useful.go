package shard

import (
	"slices"
	"strings"
)

// GatewayUseful reports whether a load balancer should send requests to a gateway with these checks. Unlike Ready, it
// tolerates unreachable leaders as long as a connected node serves some shard. A failed node affects all gateways
// alike, so with Ready the load balancer would drop all of them, and the loss of a few shards would become a total
// outage.
func GatewayUseful(p GatewayStatus, checks []Check) bool {
	if Ready(checks) {
		return true
	}

	others := slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Name == "shards" })
	if !Ready(others) {
		return false
	}

	for node, up := range p.Up {
		if up && !FailsCheck(p.Lacks[node], "data") && !FailsCheck(p.Lacks[node], "shards") {
			return true
		}
	}

	return false
}

// Serving reports for each node whether it is connected and, by its own health checks, serves at least one shard.
func Serving(p GatewayStatus) []bool {
	serving := make([]bool, len(p.Up))
	for node, up := range p.Up {
		serving[node] = up && !FailsCheck(p.Lacks[node], "data") && !FailsCheck(p.Lacks[node], "shards")
	}

	return serving
}

// FailsCheck reports whether the named check occurs in lacks, a node's list of its failing checks in the form "name:
// reason; name: reason".
func FailsCheck(lacks, check string) bool {
	return strings.HasPrefix(lacks, check+": ") || strings.Contains(lacks, "; "+check+": ")
}
