package readiness

import (
	"fmt"
	"slices"
	"strings"
)

// TokensCheck fails at a gateway that takes no tokens while its cluster requires them.
const TokensCheck = "tokens"

// GatewayStatus is the input of a gateway's readiness checks. The slices are indexed by node.
type GatewayStatus struct {
	Unknown string   // why the gateway does not know which cluster to serve; "" if it does
	Up      []bool   // the node is connected
	Refused []string // why the handshake with the node failed; "" if it did not
	Lacks   []string // the node's failing checks, as it reports them
}

// GatewayChecks runs a gateway's health checks. To pass, the gateway must know its cluster and be able to reach the
// leader of every shard; GatewayUseful is more lenient. Failed handshakes and the nodes' own failing checks are
// reported under the nodes' names.
func GatewayChecks(p GatewayStatus, names []string, leaderless int) []Check {
	shards := ""
	if leaderless > 0 {
		shards = fmt.Sprintf("the leader of %d shards cannot be reached", leaderless)
	}

	var rejected, failing []string
	for i, name := range names {
		if p.Refused[i] != "" {
			rejected = append(rejected, name+": "+p.Refused[i])
		}

		switch {
		case p.Lacks[i] != "":
			failing = append(failing, name+": "+p.Lacks[i])
		case !p.Up[i] && p.Refused[i] == "":
			failing = append(failing, name+" cannot be reached")
		}
	}

	return []Check{
		{Name: clusterCheck, Reason: p.Unknown},
		{Name: shardsCheck, Reason: shards},
		{Name: peersCheck, Reason: strings.Join(rejected, "; ")},
		{Name: nodesCheck, Reason: strings.Join(failing, "; ")},
	}
}

// GatewayUseful reports whether a load balancer should send requests to a gateway with these checks. Unlike Ready, it
// tolerates unreachable leaders as long as a connected node serves some shard. A failed node affects all gateways
// alike, so with Ready the load balancer would drop all of them, and the loss of a few shards would become a total
// outage.
func GatewayUseful(p GatewayStatus, checks []Check) bool {
	if Ready(checks) {
		return true
	}

	others := slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Name == shardsCheck })
	if !Ready(others) {
		return false
	}

	for node, up := range p.Up {
		if up && !FailsCheck(p.Lacks[node], dataCheck) && !FailsCheck(p.Lacks[node], shardsCheck) {
			return true
		}
	}

	return false
}

// Serving reports for each node whether it is connected and, by its own health checks, serves at least one shard.
func Serving(p GatewayStatus) []bool {
	serving := make([]bool, len(p.Up))
	for node, up := range p.Up {
		serving[node] = up && !FailsCheck(p.Lacks[node], dataCheck) && !FailsCheck(p.Lacks[node], shardsCheck)
	}

	return serving
}

// FailsCheck reports whether the named check occurs in lacks, a node's list of its failing checks in the form "name:
// reason; name: reason".
func FailsCheck(lacks, check string) bool {
	return strings.HasPrefix(lacks, check+": ") || strings.Contains(lacks, "; "+check+": ")
}
