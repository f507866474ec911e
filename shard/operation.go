package shard

import (
	"fmt"
	"slices"
	"strings"
)

// CheckDeparture returns an ErrRefused if the named node, which an operation would remove, is down and leads a shard
// without a backup in sync. No other replica has that shard's latest writes. up is indexed by node.
func CheckDeparture(t *Topology, views []View, up []bool, name string) error {
	node := SlotOf(t.Slots, name)
	s := slices.IndexFunc(views, func(v View) bool { return v.Leader == node && !v.InSync })
	if s < 0 || up[node] {
		return nil
	}

	if v := views[s]; Witnessed(v) {
		return fmt.Errorf("%w: %s is dead and leads shard %d; make sure that the backup %s and the witness %s are "+
			"running, and try again once the backup has taken over",
			ErrRefused, name, s, SlotAt(t.Slots, v.Backup).Name, SlotAt(t.Slots, v.Witness.Node).Name)
	}

	return fmt.Errorf("%w: %s is dead and has the only complete replica of shard %d; start it again, or else %s",
		ErrRefused, name, s, AskOperator)
}

// Cancel returns the topology that undoes the running operation: the replicas move back, a node that was joining is
// removed, and one that was leaving stays. members and up are indexed by node. The only error is ErrRefused.
func Cancel(t Topology, views []View, members []uint64, up []bool) (Topology, error) {
	joining := SlotWith(t.Slots, SlotJoining)
	leaving := NoNode // a joining node that was superseded is leaving too, but does not return
	for _, node := range t.Operation.FormerRing {
		if t.Slots[node].Status == SlotLeaving {
			leaving = node
		}
	}

	switch {
	case t.Operation.Kind == NoOperation:
		return t, fmt.Errorf("%w: no operation is running", ErrRefused)
	case t.Operation.Kind == Rebalance:
		return t, fmt.Errorf("%w: the rebalancing after a recovery cannot be cancelled", ErrRefused)
	case t.Operation.Cancelled:
		return t, fmt.Errorf("%w: the operation is already being undone", ErrRefused)
	case leaving != NoNode && members[leaving] == 0:
		return t, fmt.Errorf("%w: %s has already been removed, so the operation can no longer be cancelled",
			ErrRefused, t.Slots[leaving].Name)
	case leaving != NoNode && !up[leaving] && joining != NoNode && !up[joining]:
		return t, fmt.Errorf("%w: %s is dead, so its replicas cannot move back; start %s, with an empty data "+
			`directory if necessary, or name another new node with "tandem nodes replace %[3]s NAME=HOST:PORT"`,
			ErrRefused, t.Slots[leaving].Name, t.Slots[joining].Name)
	case leaving != NoNode && !up[leaving]:
		return t, fmt.Errorf("%w: %s is dead, so its replicas cannot move back; start it first", ErrRefused,
			t.Slots[leaving].Name)
	}

	t.Slots = slices.Clone(t.Slots)
	if joining != NoNode {
		t.Slots[joining].Status = SlotLeaving
	}
	if leaving != NoNode {
		t.Slots[leaving].Status = SlotJoining
	}

	t.Ring = t.Operation.FormerRing
	t.Targets = t.Operation.FormerTargets
	t.Operation.Cancelled = true
	t.Operation.Replicas = 0
	for s, v := range views {
		t.Operation.Replicas += copiesFor([2]int{v.Leader, v.Backup}, t.Targets[s])
	}

	return t, nil
}

// Finish returns the topology after the running operation.
func Finish(t Topology) Topology {
	t.Operation = Operation{}
	t.Slots = slices.Clone(t.Slots)
	for node, slot := range t.Slots {
		switch slot.Status {
		case SlotJoining:
			t.Slots[node].Status = SlotActive
		case SlotLeaving:
			t.Slots[node] = Slot{}
		}
	}

	return t
}

// SetAddress returns the topology in which a node has a new address. The only error is ErrRefused.
func SetAddress(t Topology, name, address string) (Topology, error) {
	node := SlotOf(t.Slots, name)
	if node == NoNode {
		return t, fmt.Errorf("%w: "+noSuchNode, ErrRefused, name, strings.Join(NamesOf(t.Slots), ", "))
	}

	for other, slot := range t.Slots {
		if other != node && slot.Status != SlotEmpty && slot.Address == address {
			return t, fmt.Errorf("%w: "+addressTaken, ErrRefused, address, slot.Name)
		}
	}

	t.Slots = slices.Clone(t.Slots)
	t.Slots[node].Address = address

	return t, nil
}

// Reflects reports whether the slots of t show that the operation in planned has begun, or has already finished.
func Reflects(t, planned *Topology) bool {
	for node, want := range planned.Slots {
		got := SlotAt(t.Slots, node)
		if want.Status == SlotJoining && got.Status == SlotActive {
			got.Status = SlotJoining
		}
		if got != want && (want.Status != SlotLeaving || got.Status != SlotEmpty) {
			return false
		}
	}

	return true
}
