package links

import (
	"errors"
	"os"
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/shard/lease"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/proc"
)

// controlStages are a round of a control connection. The list never changes.
var controlStages = [...]func(linkRound) linkRound{dialPeer, beginControl, carryControl, endControl, pauseLink}

// runControl keeps a second connection to another node, for what must not queue behind data: the pings of the lease
// session with their answers, and Raft's messages (rule R19).
func runControl(node *bus.Node, peers *bus.Peers, other int) {
	k := linkRound{node: node, peers: peers, other: other, carries: "control", pause: redialLeast,
		opened: peers.Links[other].Opened}
	for {
		k.stream++
		for _, stage := range controlStages {
			k = stage(k)
		}
	}
}

// beginControl tells the view service that the node hears it, if the node was reached.
func beginControl(k linkRound) linkRound {
	if k.err != nil {
		return k
	}
	k = holdConn(k)
	greetViewService(k.peers, k.other, views.Start(k.conn.Known))
	return k
}

// greetViewService tells the view service that a connection to a peer stands, which knows that start of this store, and
// returns once that is judged: an old copy of a store says nothing on it (rule R23). What waits from before was made
// without that, and is dropped.
func greetViewService(peers *bus.Peers, other int, known views.Start) {
	for mail := peers.Views.Out[other]; len(mail) > 0; {
		<-mail
	}
	judged := make(chan struct{})
	peers.Views.Connections <- bus.PeerConnection{Node: other, Known: known, Up: true, Checked: judged}
	<-judged
}

// endControl tells the view service and the lease session that the node hears them no more, if it did.
func endControl(k linkRound) linkRound {
	if k.began.IsZero() {
		return k
	}
	dropConn(k)
	k.peers.Views.Connections <- bus.PeerConnection{Node: k.other}
	if handle := k.peers.Leases[k.other]; handle != nil {
		handle.In <- bus.LeaseEvent{Event: lease.Event{Kind: lease.LinkBroken, TimedOut: errors.Is(k.err, os.ErrDeadlineExceeded)}}
	}
	return k
}

// carryControl sends what goes out by a control connection until it ends, and has a goroutine beside it read the
// answers. Its own pings are for when those of the lease session are not answered, or there is none.
func carryControl(k linkRound) linkRound {
	if k.began.IsZero() {
		return k
	}
	c, urgent, mail := k.conn, k.peers.Links[k.other].Urgent, k.peers.Views.Out[k.other]
	c.Codec = c.Codec.WithBuffers()
	failed := make(chan error, 1)
	go readControl(k, failed)
	ping := time.NewTimer(proc.UntilBeat(proc.Clock(), pingBeside))
	defer ping.Stop()
	var frames []byte
	for {
		frames = frames[:0]
		select {
		case k.err = <-failed:
			return k
		case <-ping.C:
			ping.Reset(proc.UntilBeat(proc.Clock(), pingBeside))
			frames = c.Codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping})
		case m := <-urgent:
			frames = c.Codec.AppendFrame(frames, m)
		case data := <-mail:
			frames = c.Codec.AppendFrame(frames, &wire.Message{Kind: wire.Raft, Data: data})
		}
		frames = addUrgent(c.Codec, frames, urgent, mail)
		_ = c.Raw.SetWriteDeadline(time.Now().Add(IdleTimeout(k.node.Config)))
		if _, k.err = c.Raw.Write(frames); k.err != nil {
			return k
		}
	}
}

// addUrgent appends the pings and Raft messages that wait.
func addUrgent(codec wire.Codec, frames []byte, urgent <-chan *wire.Message, mail <-chan []byte) []byte {
	for {
		select {
		case m := <-urgent:
			frames = codec.AppendFrame(frames, m)
		case data := <-mail:
			frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Raft, Data: data})
		default:
			return frames
		}
	}
}

// readControl passes the peer's promises to the lease session until the connection ends.
func readControl(k linkRound, failed chan<- error) {
	c, session := k.conn, k.peers.Leases[k.other]
	codec, scratch := c.Codec.WithBuffers(), []byte(nil)
	m, armed, err := &wire.Message{}, time.Time{}, error(nil)
	for {
		if armed, err = awaitFrame(&k, armed); err == nil {
			scratch, err = wire.ReadFrame(c.In, scratch)
		}
		if err == nil {
			err = codec.Decode(m, scratch)
		}
		if err == nil && m.Kind == wire.Error {
			err = refusalBy(m)
		}
		if err != nil {
			failed <- err
			return
		}
		if m.Kind != wire.LeasePong || session == nil {
			continue
		}
		pong := lease.Event{Kind: lease.PongReceived, Store: c.Theirs.Member, At: m.At,
			Unanswered: m.State&wire.IsUnanswered != 0, Claims: framing.Claims(m.Claims)}
		select {
		case session.In <- bus.LeaseEvent{Event: pong}:
		default:
		}
	}
}
