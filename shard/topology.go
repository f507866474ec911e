package shard

import "slices"

// SlotStatus is the status of a slot.
type SlotStatus uint8

// The statuses of a slot.
const (
	SlotEmpty   SlotStatus = iota // no node has this number; the next node that is added may get it
	SlotJoining                   // the running operation moves replicas to the node
	SlotActive
	SlotLeaving // the running operation moves all replicas off the node, and then removes it
)

// SlotStatusNames holds the name of each SlotStatus in status output. The table never changes.
var SlotStatusNames = [...]string{SlotEmpty: "empty", SlotJoining: "joining", SlotActive: "active",
	SlotLeaving: "leaving"}

// Slot describes the node that currently has a given node number. Numbers are reused after a node has left.
type Slot struct {
	Name, Address string
	Status        SlotStatus
}

// Roster lists the nodes of a cluster. It is immutable.
type Roster struct {
	// Revision increases with every change of the Topology. It is 0 until an operator first changes the nodes. While it
	// is 0, each process takes the list of nodes from its own settings.
	Revision uint64

	Slots []Slot // by node number; never shrinks
}

// NoNode stands for a missing node number.
const NoNode = -1

// OperationKind identifies a change of the cluster's nodes.
type OperationKind uint8

// The kinds of operation.
const (
	NoOperation OperationKind = iota
	AddNode
	DrainNode
	ReplaceNode
	Rebalance // "node recover" has left replicas outside their target pairs, or the ring is reordered or healed
)

// OperationNames holds the name of each OperationKind in status output. The table never changes.
var OperationNames = [...]string{NoOperation: "", AddNode: "add", DrainNode: "drain", ReplaceNode: "replace",
	Rebalance: "rebalance"}

// Operation is a change of the cluster's nodes that has begun and not finished. The slots show which node joins and
// which one leaves. There are several if the operation was extended (rules R65, R76).
type Operation struct {
	Kind      OperationKind
	Cancelled bool // the operation is being undone, so the joining and the leaving node have swapped statuses
	Replicas  int  // how many replicas had to move when the operation began or, if cancelled, at that time

	// The Ring and Targets from before the operation, which a cancellation restores.
	FormerRing    []int
	FormerTargets [][2]int

	// Healing marks a Rebalance that the cluster has begun by itself. The nodes of FormerRing that Ring lacks were dead.
	// They stay active members, and the operation lasts until they have their replicas back (rule R97).
	Healing bool
}

// Topology says which nodes a cluster has, and where each shard belongs. It is immutable. The zero Topology means that
// the cluster still has its founding nodes, and that the function Pair gives each shard's nodes.
type Topology struct {
	Roster

	Ring      []int    // node numbers in ring order, as they will be after the running operation
	Targets   [][2]int // by shard: the neighbours in Ring that should hold it, the preferred leader first
	Learners  []int    // by shard: the node whose replica is being filled to replace the backup, or NoNode
	Operation Operation

	// Zones is what the nodes have reported. It changes without the revision, also while that is 0.
	Zones Zones
}

// FoundingTopology returns the topology of a cluster whose nodes have never changed, with all slices filled in.
func FoundingTopology(l Layout, slots []Slot) Topology {
	t := Topology{Roster: Roster{Slots: slots}, Learners: slices.Repeat([]int{NoNode}, l.Shards)}
	for node := range l.Nodes {
		t.Ring = append(t.Ring, node)
	}
	for s := range l.Shards {
		t.Targets = append(t.Targets, [2]int{s % l.Nodes, (s + 1) % l.Nodes}) // as in Pair
	}

	return t
}

// TargetOf returns the pair of nodes that should hold shard s, the preferred leader first.
func TargetOf(l Layout, t *Topology, s int) [2]int {
	if t.Targets == nil {
		return [2]int{s % l.Nodes, (s + 1) % l.Nodes} // as in Pair
	}

	return t.Targets[s]
}

// LearnerOf returns the node with the learner replica of shard s, or NoNode.
func LearnerOf(t *Topology, s int) int {
	if t.Learners == nil {
		return NoNode
	}

	return t.Learners[s]
}

// SlotOf returns the number of the node with the given name, or NoNode.
func SlotOf(slots []Slot, name string) int {
	for node := range slots {
		if slots[node].Status != SlotEmpty && slots[node].Name == name {
			return node
		}
	}

	return NoNode
}

// SlotWith returns the first node number whose slot has the given status, or NoNode.
func SlotWith(slots []Slot, status SlotStatus) int {
	for node := range slots {
		if slots[node].Status == status {
			return node
		}
	}

	return NoNode
}

// SlotAt returns the slot of a node number, which is empty if the number is out of range.
func SlotAt(slots []Slot, node int) Slot {
	if node < 0 || node >= len(slots) {
		return Slot{}
	}

	return slots[node]
}

// NamesOf returns the names of all nodes, in the order of their numbers.
func NamesOf(slots []Slot) []string {
	var names []string
	for _, slot := range slots {
		if slot.Status != SlotEmpty {
			names = append(names, slot.Name)
		}
	}

	return names
}

// HasRole reports whether a node is the leader or the backup in a view.
func HasRole(v View, node int) bool { return v.Leader == node || v.Backup == node }

// PeerIn returns the other node of a view, or NoNode if node has no role in it.
func PeerIn(v View, node int) int {
	switch node {
	case v.Leader:
		return v.Backup
	case v.Backup:
		return v.Leader
	}

	return NoNode
}
