package soak

import (
	"math/rand/v2"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
)

// plots are the stories whose faults need an order that chance would rarely find. Each gets a victim, whose disk it may
// ruin, and a neighbour of that node.
var plots = []struct {
	title string
	nodes []int
	plan  func(s story, victim, neighbour string, random *rand.Rand) story
}{
	{"a snapshot is restored", []int{3, 3, 5}, plotRestore},
	{"a snapshot is restored beside a dead node", []int{3, 3, 5}, plotWitnessedRestore},
	{"a volume is omitted and remounted, and another is lost", []int{3, 5, 5}, plotRemount},
	{"a disk is lost during the drain of a dead node", []int{4, 5}, plotDrain},
	{"a disk is lost during the healing", []int{3, 3, 5}, plotHealing},
	{"a disk is lost after the healing", []int{3, 5}, plotHealed},
	{"a node returns after the healing", []int{3, 5}, plotReturn},
}

func plotRestore(s story, victim, neighbour string, random *rand.Rand) story {
	s.activity = oneOf(random, whileServing, whileServing, whileServing, whileAdding, whileReplacing)
	s.subject = oneOf(random, victim, neighbour)
	s.steps = slices.Concat(s.steps, planSnapshot(victim), []step{do(untilInSync, "", 0)}, planActivity(s, 0))

	stopped := oneOf(random, []string{victim}, []string{victim, neighbour}, dev.NodeNames(s.nodes), dev.NodeNames(s.nodes))
	s = withRestore(s, victim, shuffled(random, stopped), random)
	if len(stopped) == 1 && s.activity == whileServing { // the store that is set aside may then have the best copy
		s.plot += ", and another disk is lost"
		s.steps[len(s.steps)-1].then /= 2
		return withLostDisk(s, neighbour, random)
	}
	return s
}

// plotWitnessedRestore restores a leader that has a witness. Among three nodes, it is the other leader's witness too.
func plotWitnessedRestore(s story, victim, absentee string, random *rand.Rand) story {
	death := do(cluster.FaultKill, absentee, 3*time.Second)
	s.steps = append(s.steps, oneOf(random,
		append(planSnapshot(victim), do(untilInSync, "", 0), death),
		append([]step{death}, planSnapshot(victim)...))...)

	// These two must not be a majority by themselves, because neither knows how far the victim had got.
	unaware := []string{victim, absentee}
	order := shuffled(random, oneOf(random, unaware, dev.NodeNames(s.nodes)))
	if len(order) == 3 && !slices.Contains(unaware, order[2]) {
		slices.Reverse(order)
	}
	return withRestore(s, victim, order, random)
}

// planSnapshot copies the directory of a running node at one moment.
func planSnapshot(node string) []step {
	return []step{do(cluster.FaultPause, node, 100*time.Millisecond), do(cluster.FaultCopy, node, 0),
		do(cluster.FaultResume, node, 0)}
}

// withRestore lets the victim's snapshot become stale, kills some nodes, restores it, and starts them in their order.
func withRestore(s story, victim string, order []string, random *rand.Rand) story {
	s.ruins++
	s.steps = append(s.steps, do(untilStale, "", 0))
	for _, name := range order {
		s.steps = append(s.steps, do(cluster.FaultKill, name, 0))
	}
	s.steps = append(s.steps, do(cluster.FaultPutBack, victim, 0))
	for _, name := range order {
		s.steps = append(s.steps, do(cluster.FaultLaunch, name, upTo(random, 6*time.Second)))
	}
	return s
}

func plotRemount(s story, victim, absentee string, random *rand.Rand) story {
	s.ruins++ // the mount hides what the node has stored without its volume
	kill := do(cluster.FaultKill, absentee, 0)
	s.steps = append(s.steps,
		kill, do(stepUnmount, absentee, 0), do(cluster.FaultLaunch, absentee, time.Second+upTo(random, 5*time.Second)),
		kill, do(stepRemount, absentee, 0), do(cluster.FaultLaunch, absentee, upTo(random, 2*time.Second)))
	return withLostDisk(s, victim, random)
}

func plotDrain(s story, victim, absentee string, random *rand.Rand) story {
	s.activity, s.subject = whileDraining, absentee
	s.steps = slices.Concat(s.steps, []step{do(cluster.FaultKill, absentee, 4*time.Second)}, planActivity(s, 0),
		[]step{do(untilMoving, victim, upTo(random, 300*time.Millisecond))})
	return withLostDisk(s, victim, random)
}

func plotHealing(s story, victim, absentee string, random *rand.Rand) story {
	s.activity = whileHealing
	s.steps = append(s.steps, do(cluster.FaultKill, absentee, healAfter),
		do(untilMoving, victim, upTo(random, 2*time.Second)))
	return withLostDisk(s, victim, random)
}

func plotHealed(s story, victim, absentee string, random *rand.Rand) story {
	s.activity = whileHealing
	s.steps = append(s.steps, do(cluster.FaultKill, absentee, 0), do(untilHealed, absentee, upTo(random, 2*time.Second)))
	if s.nodes > 3 { // three need its vote; it has no replica left, so this does not count as a ruin
		s.steps = append(s.steps, do(stepScrap, absentee, 0))
	}
	return withLostDisk(s, victim, random)
}

func plotReturn(s story, _, absentee string, random *rand.Rand) story {
	s.activity, s.aloneAfter = whileHealing, oneOf(random, "0", "1s", "never")
	s.steps = append(s.steps, do(cluster.FaultKill, absentee, 0), do(untilHealed, absentee, upTo(random, 2*time.Second)),
		do(cluster.FaultLaunch, absentee, 0), do(untilShared, absentee, 0))
	return s
}

func withLostDisk(s story, victim string, random *rand.Rand) story {
	s.ruins++
	s.steps = append(s.steps, do(cluster.FaultKill, victim, 0), do(stepErase, victim, 0),
		do(cluster.FaultLaunch, victim, upTo(random, 2*time.Second)))
	return s
}
