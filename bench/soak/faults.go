package soak

import (
	"math/rand/v2"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/fault"
)

// step is a step of a fault, and the pause that follows it.
type step struct {
	cluster.Step
	then    time.Duration
	command string // for stepType
}

// The kinds of step that only this package executes.
const (
	stepWipe  = "wipe"  // deletes a stopped node's data, unless the others have not taken over
	stepLeave = "leave" // fills a node's disk until Step.Chance bytes are free
	stepFree  = "free"  // undoes stepLeave
)

// faults are the faults that the cluster promises to survive. plan gets the running nodes in random order, and its
// steps leave them all running. Only a wipe destroys anything, so any other fault may hit a cluster in any state.
var faults = []struct {
	name   string
	wipes  bool
	exempt string // why requests may fail even if it hits a healthy cluster
	plan   func(nodes []string, random *rand.Rand) []step
}{
	{"kill of one node", false, "", planKill},
	{"kill of two nodes", false, fault.TwoFaults, planTwoKills},
	{"pause of one node", false, "", planPause},
	{"kill of the gateway, while writes wait for a paused node", false, fault.GatewayDown, planHalfway},
	{"power loss of all nodes", false, fault.AllNodesDown, planPowerLoss},
	{"full disk of one node", false, "", planFullDisk},
	{"outage of one node, beside nearly full disks", false, fault.TwoFaults, planTightOutage},
	{"wipe of one node", true, "", planWipe},
	{"wipe of one node, as another returns", true, fault.TwoFaults, planSecondWipe},
}

const didOverlap = "of these began while a shard was out of sync"

func do(kind, node string, then time.Duration) step {
	return step{Step: cluster.Step{Kind: kind, Node: node}, then: then}
}

func planKill(nodes []string, random *rand.Rand) []step {
	return []step{do(cluster.FaultKill, nodes[0], upTo(random, 2*time.Second)), do(cluster.FaultLaunch, nodes[0], 0)}
}

func planTwoKills(nodes []string, random *rand.Rand) []step {
	first := random.IntN(2)
	return []step{
		do(cluster.FaultKill, nodes[0], upTo(random, time.Second)),
		do(cluster.FaultKill, nodes[1], upTo(random, 1500*time.Millisecond)),
		do(cluster.FaultLaunch, nodes[first], upTo(random, 1500*time.Millisecond)),
		do(cluster.FaultLaunch, nodes[1-first], 0),
	}
}

func planPause(nodes []string, random *rand.Rand) []step {
	return []step{do(cluster.FaultPause, nodes[0], upTo(random, 2500*time.Millisecond)),
		do(cluster.FaultResume, nodes[0], 0)}
}

func planHalfway(nodes []string, random *rand.Rand) []step {
	return []step{
		do(cluster.FaultPause, nodes[0], fault.HalfwayPause),
		do(cluster.FaultKill, fault.GatewayName, upTo(random, 500*time.Millisecond)),
		do(cluster.FaultResume, nodes[0], 0),
		do(cluster.FaultLaunch, fault.GatewayName, 0),
	}
}

func planPowerLoss(nodes []string, random *rand.Rand) (steps []step) {
	for _, kind := range []string{cluster.FaultPause, cluster.FaultKill, cluster.FaultLose} { // a pause is instant
		for _, node := range nodes {
			steps = append(steps, step{Step: cluster.Step{Kind: kind, Node: node, Chance: random.Uint64()}})
		}
	}
	for _, i := range random.Perm(len(nodes)) {
		steps = append(steps, do(cluster.FaultLaunch, nodes[i], upTo(random, time.Second)))
	}
	return steps
}

func planFullDisk(nodes []string, random *rand.Rand) []step {
	return []step{do(stepLeave, nodes[0], upTo(random, 4*time.Second)), do(stepFree, nodes[0], 0)}
}

// planTightOutage leaves the survivors up to 16 MiB above the eighth of the disk at which a node stops writing.
func planTightOutage(nodes []string, random *rand.Rand) (steps []step) {
	for _, node := range nodes[1:] {
		free := diskBytes/8 + random.Uint64N(16<<20)
		steps = append(steps, step{Step: cluster.Step{Kind: stepLeave, Node: node, Chance: free}})
	}
	steps = append(steps, do(cluster.FaultKill, nodes[0], 2*time.Second+upTo(random, 6*time.Second)),
		do(cluster.FaultLaunch, nodes[0], upTo(random, 2*time.Second)))
	for _, node := range nodes[1:] {
		steps = append(steps, do(stepFree, node, 0))
	}
	return steps
}

func planWipe(nodes []string, random *rand.Rand) []step {
	return []step{do(cluster.FaultKill, nodes[0], 0), do(stepWipe, nodes[0], upTo(random, time.Second)),
		do(cluster.FaultLaunch, nodes[0], 0)}
}

// planSecondWipe makes the node that returns take over with the help of a witness.
func planSecondWipe(nodes []string, random *rand.Rand) []step {
	return []step{
		do(cluster.FaultKill, nodes[1], upTo(random, 1500*time.Millisecond)),
		do(cluster.FaultKill, nodes[0], 0),
		do(cluster.FaultLaunch, nodes[1], 0),
		do(stepWipe, nodes[0], upTo(random, time.Second)),
		do(cluster.FaultLaunch, nodes[0], 0),
	}
}
