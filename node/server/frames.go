package server

import (
	"errors"
	"io"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/host"
)

const (
	drainTimeout = 5 * time.Second // time allowed for a half-closed client to read its responses
	// maxHelloBytes limits a connection's first frame, the handshake, which lists the cluster's nodes.
	maxHelloBytes    = 24 << 10
	maxRequestBytes  = 64 << 10         // max size of a frame from a gateway
	maxRequestBatch  = 32               // max requests passed on at once, so that other connections get a turn
	deadlineInterval = time.Second      // minimum time between updates of the read deadline
	frameTimeout     = 30 * time.Second // maximum wait for a frame, after the handshake
)

// serveFrames checks a connection's handshake, then reads its frames and passes them on in batches.
func serveFrames(c client) {
	// The handshake names the store, so it has to wait for it. The timeout frees the slots of clients that gave up.
	if c.wiring.Opening {
		select {
		case <-c.wiring.Opened:
			c.wiring = c.wiring.Current.Load()
		case <-time.After(handshakeTimeout):
			return
		}
	}

	wiring := c.wiring
	raw, in := c.raw, c.in
	codec := wire.NewCodec()
	m := &wire.Message{} // reused for every frame

	_ = raw.SetReadDeadline(time.Now().Add(handshakeTimeout))
	scratch, err := wire.ReadFrameUpTo(in, nil, maxHelloBytes)
	if err == nil && c.certError == "" { // input from an unauthenticated client is never decoded
		err = codec.Decode(m, scratch)
	}

	rejection := checkCertificate(c, m, err)
	if rejection == nil {
		rejection = checkHello(&wiring.Node, &wiring.Peers, m, err)
	}
	if rejection != nil {
		_, _ = raw.Write(codec.AppendFrame(nil, rejection)) // needs no deadline: the socket's buffer is still empty
	}
	if err != nil || rejection != nil {
		return
	}

	codec, _ = codec.Agree(m.Greeting)
	conn := newConn(&wiring.Node, raw, codec, &m.Greeting)
	codec = codec.WithBuffers()

	finished := make(chan struct{})
	go sendResponses(&wiring.Node, &wiring.Clients, conn, finished)
	defer func() {
		close(finished)
		<-conn.Done
	}()

	if unsubscribe := welcome(&wiring.Node, &wiring.Peers, &wiring.Clients, conn, m); unsubscribe != nil {
		defer unsubscribe()
	}

	var events []*replica.Event
	var armed int64      // when the read deadline was last set
	var receivedAt int64 // when the current batch began to arrive
	for {
		if armed == 0 || receivedAt-armed > int64(deadlineInterval) {
			armed = host.Clock()
			_ = raw.SetReadDeadline(time.Now().Add(frameTimeout))
		}

		body, err := wire.ReadFrameUpTo(in, scratch, maxFrameBytes(conn.Peer))
		if len(events) == 0 {
			receivedAt = host.Clock()
		}
		if err == nil {
			scratch = body
			err = codec.Decode(m, body)
		}
		if errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrChecksum) {
			bus.Deliver(conn, bus.Responses{Message: bus.ErrorFrame(0, wire.BadFrame, err.Error())})
		}
		if errors.Is(err, io.EOF) {
			awaitResponses(conn)
		}
		if err != nil {
			return
		}

		rejection := validateFrame(&wiring.Node, &wiring.Replicas, conn, m)
		if rejection == nil {
			rejection = validateUnique(m)
		}
		if rejection == nil {
			rejection = validateShard(wiring.Layout, m, conn.Direct)
		}
		if rejection == nil && conn.Direct {
			rejection = validateDirect(m, receivedAt)
		}
		if rejection == nil && conn.Peer >= 0 && conn.Store != 0 {
			forwardControl(&wiring.Node, &wiring.Peers, conn, m)
		}
		switch {
		case !admitFrame(conn, m): // the connection has ended
		case rejection != nil:
			bus.Deliver(conn, bus.Responses{Message: rejection})
		case m.Kind == wire.Ping:
			pong := &wire.Message{Kind: wire.Pong, ID: m.ID, Clock: host.Clock(), Text: *wiring.FailingChecks.Load()}
			bus.Deliver(conn, bus.Responses{Message: pong})
		default:
			from := bus.Caller{Conn: conn, ID: m.ID, ReceivedAt: receivedAt}
			if event := dispatch(wiring, from, m); event != nil {
				if event.Kind == replica.SnapshotBegun || event.Kind == replica.SnapshotCame {
					free, total := store.DiskSpace(wiring.DB) // here, because a replica loop must not wait for the disk
					event.Snapshot.Room = bus.RoomOf(&wiring.Storage, free, total)
				}
				if event.Kind == replica.SnapshotBegun {
					events = bus.SendEvents(&wiring.Replicas, events)
					bus.StartSnapshot(&wiring.Storage, event)
				} else {
					events = append(events, event)
				}
			}
		}

		drained := !bus.FrameBuffered(in)
		switch {
		case conn.Peer < 0 && (drained || len(events) == maxRequestBatch):
			events = bus.SendRequests(&wiring.Replicas, events)
		case drained || len(events) == bus.MaxEventBatch:
			events = bus.SendEvents(&wiring.Replicas, events)
		}
	}
}

// maxFrameBytes returns the frame size limit for a node, or for a gateway if peer is -1.
func maxFrameBytes(peer int) int {
	if peer < 0 {
		return maxRequestBytes
	}
	return wire.MaxFrame
}

// awaitResponses waits, for at most drainTimeout, until all requests of a half-closed connection have been served. Each
// request in flight holds a slot of conn.Slots, so all are served once awaitResponses has acquired every slot.
func awaitResponses(conn *bus.Conn) {
	timeout := time.After(drainTimeout)

	for range cap(conn.Slots) {
		select {
		case conn.Slots <- struct{}{}:
		case <-conn.Done:
			return
		case <-timeout:
			return
		}
	}
}
