package soak

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
)

// story is all that a seed decides about a round of a drill.
type story struct {
	nodes      int
	tls        bool
	unique     bool   // the cluster is founded with a unique constraint
	aloneAfter string // the nodes' --alone-after
	activity   string // what the cluster is doing when the faults hit
	subject    string // the node that the activity drains, replaces or rebuilds
	plot       string // the title of one of plots, or "" for random faults
	faults     []string
	steps      []step

	ruins  int  // how many disks are lost, corrupted or restored
	hasty  bool // the operator follows unconditional advice before starting the stopped nodes
	drains bool // the operator would rather drain a lost node than replace it
}

const (
	whileServing    = "serving"
	whileFounding   = "being founded"
	whileAdding     = "adding a node"
	whileDraining   = "draining a node"
	whileReplacing  = "replacing a node"
	whileRebuilding = "rebuilding a node"
	whileChecking   = "checking a constraint"
	whileHealing    = "healing"
)

var (
	activities = []string{whileServing, whileServing, whileFounding, whileAdding, whileDraining, whileReplacing,
		whileReplacing, whileRebuilding, whileChecking}

	// A fault is named after its main step. Ruinous ones destroy a node's data.
	passing = []string{cluster.FaultKill, cluster.FaultKill, cluster.FaultKill, cluster.FaultPause, cluster.FaultPause,
		cluster.FaultCut, stepLeave, stepSkew, stepSkew, dev.GatewayName}
	ruinous = []string{stepErase, stepCorrupt, stepScrap}
)

