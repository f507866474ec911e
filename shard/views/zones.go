package views

import (
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

// proposeZones makes a node propose its own zone until the cluster state has it. A founder then begins to correct the
// placement, because the first views follow the order of the nodes alone (rule R91).
func proposeZones(c Service, now int64) Service {
	state := &c.State
	ready := state.Version >= shard.ZonesSince && !c.Unhealthy && !c.CatchingUp && isMember(state.Members, c.Node, c.Self)
	if !ready || now < c.nextZoneProposal {
		return c
	}
	c.nextZoneProposal = now + confChangeEvery

	zones := state.Topology.Zones
	allKnown := len(zones) == c.Layout.Nodes && !slices.Contains(zones, "")
	switch {
	case shard.ZoneOf(zones, c.Node) != c.Zone:
		entry := appendText(entryNumbers(EntryZone, c.Self), c.Zone)
		_ = c.Raft.Propose(packNumbers(entry))
	case c.FirstSlots != nil && state.Topology.Revision == 0 && allKnown:
		founded := shard.FoundingTopology(c.Layout, c.FirstSlots)
		founded.Zones = zones
		if t, improves := shard.Reorder(founded); improves {
			_ = c.Raft.Propose(TopologyEntry(&t))
		} else {
			c.FirstSlots = nil
		}
	}

	return c
}

func applyZone(state State, numbers []uint64) (State, error) {
	if len(numbers) == 0 {
		return state, fmt.Errorf("%w: the Raft entry that records a zone has no member id", ErrState)
	}

	if node := shard.NodeOf(numbers[0]); isMember(state.Members, node, numbers[0]) {
		state.Topology.Zones = shard.WithZone(state.Topology.Zones, node, textOf(numbers[1:]))
	}

	return state, nil
}

// cutNames is like cutPrivate, for a format that begins with names that are joined by commas.
func cutNames(numbers []uint64, format uint64) (names []string, rest []uint64) {
	if len(numbers) < 2 || numbers[0] != format || numbers[1] > uint64(len(numbers)-2) {
		return nil, numbers
	}
	end := 2 + numbers[1]

	return strings.Split(textOf(numbers[2:end]), ","), numbers[end:]
}
