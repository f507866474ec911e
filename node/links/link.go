package links

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/framing"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// errPeer is the class of a peer that does not fit: another protocol version, cluster or layout.
var errPeer = errors.New("wrong peer")

// errNotYet is the class of a peer that cannot answer yet, and says why: it is dialled again.
var errNotYet = errors.New("the other node says")

const (
	redialLeast    = 5 * time.Millisecond
	MaxRedialDelay = 50 * time.Millisecond
	// the life after which a connection counts as whole: one that welcomes and breaks is dialled ever more slowly
	wholeAfter = time.Second
	sayEvery   = 10 * time.Second // between two lines about a node that cannot be reached, for the same while
	pingEvery  = 20 * time.Millisecond
	// between two pings of a connection's own: data, or lease pings and their answers, keep it awake, too
	pingBeside = 2 * pingEvery
)

// IdleTimeout is how long a connection between nodes may be without a byte before it is given up and dialled anew: TCP
// would send again only after a time that eats the budget (rule R19). Who reads waits for it in two parts (awaitFrame).
func IdleTimeout(c config.Config) time.Duration { return c.PeerTimeout * 5 / 4 }

// linkRound is what the stages of a link know: of a stream, and of those before it.
type linkRound struct {
	node    *bus.Node
	handles *bus.Replicas
	peers   *bus.Peers
	other   int    // the node at the other end
	carries string // what the connection is for, as the log says it: data or control
	shards  []int  // that are shared with the node
	stream  uint64 // number of the connection
	conn    peer.Conn
	over    chan struct{} // is closed with the connection
	began   time.Time     // the connection; zero if there is none
	err     error         // why there is none, or why it has ended
	pause   time.Duration // before the next dial
	said    time.Time     // when the log has said last that the node cannot be reached
	opened  chan struct{} // of a control connection: the node may have opened its data, so that a pause is over
}

// linkStages are a round of a link. The list never changes.
var linkStages = [...]func(linkRound) linkRound{dialPeer, beginStream, carryStream, endStream, pauseLink}

// Start sets the loops going that keep the connections to another node.
func Start(node *bus.Node, handles *bus.Replicas, peers *bus.Peers, other int, shards []int) {
	go runRelay(node, handles, peers, other)
	go runLink(node, handles, peers, other, shards)
	go runControl(node, peers, other)
}

// runLink keeps the connection for data to another node, and tells the replicas that are shared with it of each stream
// that begins or ends.
func runLink(node *bus.Node, handles *bus.Replicas, peers *bus.Peers, other int, shards []int) {
	k := linkRound{node: node, handles: handles, peers: peers, other: other, carries: "data", shards: shards,
		pause: redialLeast}
	for {
		k.stream++
		for _, stage := range linkStages {
			k = stage(k)
		}
	}
}

// dialPeer dials the node and tells the loop that knows refusals what came of it.
func dialPeer(k linkRound) linkRound {
	name, mine := k.node.Members[k.other].Name, func() shard.Greeting { return bus.Handshake(k.node) }
	k.conn = peer.Dial(k.peers.Names[k.other], IdleTimeout(k.node.Config), mine, name, k.node.Certs)
	k.err = RecordDial(k.node, k.peers, k.other, k.conn.Err)
	k.began = time.Time{}
	if k.err != nil && time.Since(k.said) > sayEvery {
		k.said = time.Now()
		k.node.Log.Log(context.Background(), lossLevel(k), "a node cannot be reached; dialling on", "peer", name,
			"for", k.carries, "error", k.err)
	}
	return k
}

// beginStream tells who has to do with the node that a stream begins, if the node was reached.
func beginStream(k linkRound) linkRound {
	if k.err != nil {
		return k
	}
	k.node.Log.Info("connected to a node", "peer", k.node.Members[k.other].Name, "stream", k.stream)
	k = holdConn(k)
	link := k.peers.Links[k.other]
	select {
	case link.Opened <- struct{}{}: // who greeted before was sent away, and is back at once (rule R19)
	default:
	}
	setConnected(link, true)
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamUp, Stream: k.stream, Offset: k.conn.Offset}
	version := k.conn.Codec.Version()
	notify(k.handles, k.shards,
		replica.Event{Kind: replica.StreamUp, Stream: k.stream, Version: version, OldPeer: version < wire.Verifies})
	return k
}

// holdConn notes that a connection begins. One that was made before this node knew its cluster ends when it does.
func holdConn(k linkRound) linkRound {
	k.began, k.over = time.Now(), make(chan struct{})
	if len(k.conn.Mine.Founders) == 0 {
		go endWhen(bus.LoadOrigin(k.node.Origin).Known, k.over, k.conn.Raw)
	}
	return k
}

