package catchup

import (
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/walreader"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	maxChunkEntries = 512
	sendTimeout     = 5 * time.Second
)

// sendEntries sends the next entries that a backup is missing, from request.Effect.LSN up to at most
// request.Effect.Applied, and reports the outcome to the replica. It returns the chunk's size in bytes.
func sendEntries(node *bus.Node, loops *bus.Replicas, link *bus.Link, reader chan<- walreader.Request,
	request bus.CatchUp) int {
	s := request.Shard
	fx := &request.Effect
	if fx.AtOnce {
		request.MaxBytes = 0 // no limit
	}

	entries, err := nextEntries(reader, request)
	if err != nil {
		node.Log.Info("the WAL no longer has the writes that the backup is missing; using the witness, or else a snapshot",
			"shard", s, "reason", err)
		loops.ByShard[s].In <- outcome(request, replica.FeedFailed, 0)
		return 0
	}

	var frames []*wire.Message
	if request.Version >= wire.Verifies {
		frames = append(frames, agesFrame(request))
	}
	for rest := entries; len(rest) > 0; {
		m := &wire.Message{}
		rest = framing.NextAppend(m, s, fx.Epoch, 0, rest)
		frames = append(frames, m)
	}

	size := send(link, fx.Stream, frames)
	last := fx.LSN + uint64(len(entries)) - 1
	loops.ByShard[s].In <- outcome(request, replica.FeedDone, last)

	return size
}

// nextEntries returns the entries of the next chunk. They come from the WAL, unless the request has entries from the
// witness. A MaxBytes of 0 means no limit.
func nextEntries(reader chan<- walreader.Request, request bus.CatchUp) ([]shard.Entry, error) {
	fx := &request.Effect
	if len(fx.Entries) > 0 {
		n := 0
		for size := 0; n < min(len(fx.Entries), maxChunkEntries) && (request.MaxBytes == 0 || size < request.MaxBytes); n++ {
			size += framing.EntrySize(&fx.Entries[n])
		}
		return fx.Entries[:n], nil
	}

	reply := make(chan walreader.Response, 1)
	reader <- walreader.Request{
		Shard:      request.Shard,
		History:    fx.History,
		First:      fx.LSN,
		Last:       fx.Applied,
		MaxEntries: maxChunkEntries,
		MaxBytes:   request.MaxBytes,
		Reply:      reply,
	}
	response := <-reply

	return response.Entries, response.Err
}

// outcome returns the event that tells a replica how its catch-up request ended.
func outcome(request bus.CatchUp, kind replica.EventKind, lsn uint64) []*replica.Event {
	fx := &request.Effect

	return []*replica.Event{{Kind: kind, Shard: request.Shard, Sender: fx.To, Stream: fx.Stream, Epoch: fx.Epoch,
		LSN: lsn}}
}

// agesFrame returns the frame that tells a backup the expiry times of the request ids in the entries sent next.
func agesFrame(request bus.CatchUp) *wire.Message {
	m := newFrame(wire.Ages, request)
	m.Expiry = request.Ages

	return m
}

// newFrame returns a frame with the shard and the epoch of a request.
func newFrame(kind wire.Kind, request bus.CatchUp) *wire.Message {
	return &wire.Message{Kind: kind, Shard: uint64(request.Shard), Epoch: request.Effect.Epoch}
}

// send queues the frames of a chunk, followed by a ping that measures how long the chunk delays other traffic. It
// returns the frames' approximate size in bytes. If the peer does not read them in time, send closes the connection.
// After reconnecting, the replicas compare their log positions and continue from there.
func send(link *bus.Link, stream uint64, frames []*wire.Message) int {
	timeout := time.NewTimer(sendTimeout)
	defer timeout.Stop()

	ping := &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())}
	size := 0
	for _, m := range append(frames, ping) {
		select {
		case link.Out <- []bus.Outbound{{Stream: stream, Message: m}}:
		case <-timeout.C:
			bus.BreakLink(link, stream)
			return size
		}

		for i := range m.Entries {
			size += framing.EntryOverhead + len(m.Entries[i].ID) + len(m.Entries[i].Name) + len(m.Entries[i].Email)
		}
		for i := range m.Records {
			size += framing.EntryOverhead + len(m.Records[i].ID) + len(m.Records[i].Name) + len(m.Records[i].Email)
		}
	}

	return size
}
