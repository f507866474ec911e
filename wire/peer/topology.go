package peer

import (
	"errors"
	"fmt"
	"slices"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// ErrTopology means that a cluster frame does not match the number of shards, or refers to an unused node number.
var ErrTopology = errors.New("received an invalid cluster topology")

// FoundingRoster returns the list of nodes (the roster) of a cluster that still has the nodes of the --nodes setting.
func FoundingRoster(members []host.Member) shard.Roster {
	slots := make([]shard.Slot, len(members))
	for i, m := range members {
		slots[i] = shard.Slot{Name: m.Name, Address: m.Address, Status: shard.SlotActive}
	}

	return shard.Roster{Slots: slots}
}

// ClusterFrame returns the frame that describes a topology to a gateway. It omits t.Operation.
func ClusterFrame(t *shard.Topology) *wire.Message {
	m := &wire.Message{Kind: wire.Cluster, Revision: t.Revision, Slots: t.Slots}
	for _, node := range t.Ring {
		m.Ring = append(m.Ring, uint64(node))
	}
	for s, target := range t.Targets {
		m.Targets = append(m.Targets, wire.Pair{First: uint64(target[0]), Second: uint64(target[1])})
		if learner := t.Learners[s]; learner != shard.NoNode {
			m.Learners = append(m.Learners, wire.Learner{Shard: uint64(s), Node: uint64(learner)})
		}
	}

	return m
}

// TopologyOf is the inverse of ClusterFrame, for a cluster with the given number of shards. Errors wrap ErrTopology.
func TopologyOf(m *wire.Message, shards int) (shard.Topology, error) {
	t := shard.Topology{
		Roster:   shard.Roster{Revision: m.Revision, Slots: m.Slots},
		Learners: slices.Repeat([]int{shard.NoNode}, shards),
	}
	if len(m.Targets) != shards {
		return t, fmt.Errorf("%w: expected target nodes for %d shards, found them for %d",
			ErrTopology, shards, len(m.Targets))
	}

	// Collect every node number that the frame names, to check below that each is in use.
	named := slices.Clone(m.Ring)
	for _, node := range m.Ring {
		t.Ring = append(t.Ring, int(node))
	}
	for _, p := range m.Targets {
		named = append(named, p.First, p.Second)
		t.Targets = append(t.Targets, [2]int{int(p.First), int(p.Second)})
	}
	for _, l := range m.Learners {
		if l.Shard >= uint64(shards) {
			return t, fmt.Errorf("%w: it lists a learner (new replica) for shard %d, but there are only %d shards",
				ErrTopology, l.Shard, shards)
		}
		named = append(named, l.Node)
		t.Learners[l.Shard] = int(l.Node)
	}

	for _, node := range named {
		if shard.SlotAt(t.Slots, int(node)).Status == shard.SlotEmpty {
			return t, fmt.Errorf("%w: it refers to the unused node number %d", ErrTopology, node)
		}
	}

	return t, nil
}