// dropConn closes a connection that has ended, and says why it has.
func dropConn(k linkRound) {
	k.conn.Raw.Close()
	close(k.over)
	k.node.Log.Log(context.Background(), lossLevel(k), "the connection to a node broke", "peer",
		k.node.Members[k.other].Name, "for", k.carries, "stream", k.stream, "error", k.err)
}

// refusalBy returns the error that another node's error frame is.
func refusalBy(m *wire.Message) error {
	if m.Code == wire.Unavailable {
		return fmt.Errorf("%w: %s", errNotYet, m.Text)
	}
	return fmt.Errorf("%w: it says: %s", errPeer, m.Text)
}

// lossLevel returns the level of a line that says that the other node is not connected. It is no warning where that one
// has said that it cannot answer yet, nor while this node is stopping: then the others mostly are, too.
func lossLevel(k linkRound) slog.Level {
	select {
	case <-k.node.Stopping:
		return slog.LevelInfo
	default:
	}
	if errors.Is(k.err, errNotYet) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// endStream tells who has to do with the node that the stream is over, if there was one.
func endStream(k linkRound) linkRound {
	if k.began.IsZero() {
		return k
	}
	dropConn(k)
	setConnected(k.peers.Links[k.other], false)
	k.peers.Links[k.other].RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}
	notify(k.handles, k.shards, replica.Event{Kind: replica.StreamDown, Stream: k.stream})
	return k
}

// pauseLink waits before the next dial, each time longer, but not after a connection that was whole.
func pauseLink(k linkRound) linkRound {
	if !k.began.IsZero() && time.Since(k.began) > wholeAfter {
		k.pause, k.said = redialLeast, time.Time{}
		return k
	}
	select {
	case <-k.opened:
	case <-time.After(k.pause):
	}
	k.pause = min(2*k.pause, MaxRedialDelay)
	return k
}

// notify gives a copy of the event to the replicas of the shards.
func notify(handles *bus.Replicas, shards []int, e replica.Event) {
	for _, s := range shards {
		event := e
		event.Shard = s
		handles.ByShard[s].In <- []*replica.Event{&event}
	}
}

// carryStream sends what goes out by a stream, all that is waiting in one system call, until the stream ends, and has a
// goroutine beside it read what comes in.
func carryStream(k linkRound) linkRound {
	if k.began.IsZero() {
		return k
	}
	c, link := k.conn, k.peers.Links[k.other]
	c.Codec = c.Codec.WithBuffers()
	failed := make(chan error, 1)
	go readLink(k, failed)
	ping := time.NewTimer(proc.UntilBeat(proc.Clock(), pingBeside))
	defer ping.Stop()
	var frames []byte
	armed := time.Time{} // when the deadline was set; setting it for every frame costs more than the frame
	for {
		frames = frames[:0]
		var batch []bus.Outbound
		select {
		case k.err = <-failed:
			return k
		case n := <-link.Break:
			if n == k.stream {
				k.err = fmt.Errorf("%w: it does not keep up, or its log has a gap", errPeer)
				return k
			}
		case <-ping.C:
			ping.Reset(proc.UntilBeat(proc.Clock(), pingBeside))
			frames = c.Codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())})
		case batch = <-link.Out:
		}
		if batch != nil || len(link.Out) == 0 {
			runtime.Gosched() // what else is about to be sent shares the system call
		}
		if batch != nil {
			frames = addOutbound(c.Codec, frames, batch, link.Out, k.stream)
		}
		if len(frames) == 0 {
			continue
		}
		if now := time.Now(); now.Sub(armed) > pingEvery {
			armed = now
			_ = c.Raw.SetWriteDeadline(now.Add(IdleTimeout(k.node.Config) + bus.TimeoutSlack(k.peers.Leases[k.other])))
		}
		if _, k.err = c.Raw.Write(frames); k.err != nil {
			return k
		}
	}
}

// addOutbound appends the frames of first and of what else is waiting for the stream, up to about one frame's greatest
// size.
func addOutbound(codec wire.Codec, frames []byte, first []bus.Outbound, more <-chan []bus.Outbound, stream uint64) []byte {
	for batch := first; ; {
		for _, l := range batch {
			if l.Stream == stream {
				if l.Message != nil {
					frames = codec.AppendFrame(frames, l.Message)
				}
				frames = append(frames, l.Frames...)
			}
		}
		if len(frames) > wire.PageBytes {
			return frames
		}
		select {
		case batch = <-more:
		default:
			return frames
		}
	}
}