func (s story) String() string {
	return fmt.Sprintf("%d nodes, TLS %t, --alone-after %s, %s: %s", s.nodes, s.tls, s.aloneAfter, s.activity,
		cmp.Or(s.plot, fmt.Sprint(s.faults)))
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func shuffled(random *rand.Rand, names []string) []string {
	names = slices.Clone(names)
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// makeStory returns the story of a seed. The even ones take the plots in turn.
func makeStory(seed uint64) story {
	random := rand.New(rand.NewPCG(seed, 0))
	if seed%2 == 1 {
		return mixFaults(random)
	}

	plot := plots[seed/2%uint64(len(plots))]
	s := story{plot: plot.title, nodes: oneOf(random, plot.nodes...), tls: oneOf(random, false, true),
		unique: random.IntN(3) == 0, hasty: random.IntN(3) == 0, drains: oneOf(random, false, true),
		aloneAfter: "never", activity: whileServing, steps: []step{do(untilInSync, "", time.Second)}}

	names, at := dev.NodeNames(s.nodes), random.IntN(s.nodes)
	return plot.plan(s, names[at], names[(at+oneOf(random, 1, s.nodes-1))%s.nodes], random)
}

// mixFaults returns a story with an activity, and two or three faults, most of which overlap.
func mixFaults(random *rand.Rand) story {
	s := story{nodes: oneOf(random, 3, 5), tls: oneOf(random, false, true), activity: oneOf(random, activities...),
		aloneAfter: oneOf(random, "0", "1s", "never"), hasty: random.IntN(3) == 0, drains: oneOf(random, false, true)}
	s.unique = s.activity != whileChecking && random.IntN(3) == 0
	switch s.activity {
	case whileDraining:
		s.nodes = 5
	case whileRebuilding:
		s.ruins++
	}

	names := shuffled(random, dev.NodeNames(s.nodes))
	s.subject = names[oneOf(random, 0, 0, 1, 2)]

	// An activity that begins during the first fault cannot finish before the faults hit it.
	begins := oneOf(random, 0, 0, 1)
	if s.activity == whileFounding {
		s.subject, begins = names[s.nodes-1], oneOf(random, 0, 1)
		s.steps = planUnfound(names)
	}

	var endings []step
	for i := range oneOf(random, 2, 3) {
		if i == begins {
			s.steps = append(s.steps, planActivity(s, upTo(random, 1500*time.Millisecond))...)
		}

		// Later faults ruin more often, because a copy matters most once another is away.
		kind := oneOf(random, passing...)
		if ruin := oneOf(random, ruinous...); random.IntN(5) <= 2*i && mayRuin(s, ruin) {
			kind = ruin
			s.ruins++
		}
		s.faults = append(s.faults, kind)

		begin, end := planFault(kind, names[i], random)
		begin[len(begin)-1].then = upTo(random, 5*time.Second)
		s.steps = append(s.steps, begin...)

		// The operator cannot end these faults, and is not told of a wrong clock by every release.
		endsByItself := slices.Contains([]string{cluster.FaultPause, cluster.FaultCut, stepSkew, dev.GatewayName}, kind)
		if when := random.IntN(4); when == 0 {
			s.steps = append(s.steps, end...)
		} else if when == 1 || endsByItself {
			endings = append(endings, end...)
		}
	}
	s.steps = append(s.steps, endings...)
	return s
}

// mayRuin reports whether a story can take another ruinous fault. A machine is lost for good only if a majority of the
// nodes keep their data, and not during the founding, which needs them all.
func mayRuin(s story, kind string) bool {
	if kind == stepScrap || slices.Contains(s.faults, stepScrap) {
		return s.activity != whileFounding && s.ruins < s.nodes/2
	}
	return s.ruins < 2
}

// planUnfound takes a new cluster back to the time when it waited for its last node.
func planUnfound(names []string) []step {
	steps := []step{do(cluster.FaultKill, dev.GatewayName, 0)}
	for _, name := range names {
		steps = append(steps, do(cluster.FaultKill, name, 0), do(stepErase, name, 0))
	}
	for _, name := range names[:len(names)-1] {
		steps = append(steps, do(cluster.FaultLaunch, name, 0))
	}
	return append(steps, do(cluster.FaultLaunch, dev.GatewayName, time.Second))
}

func planActivity(s story, then time.Duration) []step {
	launch := do(cluster.FaultLaunch, s.subject, then)
	return map[string][]step{
		whileFounding:   {launch},
		whileAdding:     {typed("tandem nodes add "+newNode, "", then)},
		whileDraining:   {typed("tandem nodes drain "+s.subject, "", then)},
		whileReplacing:  {typed("tandem nodes replace "+s.subject+" "+newNode, "", then)},
		whileRebuilding: {do(cluster.FaultKill, s.subject, 0), do(stepErase, s.subject, 0), launch},
		whileChecking:   {typed("tandem index create "+uniqueField+" --unique --force --no-wait", "", 0)},
	}[s.activity]
}

// planFault returns the steps that begin a fault, and those that end it.
func planFault(kind, node string, random *rand.Rand) (begin, end []step) {
	then := upTo(random, 2*time.Second)
	main := step{Step: cluster.Step{Kind: kind, Node: node, Chance: random.Uint64()}}
	kill, launch := do(cluster.FaultKill, node, 0), do(cluster.FaultLaunch, node, then)

	switch kind {
	case dev.GatewayName:
		return []step{do(cluster.FaultKill, kind, 0)}, []step{do(cluster.FaultLaunch, kind, then)}
	case cluster.FaultKill:
		return []step{kill}, []step{launch}
	case cluster.FaultPause:
		return []step{main}, []step{do(cluster.FaultResume, node, then)}
	case cluster.FaultCut:
		main.Other, main.OneWay = oneOf(random, "peers", "all"), random.IntN(3) == 0
		return []step{main}, []step{do(cluster.FaultHeal, "", then)}
	case stepLeave:
		main.Chance = oneOf(random, 0, diskBytes/8+random.Uint64N(8<<20))
		return []step{main}, []step{do(stepFree, node, then)}
	case stepSkew:
		return []step{kill, main}, []step{kill, launch}
	}
	return []step{kill, main}, []step{launch}
}
