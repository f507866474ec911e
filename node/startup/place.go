package startup

import (
	"errors"
	"fmt"
	"strings"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// errNewSlot means that the store does not have the node number that this process assumed.
var errNewSlot = errors.New("the node has learned its number in the cluster")

// takePlace replaces what the settings suggest about this node's place in the cluster with what its store records. Once
// the cluster's nodes have changed, --nodes only lists addresses.
func takePlace(node *bus.Node) error {
	slot, resized := store.SlotOf(node.Identity)
	founders := node.Identity.Ring
	if !resized && founders != "" && node.Config.Join != "" {
		return fmt.Errorf("%w: it was created with --nodes (%s), and has not learned of any change of the nodes; "+
			"start it without --join", store.ErrOtherSettings, founders)
	}
	if !resized {
		return nil
	}

	node.Self = slot
	if founders == "" {
		return nil
	}

	// The saved cluster state may begin before the first change, so it needs the founders' layout.
	var members []proc.Member
	for name := range strings.SplitSeq(founders, ",") {
		members = append(members, proc.Member{Name: name})
	}

	roster := peer.FoundingRoster(members)
	node.Layout.Nodes = len(members)
	node.Founders = roster.Slots
	node.Roster.Store(&roster)
	node.Handshake.Names = shard.NamesOf(roster.Slots)
	node.Handshake.Ring = shard.RingHash(node.Handshake.Names)

	return nil
}

// mayFound reports whether a store without Raft state may take part in founding a cluster.
func mayFound(node *bus.Node) bool {
	_, resized := store.SlotOf(node.Identity)
	return !resized && node.Config.Join == ""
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
		return errNewSlot // the node was removed again just now, so it must start over and wait
	}
	if saved, ok := store.SlotOf(wiring.Identity); ok && saved == slot {
		return nil
	}
	if _, err := store.AssignSlot(wiring.DB, wiring.Identity, slot); err != nil {
		return err
	}

	return errNewSlot
}
