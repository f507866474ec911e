package startup

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/links"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/lag"
	"tandem/shard/views"
	"tandem/wire/peer"
)

const (
	pollInterval    = 100 * time.Millisecond // time between two handshakes with a peer
	waitLogInterval = 5 * time.Second        // time between two log messages while waiting for the peers
)

// peerHandshake is a handshake received from a node.
type peerHandshake struct {
	node     int
	greeting shard.Greeting
}

// bootstrap obtains the first Raft state of a store that has none yet. It polls the other nodes for their handshakes
// until awaitBootstrap can decide whether the store founds the cluster or joins it.
func bootstrap(wiring *bus.Wiring, log wal.Log) ([]views.SavedEntry, wal.Log, error) {
	handshakes := make(chan peerHandshake)
	done := make(chan struct{})
	defer close(done)

	for other, member := range wiring.Members {
		if member.Name != wiring.Config.Name {
			go pollPeer(&wiring.Node, links.WireDial(wiring), other, handshakes, done)
		}
	}

	entries, log, err := awaitBootstrap(wiring, log, mayFound(&wiring.Node), handshakes)
	if err == nil && entries == nil {
		err = claimSlot(wiring)
	}

	return entries, log, err
}

// awaitBootstrap waits until the other nodes' latest handshakes show either that the cluster can be founded now, or
// that it already exists (rules R13 and R14). If this store becomes one of the cluster's initial members, it saves and
// returns the initial entries of the Raft log. Otherwise it returns no entries, and the store joins later. If founder
// is false, the store may only join.
func awaitBootstrap(wiring *bus.Wiring, log wal.Log, founder bool, handshakes <-chan peerHandshake) (
	[]views.SavedEntry, wal.Log, error) {
	layout := wiring.Layout
	greetings := make([]shard.Greeting, layout.Nodes)
	ticker := time.NewTicker(waitLogInterval)
	defer ticker.Stop()

	for {
		decision := views.Bootstrap{Reason: "the nodes in --join do not list this node as a member yet; " +
			"run: tandem nodes add, or replace if one is dead"}
		if founder {
			decision = views.DecideBootstrap(layout, wiring.Member, greetings)
		}

		roster := wiring.Roster.Load()
		slot := shard.SlotOf(roster.Slots, wiring.Config.Name)
		switch {
		case roster.Revision > 0 && slot != shard.NoNode:
			wiring.Log.Info("joining a cluster whose nodes have changed", "number", slot)
			return nil, log, nil

		case decision.Join:
			wiring.Log.Info("joining a cluster that was bootstrapped without this node's current store (data directory)")
			return nil, log, nil

		case decision.Members != nil:
			if err := saveFounding(wiring, decision); err != nil {
				return nil, log, err
			}

			entries := views.FoundingEntries(layout, decision)
			part := store.RaftPart(store.RaftFamilyID(wiring.DB), entries, nil)
			wiring.Log.Info("the cluster is bootstrapped", "nodes", layout.Nodes, "shards", layout.Shards)
			log, err := store.Commit(wiring.DB, log, part)
			return entries, log, err
		}

		select {
		case h := <-handshakes:
			if h.node >= 0 && h.node < layout.Nodes {
				greetings[h.node] = h.greeting
			}
		case <-wiring.Membership.Changed:
		case <-ticker.C:
			wiring.Log.Info("waiting for the other nodes before creating or joining the cluster", "reason", decision.Reason)
		}
	}
}

// pollPeer dials a peer repeatedly and forwards its handshakes, until done is closed.
func pollPeer(node *bus.Node, dial *links.DialWiring, other int, handshakes chan<- peerHandshake,
	done <-chan struct{}) {
	mine := func() shard.Greeting { return bus.Handshake(node) }
	timeout := links.IdleTimeout(node.Config) + time.Duration(lag.MaxDelay) // no lag is known yet
	for {
		route := peer.RouteTo(dial.Book, shard.Slot{Name: node.Members[other].Name})
		c := peer.Dial(route.Names, timeout, mine, route.Name, node.Certs)
		if links.RecordDial(node, dial, route, c) == nil {
			c.Raw.Close()
			select {
			case handshakes <- peerHandshake{other, c.Theirs}:
			case <-done:
				return
			}
		}

		if host.Await(done, pollInterval) {
			return
		}
	}
}

// errNewSlot means that the node's number in the cluster differs from the one that this process assumed, so the process
// must restart.
var errNewSlot = errors.New("the node has learned its number in the cluster")

// adoptStoredNumber sets this node's number and the cluster's original nodes from the store's identity, overriding the
// settings. It does so only if the cluster's nodes have changed, because --nodes then only supplies addresses.
func adoptStoredNumber(wiring *bus.Wiring) error {
	node := &wiring.Node
	slot, resized := store.SlotOf(node.Identity)
	founders := node.Identity.Ring
	if !resized && founders != "" && config.Joins(node.Config) {
		return fmt.Errorf("%w: it was created with --nodes (%s), and has no record that nodes were added or drained; "+
			"start the node without --join", store.ErrOtherSettings, founders)
	}
	if !resized {
		return nil
	}

	node.Self = slot
	if founders == "" {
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
