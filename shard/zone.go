package shard

import (
	"fmt"
	"slices"
)

// Zones holds the zone of each node, by node number. It is immutable, and may be shorter than the roster.
type Zones []string

// ZoneOf returns the zone of a node, or "" if it has none.
func ZoneOf(zones Zones, node int) string {
	if node >= len(zones) {
		return ""
	}

	return zones[node]
}

// WithZone returns zones with the zone of one node changed.
func WithZone(zones Zones, node int, zone string) Zones {
	if ZoneOf(zones, node) == zone {
		return zones
	}

	zones = slices.Concat(zones, make(Zones, max(0, node+1-len(zones))))
	zones[node] = zone

	return zones
}

// ringFlaws ranks a ring by how it fares without a zone; less is better (rule R91). Neighbours in one zone weigh most,
// because their shards are lost with it. Next come the nodes beyond N/2+1 that a count needs while a zone is down.
// Rings in which some node has no zone are all equal.
func ringFlaws(ring []int, zones Zones) (flaws int) {
	n := len(ring)
	for i, node := range ring {
		zone := ZoneOf(zones, node)
		if zone == "" {
			return 0
		}
		if zone == ZoneOf(zones, ring[(i+1)%n]) {
			flaws += MaxNodes * MaxNodes
		}
		if slices.ContainsFunc(ring[:i], func(earlier int) bool { return zones[earlier] == zone }) {
			continue
		}

		// Without the zone, the ring falls into runs. A count needs both ends of each, and every second node between.
		var size, run, cover int
		for step := 1; step <= n; step++ {
			if ZoneOf(zones, ring[(i+step)%n]) == zone {
				size++
				cover += run/2 + 1
				run = 0
			} else {
				run++
			}
		}
		if 2*size < n {
			flaws += max(0, cover-(n/2+1))
		}
	}

	return flaws
}

// Reorder returns the topology with which the next step towards a better ring begins, and whether there is one. No
// operation may be running.
//
// A step reverses a part of the ring, so that a-b…c-d becomes a-c…b-d. Only the shards on two edges move, and each of
// their pairs has a or b. So a count needs at most N/2+1 nodes throughout, unlike on the direct way to the best ring.
func Reorder(t Topology) (_ Topology, improves bool) {
	former := t.Ring
	least := ringFlaws(former, t.Zones)
	var from, to int
	for i := 1; i < len(former) && least > 0; i++ {
		for j := i + 2; j <= len(former); j++ {
			ring := slices.Clone(former)
			slices.Reverse(ring[i:j])
			if flaws := ringFlaws(ring, t.Zones); flaws < least {
				t.Ring, least = ring, flaws
				from, to = i, j
			}
		}
	}
	if from == to {
		return t, false
	}

	t.Operation = Operation{Kind: Rebalance, FormerRing: former, FormerTargets: t.Targets}
	t.Targets = slices.Clone(t.Targets)
	for s, pair := range t.Targets {
		switch at := slices.Index(former, pair[0]); {
		case at == from-1 || at == to-1:
			t.Targets[s] = [2]int{t.Ring[at], t.Ring[(at+1)%len(former)]}
			t.Operation.Replicas++
		case from <= at && at < to:
			t.Targets[s] = [2]int{pair[1], pair[0]}
		}
	}

	return t, true
}

// BeginRebalance returns the topology in which the placement is being corrected, or t if there is nothing to correct.
// The only error is ErrRefused.
func BeginRebalance(t Topology) (Topology, error) {
	if t.Operation.Healing {
		return t, errHealing
	}
	if t.Operation.Kind != NoOperation {
		return t, fmt.Errorf("%w: "+anotherOperation, ErrRefused, OperationNames[t.Operation.Kind])
	}
	for _, node := range t.Ring {
		if ZoneOf(t.Zones, node) == "" {
			return t, fmt.Errorf("%w: %s has no zone; restart it with --zone. After an upgrade, that takes "+
				"effect once the new protocol is active", ErrRefused, t.Slots[node].Name)
		}
	}

	t, _ = Reorder(t)

	return t, nil
}

// Ending is the topology after an operation and the steps of Reorder that follow it.
type Ending struct {
	Topology
	Later []Move // of those steps
}

// Outcome returns what the running operation leads to, if all nodes live. After a healing, the dead nodes have no
// replicas, but keep their place in the ring.
func Outcome(t Topology) (end Ending) {
	for more := t.Operation.Kind != NoOperation && !t.Operation.Cancelled && !t.Operation.Healing; more; {
		t, more = Reorder(Finish(t))
		for s, pair := range t.Operation.FormerTargets {
			if m, ok := NextMove(&t, View{Leader: pair[0], Backup: pair[1]}, s); ok {
				end.Later = append(end.Later, m)
			}
		}
	}
	end.Topology = Finish(t)
	end.Ring = Unhealed(t).Ring

	return end
}

// ZoneRisk says what the loss of a zone would do to an otherwise healthy cluster. It appears in JSON.
type ZoneRisk struct {
	Name     string   `json:"name"` // "" for the nodes without a zone
	Nodes    []string `json:"nodes"`
	Shards   int      `json:"shards"`   // how many have both replicas there
	Majority bool     `json:"majority"` // the other nodes are a majority
	Survives bool     `json:"survives"`
}

// JudgeZones returns the risk of each zone, given each shard's nodes. It returns nil if no node has a zone.
func JudgeZones(t *Topology, pairs [][2]int) (risks []ZoneRisk) {
	ring := Unhealed(*t).Ring // a dead node keeps its vote
	nodes, total := map[string][]string{}, len(ring)
	var names []string
	for node, slot := range t.Slots {
		if zone := ZoneOf(t.Zones, node); slices.Contains(ring, node) {
			nodes[zone] = append(nodes[zone], slot.Name)
			names = append(names, zone)
		}
	}
	if len(nodes[""]) == total {
		return nil
	}

	slices.Sort(names)
	for _, zone := range slices.Compact(names) {
		r := ZoneRisk{Name: zone, Nodes: nodes[zone], Majority: 2*len(nodes[zone]) < total}
		for _, pair := range pairs {
			if ZoneOf(t.Zones, pair[0]) == zone && ZoneOf(t.Zones, pair[1]) == zone {
				r.Shards++
			}
		}
		r.Survives = r.Majority && r.Shards == 0 && nodes[""] == nil
		risks = append(risks, r)
	}

	return risks
}

// Outside returns the bit mask of the nodes that are known to be in another zone than node.
func Outside(zones Zones, node int) (mask uint64) {
	for other, zone := range zones {
		if zone != "" && zone != ZoneOf(zones, node) {
			mask |= 1 << other
		}
	}

	return mask
}
