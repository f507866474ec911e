package status

import (
	"maps"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard/lag"
	"tandem/shard/lease"
	"tandem/wire/textapi"
)

// stragglerSilence is how long a straggler may be silent and still count as running. Silences are part of its sickness.
const stragglerSilence = int64(3 * time.Second)

// Peers describes the nodes with which this one exchanges pings.
func Peers(wiring *bus.Wiring) (peers []textapi.Peer) {
	sessions := bus.Query(wiring.Leases.Inspect)
	delete(sessions, wiring.Self)
	now := host.Clock()

	for _, node := range slices.Sorted(maps.Keys(sessions)) {
		session := sessions[node]
		peer := describePeer(&session, now)
		peer.Node = bus.NodeName(&wiring.Node, node)
		if link := wiring.Links[node].Load(); link != nil {
			peer.DropsLargePackets = link.SmallSegments.Load()
		}
		peers = append(peers, peer)
	}

	return peers
}

// describePeer returns how a peer responds. A dead peer can be on probation too, but is not described as late.
func describePeer(p *lease.Session, now int64) textapi.Peer {
	patience := 2*p.Timing.Silent + p.Slack
	if lease.Straggles(p) {
		patience = max(patience, stragglerSilence)
	}
	heardAt := max(p.Load.RoundAt, p.PeerSuspendedAt)

	peer := textapi.Peer{
		DelaySeconds: time.Duration(lag.Of(p.Load.Delays.Longest, now)).Seconds(),
		Responds:     heardAt > 0 && now-heardAt <= patience && !p.Load.Exited,
	}
	if peer.Responds && lease.Straggles(p) {
		peer.Late = string(lease.SymptomOf(p))
	}

	return peer
}
