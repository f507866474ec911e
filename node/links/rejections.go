package links

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire/peer"
)

const (
	rejectionTTL  = 5 * time.Second // how long STATUS lists a rejection; each retry by the peer renews it
	maxRejections = 64              // max peers tracked; needed because a client can claim any name
)

// RunRejections tracks rejected handshakes in both directions, for STATUS. It logs each peer at most once per
// logInterval, unless the reason changes.
func RunRejections(log *slog.Logger, rejected <-chan bus.Rejection, queries <-chan chan<- bus.Rejections) {
	known := map[string]bus.Rejection{}
	for {
		select {
		case r := <-rejected:
			trackRejection(log, known, r)
		case reply := <-queries:
			reply <- currentRejections(known)
		}
	}
}

// trackRejection updates known with the outcome of a handshake, and drops expired entries.
func trackRejection(log *slog.Logger, known map[string]bus.Rejection, r bus.Rejection) {
	now := time.Now()
	expired := func(_ string, old bus.Rejection) bool { return now.Sub(old.At) > max(rejectionTTL, logInterval) }
	maps.DeleteFunc(known, expired)

	old, seen := known[r.Peer]
	if accepted := r.Mismatch == ""; accepted {
		delete(known, r.Peer)
		if seen {
			log.Info("previously rejected peer is now accepted", "peer", r.Peer)
		}
		return
	}
	if !seen && len(known) >= maxRejections {
		return
	}

	r.At = now
	r.LoggedAt = old.LoggedAt
	r.SinceLogged = old.SinceLogged + 1
	switch {
	case shard.AwaitsAdd(r.Text):
		if !shard.AwaitsAdd(old.Text) {
			log.Info("a new node is waiting to be added; run: tandem nodes add, or replace if one is dead", "peer", r.Peer)
		}
		r.SinceLogged = 0
	case r.Mismatch != old.Mismatch || now.Sub(old.LoggedAt) > logInterval:
		log.Warn("handshake rejected", "peer", r.Peer, "reason", r.Mismatch, "detail", r.Text, "times", r.SinceLogged)
		r.LoggedAt = now
		r.SinceLogged = 0
	}
	known[r.Peer] = r
}

// currentRejections lists the rejections that are younger than rejectionTTL.
func currentRejections(known map[string]bus.Rejection) bus.Rejections {
	list := bus.Rejections{Reasons: map[string]string{}}
	now := time.Now()

	for _, name := range slices.Sorted(maps.Keys(known)) {
		r := known[name]
		if now.Sub(r.At) >= rejectionTTL {
			continue
		}

		list.Reasons[name] = string(r.Mismatch) + ": " + r.Text
		if r.ByPeer && r.Mismatch == shard.OtherStore { // the peer says that this node's store was replaced
			list.Replaced = r.Text
		}
	}

	return list
}

// RecordDial reports the outcome of a dial to RunRejections and to the address book, and adopts the peer's list of
// nodes if that is newer. It returns the dial's error, which wraps errPeer if the nodes are incompatible. A network
// error is not a rejection, and is returned unchanged.
func RecordDial(node *bus.Node, wiring *DialWiring, member peer.Route, conn peer.Conn) error {
	err := conn.Err
	if err != nil {
		peer.RouteFailed(wiring.Book, member)
	} else {
		peer.RouteWorked(wiring.Book, member)
	}
	if err == nil && bus.SharesRoster(node, wiring.Membership, &conn.Theirs) {
		bus.AdoptRoster(wiring.Membership, conn.Theirs.Roster)
	}

	var mismatch peer.MisfitError
	if err != nil && !errors.As(err, &mismatch) {
		return err
	}

	if mismatch.LeftOutIn > 0 {
		bus.LeaveOut(node, wiring.Membership, member.Name, mismatch.LeftOutIn)
	}

	text := mismatch.Text
	if mismatch.Refused {
		text = member.Name + " rejected this node: " + text
	}
	if err == nil || mismatch.In != "" {
		bus.RecordRejection(wiring.Rejected, bus.Rejection{Peer: "to node " + member.Name, Mismatch: mismatch.In,
			Text: text, ByPeer: mismatch.Refused})
	}

	switch {
	case mismatch.Refused:
		return fmt.Errorf("%w: %s", errPeer, text)
	case err != nil:
		return fmt.Errorf("%w at %s: %s", errPeer, member.Address, text)
	}
	return nil
}
