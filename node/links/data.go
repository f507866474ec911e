package links

import (
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/peer"
)

// runData maintains the data connection to another node. Each successive connection is called a stream, and has its own
// number.
func runData(node *bus.Node, replicas *bus.Replicas, peers *bus.Peers, other int, shards []int) {
	e := &endpoint{node: node, replicas: replicas, peers: peers, other: other, purpose: "data", shards: shards,
		delay: minRedialDelay}
	handshake := func() shard.Greeting { return bus.Handshake(node) }

	for {
		e.stream++
		e.conn = peer.Dial(peers.Names[other], IdleTimeout(node.Config), handshake, node.Members[other].Name, node.Certs)
		if err := RecordDial(node, peers, other, e.conn.Err); err != nil {
			logUnreachable(e, err)
			backOff(e, 0)
			continue
		}

		start := time.Now()
		beginStream(e)
		err := sendData(*e)
		closeConn(e, err)
		endStream(e)
		backOff(e, time.Since(start))
	}
}

// beginStream announces a new data connection to the control loop, the relay and the replicas.
func beginStream(e *endpoint) {
	e.node.Log.Info("connected to a node", "peer", e.node.Members[e.other].Name, "stream", e.stream)
	trackConn(e)

	// The peer is reachable again. If the control connection is down too, as it is after the peer has opened its store,
	// let the control loop redial without waiting for its backoff (rule R19).
	link := e.peers.Links[e.other]
	select {
	case link.Opened <- struct{}{}:
	default:
	}

	setConnected(link, true)
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: e.stream, Offset: e.conn.Offset}

	version := e.conn.Codec.Version()
	notify(e.replicas, e.shards,
		replica.Event{Kind: replica.StreamUp, Stream: e.stream, Version: version, OldPeer: version < wire.Verifies})
}

// endStream announces the end of the data connection to the relay and the replicas.
func endStream(e *endpoint) {
	link := e.peers.Links[e.other]
	setConnected(link, false)
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}

	notify(e.replicas, e.shards, replica.Event{Kind: replica.StreamDown, Stream: e.stream})
}

// setConnected records whether the data connection of a link is up.
func setConnected(link *bus.Link, up bool) {
	if up {
		select {
		case link.Connected <- struct{}{}:
		default:
		}
		return
	}

	select {
	case <-link.Connected:
	default:
	}
}

// notify sends a copy of an event to the replica of each shard.
func notify(replicas *bus.Replicas, shards []int, e replica.Event) {
	for _, s := range shards {
		event := e
		event.Shard = s
		replicas.ByShard[s].In <- []*replica.Event{&event}
	}
}
