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

// errPeer means that a peer is incompatible (protocol version, cluster or layout) or misbehaves.
var errPeer = errors.New("wrong peer")

// errNotYet means that a peer cannot serve yet. It is dialled again.
var errNotYet = errors.New("peer not ready")

// Bounds of the backoff between two dials.
const (
	minRedialDelay = 5 * time.Millisecond
	MaxRedialDelay = 50 * time.Millisecond
)

const (
	stableAfter      = time.Second           // a connection that breaks sooner does not reset the backoff
	logInterval      = 10 * time.Second      // between two log lines about the same failure
	deadlineInterval = 20 * time.Millisecond // between two updates of a deadline, which cost more than a frame
	pingInterval     = 2 * deadlineInterval  // data and lease pings keep a connection alive, too
)

// IdleTimeout returns how long a connection between nodes may be idle before it is redialled. TCP would retransmit too
// late for a request's deadline (rule R19). Readers wait for it in two parts: see awaitFrame.
func IdleTimeout(c config.Config) time.Duration { return c.PeerTimeout * 5 / 4 }

// endpoint is this node's end of the data or control connection to a peer. It lasts across reconnections.
type endpoint struct {
	node     *bus.Node
	replicas *bus.Replicas
	peers    *bus.Peers
	other    int    // the peer's node number
	purpose  string // "data" or "control", for the log
	shards   []int  // shared with the peer

	stream uint64 // number of the current connection
	conn   peer.Conn
	closed chan struct{} // closed together with conn

	delay    time.Duration // before the next dial
	loggedAt time.Time     // when a failed dial was last logged
	opened   chan struct{} // control only: the data connection is back, which ends the delay
}

// Start starts the loops that maintain the connections to another node.
func Start(node *bus.Node, replicas *bus.Replicas, peers *bus.Peers, other int, shards []int) {
	go runRelay(node, replicas, peers, other)
	go runData(node, replicas, peers, other, shards)
	go runControl(node, peers, other)
}

// runData maintains the data connection to another node. Each connection is one stream.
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

// logUnreachable logs a failed dial, at most once per logInterval.
func logUnreachable(e *endpoint, err error) {
	if time.Since(e.loggedAt) <= logInterval {
		return
	}

	e.loggedAt = time.Now()
	e.node.Log.Log(context.Background(), lossLevel(e.node, err), "a node cannot be reached; retrying",
		"peer", e.node.Members[e.other].Name, "for", e.purpose, "error", err)
}

