package fault

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"tandem/cli/dev"
)

// For any cluster size, the plan kills a process in every mix of versions, changes a binary only in an upgrade or a
// rollback, and ends with every process upgraded.
func TestUpgradePlanKillsInEveryMixedState(t *testing.T) {
	for _, size := range []int{3, 4, 9} {
		nodes := dev.NodeNames(size)
		runs := map[string]string{GatewayName: "old"}
		for _, node := range nodes {
			runs[node] = "old"
		}

		killed := map[string]bool{} // keyed by the versions that the processes run
		wiped := map[string]bool{}  // keyed by the version of the wiped node
		for _, step := range PlanUpgrade(UpgradeRounds(nodes, true), "old", "new", 1, 0) {
			kind := strings.TrimSuffix(step.Kind, " "+GatewayName)
			if changes := step.Bin != runs[step.Node]; changes != (kind == trialUpgrade || kind == trialRollback) {
				t.Errorf("%d nodes: %s of %s starts the %s binary after the %s one", size, kind, step.Node, step.Bin, runs[step.Node])
			}

			runs[step.Node] = step.Bin
			state := fmt.Sprint(runs)
			killed[state] = killed[state] || kind == trialKill
			if kind == trialWipe {
				wiped[step.Bin] = runs[nodes[0]] != runs[nodes[size-1]]
			}
		}

		for state, was := range killed {
			if !was {
				t.Errorf("%d nodes: no kill in the state %s", size, state)
			}
		}
		if !maps.Equal(wiped, map[string]bool{"old": true, "new": true}) {
			t.Errorf("%d nodes: got wipes %v, want a node of each version wiped while the versions are mixed", size, wiped)
		}
		if state := fmt.Sprint(runs); strings.Contains(state, "old") {
			t.Errorf("%d nodes: got final state %s, want every process upgraded", size, state)
		}
	}
}
