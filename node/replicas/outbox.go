package replicas

import (
	"math/bits"
	"slices"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/lease"
	"tandem/wire"
)

// Sizes of a buffer of frames.
const (
	initialBufferBytes = 1 << 10  // enough for the frames that most batches of events produce
	maxBufferBytes     = 64 << 10 // above this size a new buffer is started, to avoid copying a large one
)

// outbox collects the output of one batch of events, grouped by receiver.
type outbox struct {
	waited bool // a response is so late that bulk work should yield

	grantors uint64 // a bit for each peer that must be pinged after the time readAt
	readAt   int64

	parts     []store.Part
	fetches   []bus.Fetch
	outbound  [][]bus.Outbound // by node number; grown on demand
	notices   []lease.Event
	responses []connResponses
	scratch   *wire.Message // reused for each frame
}

// connResponses is a buffer of frames for an accepted connection.
type connResponses struct {
	conn      *bus.Conn
	responses bus.Responses
}

// connBuffer returns a buffer with room for frames to a connection. The pointer is valid until the next call.
func connBuffer(box *outbox, conn *bus.Conn) *bus.Responses {
	for i := len(box.responses) - 1; i >= 0; i-- {
		if b := &box.responses[i]; b.conn == conn && len(b.responses.Frames) <= maxBufferBytes {
			return &b.responses
		}
	}

	frames := make([]byte, 0, initialBufferBytes)
	box.responses = append(box.responses, connResponses{conn: conn, responses: bus.Responses{Frames: frames}})

	return &box.responses[len(box.responses)-1].responses
}

// streamBuffer returns a buffer with room for frames on a stream to a peer. The pointer is valid until the next call.
func streamBuffer(box *outbox, peer int, stream uint64) *bus.Outbound {
	for len(box.outbound) <= peer {
		box.outbound = append(box.outbound, nil)
	}

	queue := box.outbound[peer]
	if n := len(queue); n == 0 || queue[n-1].Stream != stream || len(queue[n-1].Frames) > maxBufferBytes {
		queue = append(queue, bus.Outbound{Stream: stream, Frames: make([]byte, 0, initialBufferBytes)})
		box.outbound[peer] = queue
	}

	return &queue[len(queue)-1]
}

// flushOutbox sends everything in the outbox. It blocks only if the queue for WAL writes or for disk reads is full.
func flushOutbox(wiring *Wiring, box *outbox) {
	if box.waited {
		box.waited = false
		bus.Offer(wiring.Waited, struct{}{})
	}

	// If the lease loop's queue is full, the next regular ping serves instead.
	for ; box.grantors != 0; box.grantors &= box.grantors - 1 {
		waits := lease.Event{Kind: lease.ResponseWaits, At: box.readAt}
		bus.Offer(wiring.Leases, bus.LeaseEvent{Peer: bits.TrailingZeros64(box.grantors), Event: waits})
	}

	if len(box.parts) > 0 {
		wiring.Disk <- slices.Clone(box.parts)
		clear(box.parts)
		box.parts = box.parts[:0]
	}

	if len(box.fetches) > 0 {
		wiring.Fetches <- box.fetches
		box.fetches = nil
	}

	for peer, batch := range box.outbound {
		if len(batch) == 0 {
			continue
		}

		link := wiring.Links[peer].Load()
		if !bus.Offer(link.Out, batch) { // the peer is not reading; drop the batch and reconnect
			bus.BreakLink(link, batch[0].Stream)
		}
		box.outbound[peer] = nil
	}

	if len(box.notices) > 0 && bus.Offer(wiring.Notices, box.notices) {
		box.notices = nil // otherwise the lease loop is busy, and they wait for the next flush
	}

	for _, b := range box.responses {
		bus.Deliver(b.conn, b.responses)
	}
	clear(box.responses)
	box.responses = box.responses[:0]
}
