package shard

import (
	"fmt"
	"slices"
	"strings"
)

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

// Disinherit returns a roster without the addresses that may be another cluster's (rule R103). The rosters from the
// revision ownSince on are this cluster's own. In an earlier one, each node gets the address of the slot with its name
// in instead, or none.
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

// TakeAddress is like SetAddress, for a node that is known to respond at the address. Any other node's record of it
// must then be wrong, and becomes the named node's former address, which is right if the two were swapped.
func TakeAddress(t Topology, name, address string) (Topology, error) {
	node := SlotOf(t.Slots, name)
	holder := slices.IndexFunc(t.Slots, func(s Slot) bool { return s.Status != SlotEmpty && s.Address == address })
	if node == NoNode || holder < 0 {
		return SetAddress(t, name, address)
	}

	t.Slots = slices.Clone(t.Slots)
	t.Slots[holder].Address = t.Slots[node].Address
	t.Slots[node].Address = address

	return t, nil
}

// Resident is the process that a node has last reached at a peer's address. The zero value stands for none.
type Resident struct {
	Member, Nonce uint64 // as in its Greeting
	Address       string
	Connected     bool // the connection to it is still up
}

// IsResident reports whether a process that calls is the one at its node's address. No other takes part in the cluster,
// whatever its store and its start number (rule R125).
func IsResident(r *Resident, member, nonce uint64) bool {
	return member != 0 && r.Member == member && r.Nonce == nonce
}

// WhyClone returns why a node that calls from a host must be a clone of the resident, or "" if nothing shows that.
func WhyClone(r *Resident, caller *Greeting, host string) string {
	sameStore := caller.Member != 0 && StoreOf(r.Member) == StoreOf(caller.Member)
	if !r.Connected || !sameStore || r.Nonce == caller.Nonce {
		return ""
	}

	return fmt.Sprintf("%s already runs at %s, but a process with a copy of its data directory calls from %s; stop the "+
		"copy, and give it a --nodes without the original's addresses", caller.Name, r.Address, host)
}

// IsNews reports whether a roster is later than the known one, or has the addresses that it lacks (rule R103).
func IsNews(r, known Roster) bool {
	addsAddresses := HasAddresses(r) && !HasAddresses(known)

	return r.Revision > known.Revision || (r.Revision == known.Revision && addsAddresses)
}

// TakesRosterFrom reports whether a node may adopt a caller's roster. Clones that have changed their own would lead it
// to their addresses. So only a node that is lost accepts one from a caller that is not the resident, and only if it
// has never reached any process at that node's address (rule R125).
func TakesRosterFrom(r *Resident, caller *Greeting, isLost bool) bool {
	return IsResident(r, caller.Member, caller.Nonce) || (isLost && r.Nonce == 0)
}
