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
	rejectionTTL  = 5 * time.Second // a rejected peer keeps retrying, which renews its entry
	maxRejections = 64              // bounds memory: callers can claim any name
)

// RunRejections tracks rejected handshakes in both directions, for STATUS. It logs each peer at most once per
// logInterval, unless the reason changes.
func RunRejections(node *bus.Node, peers *bus.Peers) {
	known := map[string]bus.Rejection{}
	for {
		select {
		case r := <-peers.Rejected:
			now := time.Now()
			isOver := func(_ string, old bus.Rejection) bool { return now.Sub(old.At) > max(rejectionTTL, logInterval) }
			maps.DeleteFunc(known, isOver)
			old, again := known[r.Peer]
			if r.Mismatch == "" {
				delete(known, r.Peer)
				if again {
					node.Log.Info("previously refused peer is now accepted", "peer", r.Peer)
				}
				continue
			}
			if !again && len(known) >= maxRejections {
				continue
			}

			r.At = now
			r.LoggedAt = old.LoggedAt
			r.SinceLogged = old.SinceLogged + 1
			if r.Mismatch != old.Mismatch || now.Sub(old.LoggedAt) > logInterval {
				node.Log.Warn("a connection is refused", "peer", r.Peer, "reason", r.Mismatch, "detail", r.Text, "times",
					r.SinceLogged)
				r.LoggedAt, r.SinceLogged = now, 0
			}
			known[r.Peer] = r
		case ask := <-peers.Rejections:
			list, now := bus.Rejections{Reasons: map[string]string{}}, time.Now()
			for _, peer := range slices.Sorted(maps.Keys(known)) {
				r := known[peer]
				if now.Sub(r.At) >= rejectionTTL {
					continue
				}
				list.Reasons[peer] = string(r.Mismatch) + ": " + r.Text
				if r.ByPeer && r.Mismatch == shard.OtherStore { // only a peer's rejection is about this store
					list.Replaced = r.Text
				}
			}
			ask <- list
		}
	}
}

// RecordDial reports the outcome of a dial to RunRejections and returns its error, as errPeer if the nodes are
// incompatible. Network errors are not rejections and are returned unchanged.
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
		bus.RecordRejection(peers, bus.Rejection{Peer: "to node " + member.Name, Mismatch: misfit.In, Text: text,
			ByPeer: misfit.Refused})
	}
	switch {
	case misfit.Refused:
		return fmt.Errorf("%w: %s", errPeer, text)
	case err != nil:
		return fmt.Errorf("%w at %s: %s", errPeer, member.Address, text)
	}
	return nil
}
