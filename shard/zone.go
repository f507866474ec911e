package shard

import (
	"maps"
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

// Outside returns the bit mask of the nodes that are known to be in another zone than node.
func Outside(zones Zones, node int) (mask uint64) {
	for other, zone := range zones {
		if zone != "" && zone != ZoneOf(zones, node) {
			mask |= 1 << other
		}
	}

	return mask
}

// ZoneRisk says what the loss of a zone would do to an otherwise healthy cluster. It appears in JSON.
type ZoneRisk struct {
	Name     string   `json:"name"` // "" for the nodes without a zone
	Nodes    []string `json:"nodes"`
	Shards   int      `json:"shards"`   // how many have both replicas there
	Majority bool     `json:"majority"` // the other nodes are a majority
	Survives bool     `json:"survives"` // every shard would still be served; false while any node has no zone
}

// JudgeZones returns the risk of each zone, given each shard's nodes. It returns nil if no node has a zone.
func JudgeZones(t *Topology, pairs [][2]int) (risks []ZoneRisk) {
	ring := Unhealed(*t).Ring      // a dead node keeps its vote
	nodes := map[string][]string{} // their names, by zone
	for node, slot := range t.Slots {
		if slices.Contains(ring, node) {
			zone := ZoneOf(t.Zones, node)
			nodes[zone] = append(nodes[zone], slot.Name)
		}
	}

	withoutZone := len(nodes[""])
	if withoutZone == len(ring) {
		return nil
	}

	for _, zone := range slices.Sorted(maps.Keys(nodes)) {
		r := ZoneRisk{Name: zone, Nodes: nodes[zone], Majority: 2*len(nodes[zone]) < len(ring)}
		for _, pair := range pairs {
			if ZoneOf(t.Zones, pair[0]) == zone && ZoneOf(t.Zones, pair[1]) == zone {
				r.Shards++
			}
		}
		r.Survives = r.Majority && r.Shards == 0 && withoutZone == 0 // a node without a zone may be in this one
		risks = append(risks, r)
	}

	return risks
}
