package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"tandem/shard"
)

// planZones spreads six or nine machines over three zones, in any order.
func planZones(p plan, rng *rand.Rand) plan {
	p.zones = slices.Repeat(shard.Zones{"a", "b", "c"}, drawOne(rng, 2, 3))
	p.slots = len(p.zones)
	rng.Shuffle(p.slots, func(i, j int) { p.zones[i], p.zones[j] = p.zones[j], p.zones[i] })

	p.layout = shard.Layout{Nodes: p.slots - drawOne(rng, 0, 0, 1, 3), Shards: 2 * p.slots}
	p.slow = slices.Repeat([]int64{2 * ms}, p.slots)
	p.aloneAfter, p.activity = never, serving

	return p
}

func (w *simWorld) runZones() {
	w.watchShards()
	w.startActivity()
	w.until(w.now + 500*ms)
	w.awaitPlacement()
	for _, n := range w.nodes[w.plan.layout.Nodes:] {
		in := shard.Intent{Kind: shard.AddNode, Name: fmt.Sprint("new-", n.number), Zone: w.plan.zones[n.number]}
		w.begin(w.topology(), in, w.tendMachines(w.topology()))
		w.until(w.now + 100*ms)
		w.awaitPlacement()
	}

	w.until(w.now + w.delay(500*ms))
	w.loseZone(drawOne(w.rng, w.plan.zones...))
	w.endPartitions()
	w.followAdvice()
	w.awaitPlacement()
	w.finishRecovery()
}

// awaitPlacement runs until no replica is left to move.
func (w *simWorld) awaitPlacement() {
	for end := w.now + 3*healthWithin; w.failure == "" && w.unhealthy() != ""; w.until(w.now + 25*ms) {
		if w.now > end {
			w.stuck("the placement does not settle: %s; %s", w.unhealthy(), w.resized())
		}
	}
}

// loseZone destroys a zone or cuts it off, and checks the cluster a second later.
func (w *simWorld) loseZone(zone string) {
	destroys := w.chance(50)
	w.tracef("FAULT zone %s is lost; destroyed: %v", zone, destroys)
	w.counters[fmt.Sprintf("zones: %d nodes, destroyed: %v", len(w.nodes), destroys)]++

	down := make([]bool, len(w.nodes))
	for i, n := range w.nodes {
		down[i] = w.plan.zones[i] == zone
		if down[i] && destroys {
			w.noteStrike(n)
			w.kill(n, 0)
			n.spare, n.dead = true, true
		}
		for j := range w.nodes {
			w.cut[i][j] = !destroys && down[i] != (w.plan.zones[j] == zone)
		}
	}
	w.noteDestruction()

	served := make([]bool, w.plan.layout.Shards)
	for end := w.now + 1000*ms; w.now < end && w.failure == ""; w.until(w.now + 10*ms) {
		for s, v := range w.newest().Views {
			onTwoDisks := (v.InSync && !down[v.Backup]) || (shard.Witnessed(v) && !down[v.Witness.Node])
			served[s] = served[s] || (onTwoDisks && !down[v.Leader] && w.serves(w.nodes[v.Leader], s))
		}
	}

	views := w.newest().Views
	for s, v := range views {
		if !served[s] {
			w.late("R91: shard %d is not served from two disks without zone %s of %v: %+v", s, zone, w.plan.zones, v)
		}
		if shard.Witnessed(v) && w.plan.zones[v.Witness.Node] == w.plan.zones[v.Leader] {
			w.fail("R92: shard %d has its witness in its leader's zone: %+v in %v", s, v, w.plan.zones)
		}
	}
	cover, _ := shard.Cover(w.plan.layout, views, down, nil, 0)
	if slices.Sort(cover); len(slices.Compact(cover)) > len(w.nodes)/2+1 {
		w.fail("R91: a count needs more than N/2+1 nodes without zone %s of %v: %v", zone, w.plan.zones, views)
	}
}
