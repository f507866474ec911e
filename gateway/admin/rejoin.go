package admin

import (
	"slices"

	"tandem/shard"
	"tandem/wire/textapi"
)

// removedJoiner returns the node that is being added, if a process of its name has a store that has left the cluster.
// That happens when a drained node is added again with its old data directory.
func removedJoiner(survey NodeSurvey, state *textapi.Nodes) (textapi.Node, bool) {
	for _, n := range state.Nodes {
		isRemoved := func(r memberReport) bool { return r.route.Name == n.Name && textapi.IsRemoved(&r.status) }
		if n.Status == shard.SlotStatusNames[shard.SlotJoining] && !n.Member &&
			slices.ContainsFunc(survey.reports, isRemoved) {
			return n, true
		}
	}

	return textapi.Node{}, false
}

// renewJoiner asks the process that gave the report to begin a new store. The report must come from the address that
// the operator gave: the gateway's own settings may name an earlier node of that name, which must stay out.
func renewJoiner(cluster Cluster, r memberReport) {
	isExpected := shard.WrongOccupant(occupant(r.status), expectedOccupant(cluster, r.route.Name)) == ""
	if isExpected && textapi.IsRemoved(&r.status) {
		// It may restart before it responds. The next poll shows the outcome.
		_, _ = exchange(cluster, r.route, changeTimeout, []string{"REJOIN"}, new(any))
	}
}