// beginStream announces a new data connection to the control loop, the relay and the replicas.
func beginStream(e *endpoint) {
	e.node.Log.Info("connected to a node", "peer", e.node.Members[e.other].Name, "stream", e.stream)
	trackConn(e)

	// A peer that has just opened its store drops earlier callers. The control loop need not wait now (rule R19).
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

// trackConn prepares a new connection. One made before this node knew its cluster is closed as soon as it does.
func trackConn(e *endpoint) {
	e.closed = make(chan struct{})
	if len(e.conn.Mine.Founders) == 0 {
		go closeOn(bus.LoadOrigin(e.node.Origin).Known, e.closed, e.conn.Raw)
	}
}

// closeConn closes the current connection and logs the cause.
func closeConn(e *endpoint, cause error) {
	e.conn.Raw.Close()
	close(e.closed)

	e.node.Log.Log(context.Background(), lossLevel(e.node, cause), "connection to a node lost",
		"peer", e.node.Members[e.other].Name, "for", e.purpose, "stream", e.stream, "error", cause)
}

// peerError converts a peer's error frame to an error.
func peerError(m *wire.Message) error {
	if m.Code == wire.Unavailable {
		return fmt.Errorf("%w: %s", errNotYet, m.Text)
	}
	return fmt.Errorf("%w: it reports: %s", errPeer, m.Text)
}

// lossLevel returns the log level for a failed connection. The failure is expected if the peer is not ready, or if this
// node is stopping, because the others then usually are, too.
func lossLevel(node *bus.Node, err error) slog.Level {
	select {
	case <-node.Stopping:
		return slog.LevelInfo
	default:
	}

	if errors.Is(err, errNotYet) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// endStream announces the end of the data connection to the relay and the replicas.
func endStream(e *endpoint) {
	link := e.peers.Links[e.other]
	setConnected(link, false)
	link.RelayEvents <- bus.RelayEvent{Kind: bus.StreamDown}

	notify(e.replicas, e.shards, replica.Event{Kind: replica.StreamDown, Stream: e.stream})
}

// backOff waits before the next dial, twice as long each time. A stable connection resets the delay instead.
func backOff(e *endpoint, uptime time.Duration) {
	if uptime > stableAfter {
		e.delay = minRedialDelay
		e.loggedAt = time.Time{}
		return
	}

	select {
	case <-e.opened:
	case <-time.After(e.delay):
	}
	e.delay = min(2*e.delay, MaxRedialDelay)
}

// notify sends a copy of an event to the replica of each shard.
func notify(replicas *bus.Replicas, shards []int, e replica.Event) {
	for _, s := range shards {
		event := e
		event.Shard = s
		replicas.ByShard[s].In <- []*replica.Event{&event}
	}
}

// sendData writes a stream's frames until it fails, batching all that are queued into one system call. It starts the
// stream's reader.
func sendData(e endpoint) error {
	link := e.peers.Links[e.other]
	codec := e.conn.Codec.WithBuffers()

	failed := make(chan error, 1)
	go readData(e, failed)

	ping := time.NewTimer(proc.UntilBeat(proc.Clock(), pingInterval))
	defer ping.Stop()

	var frames []byte
	var armed time.Time // when the write deadline was last set
	for {
		frames = frames[:0]

		var batch []bus.Outbound
		select {
		case err := <-failed:
			return err
		case n := <-link.Break:
			if n == e.stream {
				return fmt.Errorf("%w: it is too far behind, or its log has a gap", errPeer)
			}
		case <-ping.C:
			ping.Reset(proc.UntilBeat(proc.Clock(), pingInterval))
			frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())})
		case batch = <-link.Out:
		}

		if batch != nil || len(link.Out) == 0 {
			runtime.Gosched() // lets other senders join this system call
		}

		for more := batch != nil; more; {
			for _, out := range batch {
				if out.Stream != e.stream {
					continue
				}
				if out.Message != nil {
					frames = codec.AppendFrame(frames, out.Message)
				}
				frames = append(frames, out.Frames...)
			}
			if len(frames) > wire.PageBytes {
				break
			}

			select {
			case batch = <-link.Out:
			default:
				more = false
			}
		}
		if len(frames) == 0 {
			continue
		}

		if now := time.Now(); now.Sub(armed) > deadlineInterval {
			armed = now
			timeout := IdleTimeout(e.node.Config) + bus.TimeoutSlack(e.peers.Leases[e.other])
			_ = e.conn.Raw.SetWriteDeadline(now.Add(timeout))
		}
		if _, err := e.conn.Raw.Write(frames); err != nil {
			return err
		}
	}
}

// awaitFrame waits for the first byte of a frame, and returns when the read deadline was last set. The deadline can
// expire while this process or the whole machine is paused: data may then be waiting, or a peer that was paused too may
// need a moment. It therefore allows a second, short deadline, which grows with the load (rule R30).
func awaitFrame(e *endpoint, armed time.Time) (time.Time, error) {
	raw, in := e.conn.Raw, e.conn.In
	timeout := e.node.Config.PeerTimeout

	now := time.Now()
	if now.Sub(armed) > deadlineInterval {
		armed = now
		_ = raw.SetReadDeadline(now.Add(timeout))
	}
	_, err := in.Peek(1)
	if err == nil && !framing.FrameBuffered(in) { // the rest of the frame gets all of the time
		armed = time.Now()
		_ = raw.SetReadDeadline(armed.Add(timeout))
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return armed, err
	}
	_ = raw.SetReadDeadline(time.Now().Add(timeout/4 + bus.TimeoutSlack(e.peers.Leases[e.other])))
	if _, err = in.Peek(1); err == nil {
		armed = time.Now()
		_ = raw.SetReadDeadline(armed.Add(timeout))
	}
	return armed, err
}

