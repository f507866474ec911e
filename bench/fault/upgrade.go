package fault

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"tandem/bench/cluster"
)

// The kinds of trial that only an upgrade has.
const (
	trialUpgrade  = "upgrade"  // SIGTERM, then a start of the new binary
	trialRollback = "rollback" // kill -9, then a start of the old binary on what the new one left behind
	trialWipe     = "wipe"     // SIGTERM, then a start with an empty data directory
)

// GatewayName is the gateway's name among the processes of a cluster.
const GatewayName = "gateway"

// UpgradeStep is one thing that happens to one process.
type UpgradeStep struct{ kind, process string }

// UpgradeRounds returns the steps of a rolling upgrade of some nodes and their gateway, in rounds after each of which
// everything is checked. Each round kills a process of either version while the versions are mixed.
func UpgradeRounds(nodes []string, wipe bool) [][]UpgradeStep {
	first, last := nodes[0], nodes[len(nodes)-1]
	rounds := [][]UpgradeStep{}

	for _, node := range nodes[:len(nodes)-1] {
		rounds = append(rounds, []UpgradeStep{{trialUpgrade, node}, {trialKill, node}, {trialKill, last}})
	}

	// The first and the last node are neighbours in the ring, and now of different versions.
	rounds = append(rounds,
		[]UpgradeStep{{trialUpgrade, GatewayName}, {trialKill, last}, {trialKill, first}},
		[]UpgradeStep{{trialRollback, first}, {trialKill, nodes[1]}, {trialKill, first}},
		[]UpgradeStep{{trialRollback, GatewayName}, {trialKill, last}, {trialUpgrade, first}, {trialKill, first}})

	// A round each: the second rebuild would hide a difference that the first one left.
	if wipe {
		rounds = append(rounds, []UpgradeStep{{trialWipe, first}}, []UpgradeStep{{trialWipe, last}})
	}

	return append(rounds,
		[]UpgradeStep{{trialUpgrade, last}, {trialKill, last}, {trialKill, GatewayName}},
		[]UpgradeStep{{trialUpgrade, GatewayName}, {trialKill, first}})
}

// PlanUpgrade turns rounds into trials, from the binaries in one directory to those in another. The moments are a pure
// function of the seed. The upgraded cluster runs for soak before the last trial.
func PlanUpgrade(rounds [][]UpgradeStep, from, to string, seed uint64, soak time.Duration) []Trial {
	chance := rand.New(rand.NewPCG(seed, 0x0b6d))
	upgraded := map[string]bool{}
	trials := []Trial{}

	for _, round := range rounds {
		for i, step := range round {
			t := Trial{Kind: step.kind, Node: step.process, Stop: cluster.FaultKill, Bin: from, EndRound: i == len(round)-1}
			t.Quiet = 300*time.Millisecond + time.Duration(chance.Int64N(int64(500*time.Millisecond)))
			t.Lasts = 50*time.Millisecond + time.Duration(chance.Int64N(int64(600*time.Millisecond)))

			switch step.kind {
			case trialUpgrade:
				t.Stop = cluster.FaultTerm
				upgraded[step.process] = true
			case trialRollback:
				upgraded[step.process] = false
			}
			if upgraded[step.process] {
				t.Bin = to
			}

			// Nothing is served while the only gateway is down, so the report has rows of its own for it.
			if step.process == GatewayName {
				t.Kind += " " + GatewayName
				t.Lasts = 0
			}
			trials = append(trials, t)
		}
	}

	trials[len(trials)-1].Quiet += soak
	return trials
}

// RoundsText lists rounds for a terminal, a line each.
func RoundsText(rounds [][]UpgradeStep) string {
	var text strings.Builder
	for i, round := range rounds {
		steps := []string{}
		for _, step := range round {
			steps = append(steps, step.kind+" "+step.process)
		}
		fmt.Fprintf(&text, "round %-5d %s\n", i+1, strings.Join(steps, ", "))
	}

	return text.String()
}
