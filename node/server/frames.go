package server

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/edit"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
)

const (
	drainTimeout     = 5 * time.Second  // time allowed for a half-closed client to read its responses
	frameTimeout     = 30 * time.Second // maximum wait for a frame, after the handshake
	deadlineInterval = time.Second      // minimum time between updates of the read deadline
	maxRequestBatch  = 32               // max requests passed on at once, so that other connections get a turn
)

// frameReader is the state of serveFrames. Its times are in ns on the node's clock.
type frameReader struct {
	conn   *bus.Conn
	in     *bufio.Reader
	buffer []byte // reused for the body of every frame

	batch         []*replica.Event // read, but not yet sent to the replica loops
	receivedAt    int64            // when the batch began to arrive
	deadlineSetAt int64            // 0 before the first frame
}

// serveFrames serves a connection whose hello was accepted, until it ends. It reads and checks each frame, and sends
// the frames that arrive together to the replica loops as one batch. Another goroutine writes the responses.
func serveFrames(c client, hello *wire.Message) {
	wiring := c.wiring
	codec, _ := wire.NewCodec().Agree(hello.Greeting) // checkHello has found a common version
	conn := newConn(&wiring.Node, c.raw, codec, &hello.Greeting)

	finished := make(chan struct{})
	go sendResponses(&wiring.Node, &wiring.Clients, conn, finished)
	defer func() {
		close(finished)
		<-conn.Done
	}()
	if unsubscribe := welcome(wiring, conn, hello); unsubscribe != nil {
		defer unsubscribe()
	}

	r := &frameReader{conn: conn, in: c.in}
	decoder := codec.WithBuffers()
	m := &wire.Message{} // reused for every frame
	for {
		var id uint64 // of a bad request
		var body []byte
		var err error
		renewDeadline(r)
		if !isFromNode(conn) {
			id, err = wire.SkipLargeRequest(r.in)
		}
		failsAlone := errors.Is(err, wire.ErrTooLarge)
		if err == nil {
			body, err = readFrame(r)
		}
		if err == nil {
			err = decoder.Decode(m, body)
		}
		if errors.Is(err, wire.ErrFrame) {
			id, failsAlone = wire.IntactRequest(body)
		}

		switch {
		case failsAlone: // other callers share the connection (rule R126)
			sendBatchIfDue(&wiring.Replicas, r)
			if takeSlot(conn) {
				bus.Deliver(conn, bus.Responses{Message: bus.ErrorFrame(id, wire.BadRequest, err.Error())})
			}
			continue
		case isMalformed(err):
			bus.Deliver(conn, bus.Responses{Message: bus.ErrorFrame(0, wire.BadFrame, err.Error())})
			return
		case errors.Is(err, io.EOF):
			awaitResponses(conn)
			return
		case err != nil:
			return
		}

		caller := bus.Caller{Conn: conn, ID: m.ID, ReceivedAt: r.receivedAt}
		if m.Kind == wire.Write && m.Fields&shard.Brief != 0 {
			caller.Brief, m.Fields = true, m.Fields&^shard.Brief
		}

		rejection := validateFrame(&wiring.Node, &wiring.Replicas, conn, m)
		if rejection == nil && (m.Kind == wire.Get || m.Kind == wire.Write) {
			clock := r.receivedAt + wiring.Ahead.Load() - conn.ClockBase
			firstErr := cmp.Or(checkUserID(m), checkWrite(conn, m), checkAttributes(m), checkUnique(m),
				checkShard(wiring.Layout, conn, m), checkDirect(conn, m, clock), checkEdits(m))
			if firstErr == nil { // unlike the checks above, this one relies on the others
				if fault := edit.Check(m.Edits, m.Record.Attributes); fault != nil {
					firstErr = fault
				}
			}
			rejection = badRequest(m, firstErr)
		}

		if isFromNode(conn) {
			bus.HearClock(wiring.Cluster.Ahead, m.Clock)
		}

		var event *replica.Event
		switch {
		case wire.IsRequest(m.Kind) && !takeSlot(conn): // the connection has ended
		case rejection != nil:
			bus.Deliver(conn, bus.Responses{Message: rejection})
		case m.Kind == wire.Ping:
			bus.Deliver(conn, bus.Responses{Message: answerPing(wiring, conn, m)})
		case m.Kind == wire.Count && len(m.Set) == 0: // it is only a survey
			response := &wire.Message{Kind: wire.Counts, ID: m.ID, Survey: wiring.Settled.Load()}
			bus.Deliver(conn, bus.Responses{Message: response})
		case m.Kind == wire.Echo:
			bus.Deliver(conn, bus.Responses{Frames: decoder.AppendFrame(nil, m)})
		default:
			event = dispatch(wiring, caller, m)
		}

		if event != nil {
			if event.Kind == replica.SnapshotBegun || event.Kind == replica.SnapshotCame {
				free, total := store.DiskSpace(wiring.DB) // here, because a replica loop must not wait for the disk
				event.Snapshot.Room = bus.RoomOf(wiring.Reclaimable, free, total)
			}
			addToBatch(wiring, r, event)
		}
		sendBatchIfDue(&wiring.Replicas, r)
	}
}

