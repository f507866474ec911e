package startup

import (
	"errors"
	"fmt"
	"strings"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/peer"
)

// errNewSlot means that the node's number in the cluster differs from the one that this process assumed, so the process
// must restart.
var errNewSlot = errors.New("the node has learned its number in the cluster")

// adoptStoredNumber sets this node's number and the cluster's original nodes from the store's identity, overriding the
// settings. It does so only if the cluster's nodes have changed, because --nodes then only supplies addresses.
func adoptStoredNumber(wiring *bus.Wiring) error {
	node := &wiring.Node
	slot, resized := store.SlotOf(node.Identity)
	founders := node.Identity.Ring
	isFounder := founders != "" // a store that was created with --join has no ring
	if !resized && isFounder && config.Joins(node.Config) {
		return fmt.Errorf("%w: it was created with --nodes (%s), and has no record that nodes were added or drained; "+
			"start the node without --join", store.ErrOtherSettings, founders)
	}
	if !resized {
		return nil
	}

	node.Self = slot
	if !isFounder {
		return nil
	}

	// The saved Raft log may begin before the first change of the nodes, so loading it needs the cluster's original
	// nodes.
	var members []proc.Member
	for name := range strings.SplitSeq(founders, ",") {
		members = append(members, proc.Member{Name: name})
	}

	roster := peer.FoundingRoster(members)
	node.Layout.Nodes = len(members)
	node.Founders = roster.Slots
	wiring.Membership.Roster.Store(&roster)
	node.Handshake.Names = shard.NamesOf(roster.Slots)
	node.Handshake.Ring = shard.RingHash(node.Handshake.Names)

	return nil
}

// mayFound reports whether a store without Raft state may take part in founding a cluster.
func mayFound(node *bus.Node) bool {
	_, resized := store.SlotOf(node.Identity)
	return !resized && !config.Joins(node.Config)
}

// claimSlot records a joining store's node number, if the cluster's nodes have changed. It returns errNewSlot if the
// process must restart to use it.
func claimSlot(wiring *bus.Wiring) error {
	roster := wiring.Roster.Load()
	if roster.Revision == 0 {
		return nil
	}

	slot := shard.SlotOf(roster.Slots, wiring.Config.Name)
	if slot == shard.NoNode {
		return errNewSlot // the node has just been removed again, so it must restart and wait to be added
	}
	if saved, ok := store.SlotOf(wiring.Identity); ok && saved == slot {
		return nil
	}
	if _, err := store.AssignSlot(wiring.DB, wiring.Identity, slot); err != nil {
		return err
	}

	return errNewSlot
}
