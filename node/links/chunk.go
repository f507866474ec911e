package links

import (
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// sendTimeout is how long a chunk may wait for room in the link's queue.
const sendTimeout = 5 * time.Second

// chunkOutcome returns the event that tells a replica how its catch-up request ended.
func chunkOutcome(request bus.CatchUp, kind replica.EventKind, lsn uint64) []*replica.Event {
	fx := &request.Effect

	return []*replica.Event{{Kind: kind, Shard: request.Shard, Node: fx.To, Stream: fx.Stream, Epoch: fx.Epoch,
		LSN: lsn}}
}

// agesFrame returns the frame that tells a backup the expiry times of the request ids in the entries sent next.
func agesFrame(request bus.CatchUp) *wire.Message {
	m := newChunkFrame(wire.Ages, request)
	m.Expiry = request.Ages

	return m
}

// newChunkFrame returns a frame with the shard and the epoch of a request.
func newChunkFrame(kind wire.Kind, request bus.CatchUp) *wire.Message {
	return &wire.Message{Kind: kind, Shard: uint64(request.Shard), Epoch: request.Effect.Epoch}
}

// sendChunk queues the frames of a chunk, followed by a ping that measures how long the chunk delays other traffic. It
// returns the frames' approximate size in bytes. If the peer does not read them in time, it closes the connection.
// After reconnecting, the replicas compare their log positions and continue from there.
func sendChunk(c *catchUpSession, stream uint64, frames []*wire.Message) int {
	link := c.link
	timeout := time.After(sendTimeout)

	ping := &wire.Message{Kind: wire.Ping, ID: uint64(host.Clock())}
	size := 0
	for _, m := range append(frames, ping) {
		m.Clock = bus.ClusterClock(c.node)
		select {
		case link.Out <- []bus.Outbound{{Stream: stream, Message: m}}:
		case <-timeout:
			bus.BreakLink(link, stream)
			return size
		}

		for i := range m.Entries {
			size += shard.ChangeSize(&m.Entries[i])
		}
		size += bus.RecordsSize(m.Records)
	}

	return size
}