// awaitFrame returns when a frame begins to come in, with when the deadline for it was set. The deadline may pass while
// this process, or the whole machine, stands still: then what came meanwhile is waiting, and who was paused along needs
// a moment. So there is a second, short one, which grows with the load (rule R30).
func awaitFrame(k *linkRound, armed time.Time) (time.Time, error) {
	raw, in, silent := k.conn.Raw, k.conn.In, k.node.Config.PeerTimeout

	now := time.Now()
	if now.Sub(armed) > pingEvery {
		armed = now
		_ = raw.SetReadDeadline(now.Add(silent))
	}
	_, err := in.Peek(1)
	if err == nil && !framing.FrameBuffered(in) { // the rest of the frame gets all of the time
		armed = time.Now()
		_ = raw.SetReadDeadline(armed.Add(silent))
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return armed, err
	}
	_ = raw.SetReadDeadline(time.Now().Add(silent/4 + bus.TimeoutSlack(k.peers.Leases[k.other])))
	if _, err = in.Peek(1); err == nil {
		armed = time.Now()
		_ = raw.SetReadDeadline(armed.Add(silent))
	}
	return armed, err
}

// tellQueued tells the loop that feeds backups for how many ns data has held up what follows it: the most since that
// loop has looked.
func tellQueued(link *bus.Link, queued int64) {
	select {
	case before := <-link.QueueDelay:
		queued = max(queued, before)
	default:
	}
	select {
	case link.QueueDelay <- queued:
	default: // a connection that has just ended tells it, too
	}
}

// readLink passes what the peer says to the replicas until the stream ends.
func readLink(k linkRound, failed chan<- error) {
	c, link := k.conn, k.peers.Links[k.other]
	kinds := map[wire.Kind]replica.EventKind{wire.Stored: replica.PeerStored, wire.Position: replica.PeerPosition,
		wire.StreamError: replica.PeerStreamError, wire.StoredPiece: replica.PeerStoredPiece,
		wire.Scrub: replica.ScrubCame}
	codec, scratch := c.Codec.WithBuffers(), []byte(nil)
	m, armed, err := &wire.Message{}, time.Time{}, error(nil) // each frame takes the place of the one before
	var events []*replica.Event                               // handed over when all that has arrived is read
	quickest := int64(0)                                      // ns until a ping was answered that nothing held up
	for {
		if len(events) > 0 && (len(events) == bus.MaxEventBatch || !framing.FrameBuffered(c.In)) {
			events = bus.SendEvents(k.handles, events)
		}
		if armed, err = awaitFrame(&k, armed); err == nil {
			scratch, err = wire.ReadFrame(c.In, scratch)
		}
		if err == nil {
			err = codec.Decode(m, scratch)
		}
		if err != nil {
			failed <- err
			return
		}
		kind, known := kinds[m.Kind]
		switch {
		case m.Kind == wire.Pong:
			now := proc.Clock()
			link.RelayEvents <- bus.RelayEvent{Kind: bus.ClockSampled, Stream: k.stream, Offset: m.Clock - now}
			trip := now - int64(m.ID)  // the id of a ping is when it was sent
			quickest += quickest / 100 // the way may become longer
			if quickest == 0 || trip < quickest {
				quickest = trip
			}
			tellQueued(link, trip-quickest)
			continue
		case m.ID != 0 && (m.Kind == wire.Outcome || m.Kind == wire.Error):
			answer := *m
			link.RelayEvents <- bus.RelayEvent{Kind: bus.ResponseReceived, Response: &answer}
			continue
		case m.Kind == wire.Error:
			failed <- refusalBy(m)
			return
		case !known || m.Shard >= uint64(len(k.handles.ByShard)) || k.handles.ByShard[m.Shard] == nil ||
			bus.PeerOf(k.node.Layout, int(m.Shard), k.node.Self) != k.other:
			failed <- fmt.Errorf("%w: a frame of kind %d for shard %d: %s", errPeer, m.Kind, m.Shard, m.Text)
			return
		}
		if m.Kind == wire.StreamError && m.Code == wire.Unavailable {
			k.node.Log.Warn("the backup rejects what it was sent; reconnecting", "shard", m.Shard, "reason", m.Text)
		}
		events = append(events, &replica.Event{Kind: kind, Shard: int(m.Shard), Stream: k.stream, Epoch: m.Epoch,
			LSN: m.LSN, LastEpoch: m.LastEpoch,
			Phase: replica.Phase(m.Phase), Digest: shard.Digest{Users: m.Users, Checksum: m.Checksum},
			Reason: m.Text, Broken: m.Kind == wire.StreamError && m.Code == wire.Unavailable})
	}
}

// endWhen ends a connection at over, unless it has ended before: who has greeted without saying what is known by then
// is to greet again.
func endWhen(over, ended <-chan struct{}, raw net.Conn) {
	select {
	case <-over:
		raw.Close() // which ends its reader
	case <-ended:
	}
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
