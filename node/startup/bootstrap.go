package startup

import (
	"log/slog"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/links"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/lag"
	"tandem/shard/readiness"
	"tandem/shard/views"
	"tandem/wire/peer"
)

const (
	pollInterval    = 100 * time.Millisecond // time between two handshakes with a peer
	waitLogInterval = 5 * time.Second        // time between two log messages while waiting for the peers
)

// peerHandshake is a handshake received from a node. The greeting is empty if the node did not respond.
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

	self := views.Newcomer{Member: wiring.Member}
	var asker chan<- views.Bootstrap // the command INIT, whose consent lasts for one decision

	for {
		self.Consent = wiring.Config.Found || asker != nil
		decision := views.Bootstrap{Reason: "the nodes in --join do not list this node as a member yet; " +
			"run: tandem nodes add, or replace if one is dead"}
		if founder {
			decision = views.DecideBootstrap(layout, self, greetings)
		}
		self.SawAllEmpty = self.SawAllEmpty || decision.AllEmpty
		if asker != nil {
			asker <- decision
			asker = nil
		} else {
			wiring.Bootstrap.Store(&decision)
		}

		roster := wiring.Roster.Load()
		slot := shard.SlotOf(roster.Slots, wiring.Config.Name)
		switch {
		// A roster with a revision proves that the cluster exists, whatever the greetings suggest.
		case roster.Revision > 0 && slot != shard.NoNode && !self.SawAllEmpty:
			wiring.Log.Info("joining a cluster whose nodes have changed", "number", slot)
			return nil, log, nil

		case decision.Join:
			wiring.Log.Info("joining a cluster that was bootstrapped without this node's current store (data directory)")
			return nil, log, nil

		case decision.Members != nil:
			if err := saveFounding(wiring); err != nil {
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
		case asker = <-wiring.Init:
		case <-ticker.C:
			logWait(wiring.Log, decision)
		}
	}
}

// logWait logs why a store neither founds nor joins a cluster yet.
func logWait(log *slog.Logger, decision views.Bootstrap) {
	if remedy := readiness.Remedy(decision.Cause); remedy != "" {
		log.Warn("this node is empty, and serves nobody", "reason", decision.Reason, "action", remedy)
		return
	}

	log.Info("waiting for the other nodes before creating or joining the cluster", "reason", decision.Reason)
}

// pollPeer dials a peer repeatedly and forwards its handshakes, until done is closed. It reports failures too, because
// a node that was empty may have stopped to get its volume back.
func pollPeer(node *bus.Node, dial *links.DialWiring, other int, handshakes chan<- peerHandshake,
	done <-chan struct{}) {
	mine := func() shard.Greeting { return bus.Handshake(node) }
	timeout := links.IdleTimeout(node.Config) + time.Duration(lag.MaxDelay) // no lag is known yet
	for {
		route := peer.RouteTo(dial.Book, shard.Slot{Name: node.Members[other].Name})
		c := peer.Dial(route.Names, timeout, mine, route.Name, node.Certs)
		heard := peerHandshake{node: other}
		if links.RecordDial(node, dial, route, c) == nil {
			c.Raw.Close()
			heard.greeting = c.Theirs
		}

		select {
		case handshakes <- heard:
		case <-done:
			return
		}

		if host.Await(done, pollInterval) {
			return
		}
	}
}
