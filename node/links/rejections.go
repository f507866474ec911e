package links

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire/peer"
)

const (
	refusedFor  = 5 * time.Second // a refusal counts for so long: whoever is refused comes again and again
	refusedMost = 64              // refusals that are kept at a time: anybody can say any name
)

// RunRejections is the loop that knows who was refused, and by whom this node was: it says so in the log, about each side
// every ten seconds at most, and tells STATUS.
func RunRejections(node *bus.Node, peers *bus.Peers) {
	known := map[string]bus.Rejection{}
	for {
		select {
		case r := <-peers.Rejected:
			now := time.Now()
			isOver := func(_ string, old bus.Rejection) bool { return now.Sub(old.At) > max(refusedFor, sayEvery) }
			maps.DeleteFunc(known, isOver)
			old, again := known[r.Peer]
			if r.Mismatch == "" {
				if delete(known, r.Peer); again {
					node.Log.Info("a connection that was refused fits now", "peer", r.Peer)
				}
				continue
			}
			if !again && len(known) >= refusedMost {
				continue
			}
			r.At, r.LoggedAt, r.SinceLogged = now, old.LoggedAt, old.SinceLogged+1
			if r.Mismatch != old.Mismatch || now.Sub(old.LoggedAt) > sayEvery {
				node.Log.Warn("a connection is refused", "peer", r.Peer, "reason", r.Mismatch, "detail", r.Text, "times",
					r.SinceLogged)
				r.LoggedAt, r.SinceLogged = now, 0
			}
			known[r.Peer] = r
		case ask := <-peers.Rejections:
			list, now := bus.Rejections{Reasons: map[string]string{}}, time.Now()
			for _, peer := range slices.Sorted(maps.Keys(known)) {
				r := known[peer]
				if now.Sub(r.At) >= refusedFor {
					continue
				}
				list.Reasons[peer] = string(r.Mismatch) + ": " + r.Text
				if r.ByPeer && r.Mismatch == shard.OtherStore { // a store that this node refuses says nothing of its own
					list.Replaced = r.Text
				}
			}
			ask <- list
		}
	}
}

// RecordDial tells the loop that knows refusals what came of a dial to node other, and returns the dial's error in this
// node's words, as errPeer if the two do not work together. What nobody answered says nothing of a refusal.
func RecordDial(node *bus.Node, peers *bus.Peers, other int, err error) error {
	member, misfit := node.Members[other], peer.MisfitError{}
	if err != nil && !errors.As(err, &misfit) {
		return err
	}
	text := misfit.Text
	if misfit.Refused {
		text = member.Name + " refuses this node: " + text
	}
	if err == nil || misfit.In != "" {
		bus.RecordRejection(peers, bus.Rejection{Peer: "to node " + member.Name, Mismatch: misfit.In, Text: text, ByPeer: misfit.Refused})
	}
	switch {
	case misfit.Refused:
		return fmt.Errorf("%w: %s", errPeer, text)
	case err != nil:
		return fmt.Errorf("%w at %s: %s", errPeer, member.Address, text)
	}
	return nil
}