// reportQueueDelay tells the catch-up loop how long, in ns, a ping queued behind data. The maximum is kept until that
// loop reads it.
func reportQueueDelay(link *bus.Link, queued int64) {
	select {
	case before := <-link.QueueDelay:
		queued = max(queued, before)
	default:
	}
	select {
	case link.QueueDelay <- queued:
	default: // the reader of the previous connection may have filled the slot
	}
}

// readData passes the peer's frames to the replicas and the relay until the stream ends.
func readData(e endpoint, failed chan<- error) {
	c := e.conn
	link := e.peers.Links[e.other]
	kinds := map[wire.Kind]replica.EventKind{wire.Stored: replica.PeerStored, wire.Position: replica.PeerPosition,
		wire.StreamError: replica.PeerStreamError, wire.StoredPiece: replica.PeerStoredPiece,
		wire.Scrub: replica.ScrubCame}
	codec := c.Codec.WithBuffers()

	var scratch []byte
	var armed time.Time
	m := &wire.Message{}        // reused for every frame
	var events []*replica.Event // sent on when the read buffer is drained
	minTrip := int64(0)         // ns: the round trip of a ping without queueing
	for {
		if len(events) > 0 && (len(events) == bus.MaxEventBatch || !framing.FrameBuffered(c.In)) {
			events = bus.SendEvents(e.replicas, events)
		}
		var err error
		armed, err = awaitFrame(&e, armed)
		if err == nil {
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
			link.RelayEvents <- bus.RelayEvent{Kind: bus.ClockSampled, Stream: e.stream, Offset: m.Clock - now}
			trip := now - int64(m.ID) // the id of a ping is when it was sent
			minTrip += minTrip / 100  // the route may become slower
			if minTrip == 0 || trip < minTrip {
				minTrip = trip
			}
			reportQueueDelay(link, trip-minTrip)
			continue
		case m.ID != 0 && (m.Kind == wire.Outcome || m.Kind == wire.Error):
			response := *m
			link.RelayEvents <- bus.RelayEvent{Kind: bus.ResponseReceived, Response: &response}
			continue
		case m.Kind == wire.Error:
			failed <- peerError(m)
			return
		case !known || m.Shard >= uint64(len(e.replicas.ByShard)) || e.replicas.ByShard[m.Shard] == nil ||
			bus.PeerOf(e.node.Layout, int(m.Shard), e.node.Self) != e.other:
			failed <- fmt.Errorf("%w: unexpected frame of kind %d for shard %d: %s", errPeer, m.Kind, m.Shard, m.Text)
			return
		}
		if m.Kind == wire.StreamError && m.Code == wire.Unavailable {
			e.node.Log.Warn("backup rejected replicated data; reconnecting", "shard", m.Shard, "reason", m.Text)
		}

		events = append(events, &replica.Event{Kind: kind, Shard: int(m.Shard), Stream: e.stream, Epoch: m.Epoch,
			LSN: m.LSN, LastEpoch: m.LastEpoch,
			Phase: replica.Phase(m.Phase), Digest: shard.Digest{Users: m.Users, Checksum: m.Checksum},
			Reason: m.Text, Broken: m.Kind == wire.StreamError && m.Code == wire.Unavailable})
	}
}

// closeOn closes a connection when over is closed, unless it has ended before. This forces a new handshake.
func closeOn(over, ended <-chan struct{}, raw net.Conn) {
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
