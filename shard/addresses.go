package shard

import "slices"

// Agrees reports whether a roster has some node at the address that a process's settings give it. The settings of a
// copy that runs at its own addresses never agree with a roster of its original (rule R103).
func Agrees(r Roster, settings []Slot) bool {
	return slices.ContainsFunc(settings, func(s Slot) bool {
		return s.Address != "" && s.Address == SlotAt(r.Slots, SlotOf(r.Slots, s.Name)).Address
	})
}

// HasAddresses reports whether a roster is a stored one whose addresses are not withheld (rule R103).
func HasAddresses(r Roster) bool {
	return r.Revision > 0 && slices.ContainsFunc(r.Slots, func(s Slot) bool { return s.Address != "" })
}

// Disinherit returns a roster without the addresses that may be another cluster's. Unless its revision is at least
// ownSince, each node gets the address that instead has for it, or none (rule R103).
func Disinherit(r Roster, ownSince uint64, instead []Slot) Roster {
	if r.Revision >= ownSince {
		return r
	}

	r.Slots = slices.Clone(r.Slots)
	for node, slot := range r.Slots {
		r.Slots[node].Address = SlotAt(instead, SlotOf(instead, slot.Name)).Address
	}

	return r
}