// renewDeadline starts the wait for the next frame.
func renewDeadline(r *frameReader) {
	if r.deadlineSetAt == 0 || r.receivedAt-r.deadlineSetAt > int64(deadlineInterval) {
		r.deadlineSetAt = host.Clock()
		_ = r.conn.Raw.SetReadDeadline(time.Now().Add(frameTimeout))
	}
}

// readFrame waits for the next frame, and returns its body, which is valid until the next call.
func readFrame(r *frameReader) ([]byte, error) {
	maxBytes := wire.MaxRequest
	if isFromNode(r.conn) {
		maxBytes = wire.MaxFrame
	}
	body, err := wire.ReadFrameUpTo(r.in, r.buffer, maxBytes, nil)
	if err != nil {
		return nil, err
	}

	r.buffer = body
	if len(r.batch) == 0 {
		r.receivedAt = host.Clock()
	}

	return body, nil
}

// addToBatch adds an event to the batch. The beginning of a snapshot instead goes through bus.StartSnapshot, which
// decides whether the node can stage it. It must not overtake the events before it, so they are sent first.
func addToBatch(wiring *bus.Wiring, r *frameReader, event *replica.Event) {
	if event.Kind == replica.SnapshotBegun {
		r.batch = bus.SendEvents(&wiring.Replicas, r.batch)
		bus.StartSnapshot(&wiring.Storage, event)
		return
	}

	r.batch = append(r.batch, event)
}

// sendBatchIfDue sends the batch to the replica loops if it is full, or if reading the next frame could block.
func sendBatchIfDue(replicas *bus.Replicas, r *frameReader) {
	mayBlock := !bus.FrameBuffered(r.in)

	if isFromNode(r.conn) {
		if mayBlock || len(r.batch) == bus.MaxEventBatch {
			r.batch = bus.SendEvents(replicas, r.batch)
		}
	} else if mayBlock || len(r.batch) == maxRequestBatch {
		r.batch = bus.SendRequests(replicas, r.batch)
	}
}

// isMalformed reports whether a frame could not be read because of its bytes, rather than because of the connection.
func isMalformed(err error) bool {
	return errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrChecksum)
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

// takeSlot applies back-pressure. A client's request takes a slot of conn.Slots, and keeps it until its response is
// sent, so reading stops while too many requests are in flight. It returns false if the connection ends meanwhile.
func takeSlot(conn *bus.Conn) bool {
	select {
	case conn.Slots <- struct{}{}:
		return true
	case <-conn.Done:
		return false
	}
}

// newConn creates a wire-protocol connection, with limits on its requests in flight and its list pages.
func newConn(node *bus.Node, raw net.Conn, codec wire.Codec, hello *wire.Greeting) *bus.Conn {
	other := shard.NoNode
	if hello.Role == shard.RoleNode {
		other = shard.SlotOf(node.Roster.Load().Slots, hello.Name)
	}

	// Ignore the peer's member id if it contains the wrong node number. A new store guesses its number from its
	// settings until it has seen the list of nodes. With a wrong guess, it could be mistaken for the replacement of
	// another node's store.
	member := hello.Store
	if shard.NodeOf(member) != other {
		member = 0
	}

	// forwardControl takes this value when the peer first takes part in leases or Raft.
	process := make(chan bus.PeerProcess, 1)
	process <- bus.PeerProcess{Member: member, Start: views.Start(hello.Start), Participates: true}

	var clockBase int64
	if codec.Version() == wire.SimpleVersion {
		clockBase = node.Ahead.Load()
	}

	return &bus.Conn{
		ClockBase:   clockBase,
		Raw:         raw,
		Codec:       codec,
		Peer:        other,
		Direct:      hello.Role == shard.RoleClient,
		Store:       member,
		Nonce:       hello.Start.Nonce,
		Unconfirmed: process,
		Out:         make(chan bus.Responses, bus.MaxInFlight+bus.MaxInFlight/4),
		Slots:       make(chan struct{}, bus.MaxInFlight),
		Pages:       make(chan struct{}, max(1, node.Config.BufferedPerConnMB<<20/bus.MaxPageBytes)),
		Done:        make(chan struct{}),
	}
}
