package links

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/peer"
)

// lateConn is a connection whose first *late reads time out. Later reads return data.
type lateConn struct {
	net.Conn
	late *int
	data []byte
}

func (c lateConn) Close() error { return nil }

func (c lateConn) SetReadDeadline(time.Time) error { return nil }

func (c lateConn) Read(b []byte) (int, error) {
	if *c.late--; *c.late >= 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return copy(b, c.data), nil
}

// A connection with a frame waiting survives one expired read deadline, as after a pause of the process, but not two.
func TestPauseDoesNotTimeOutConnection(t *testing.T) {
	frame := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Clock: 7})
	for late, alive := range []bool{true, true, false} {
		left := late
		raw := lateConn{late: &left, data: frame}
		in := bufio.NewReader(raw)
		_, err := awaitFrame(&endpoint{node: &bus.Node{Config: config.Config{PeerTimeout: time.Second}},
			wiring: Wire(nodetest.Unopened(0), 1), conn: peer.Conn{Raw: raw, In: in}}, time.Time{})
		if alive != (err == nil) || err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %d expired deadlines: got error %v, want connection alive: %v", late, err, alive)
		}
		if body, bad := wire.ReadFrame(in, nil); alive &&
			(bad != nil || wire.NewCodec().Decode(&wire.Message{}, body) != nil) {
			t.Errorf("reading the frame after the timeout: %v", bad)
		}
	}
}

func TestSlowFrameKeepsTheConnectionButATrickleDoesNot(t *testing.T) {
	w, codec := nodetest.Unopened(0), wire.NewCodec()
	w.Config.PeerTimeout = 80 * time.Millisecond
	wiring := Wire(w, 1)
	frame := codec.AppendFrame(nil, &wire.Message{Kind: wire.Error, Text: strings.Repeat("x", wire.PageBytes)})

	for piece, want := range map[int]error{16 << 10: errPeer, 100: os.ErrDeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			failed := make(chan error, 1)
			go func() {
				conn := peer.Conn{Raw: ours, In: bufio.NewReader(ours), Codec: codec}
				readData(endpoint{node: &w.Node, wiring: wiring, conn: conn}, failed)
				ours.Close()
			}()

			for part := range slices.Chunk(frame, piece) {
				time.Sleep(w.Config.PeerTimeout / 2)
				_, _ = theirs.Write(part)
			}
			if err := <-failed; !errors.Is(err, want) {
				t.Errorf("an error frame in pieces of %d bytes: got %.80v, want %v", piece, err, want)
			}
		})
	}
}

// A peer whose handshake takes longer than the usual timeout is connected by a later dial (rule R19).
func TestTimeoutsLengthenTheNextDial(t *testing.T) {
	e := &endpoint{node: &bus.Node{Config: config.Config{PeerTimeout: 80 * time.Millisecond}},
		wiring: Wire(nodetest.Unopened(0), 1)}

	if noteTimeout(e, io.EOF); e.futile.Delay != 0 {
		t.Errorf("a closed connection: got %+v, want no more time", e.futile)
	}
	if noteTimeout(e, fmt.Errorf("handshake: %w", os.ErrDeadlineExceeded)); e.futile.Delay < int64(200*time.Millisecond) {
		t.Errorf("a timeout: got %+v, want at least 200 ms more", e.futile)
	}
}

// TestLossWhileStoppingIsNotAWarning covers a cluster shutdown, in which every node loses its peers.
func TestLossWhileStoppingIsNotAWarning(t *testing.T) {
	for _, c := range []struct {
		leaving bool
		err     error
		want    string
	}{{false, io.EOF, "level=WARN"}, {false, errNotYet, "level=DEBUG"}, {true, io.EOF, "level=INFO"}} {
		logged, raw := bytes.Buffer{}, net.Conn(lateConn{})
		log := slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))
		w := nodetest.Unopened(0)
		w.Log = log
		if c.leaving {
			close(w.Stopping)
		}
		closeConn(&endpoint{node: &w.Node, wiring: Wire(w, 1), conn: peer.Conn{Raw: raw}, closed: make(chan struct{})}, c.err)
		if !strings.Contains(logged.String(), c.want) {
			t.Errorf("stopping %v, error %v: got log %q, want %s", c.leaving, c.err, logged.String(), c.want)
		}
	}
}

// readFrames lets a node read frames on a data connection, and returns the link.
func readFrames(t *testing.T, w *bus.Wiring, codec wire.Codec, frames []byte) *bus.Link {
	t.Helper()
	link, failed := bus.NewLink(), make(chan error, 1)
	conn := peer.Conn{Raw: lateConn{late: new(int)}, In: bufio.NewReader(bytes.NewReader(frames)), Codec: codec}
	replicas := &bus.Replicas{Loops: []*bus.ReplicaLoop{bus.NewReplicaLoop()}}
	replicas.ByShard = replicas.Loops

	readData(endpoint{node: &w.Node, replicas: replicas, wiring: Wire(w, 1), link: link, conn: conn}, failed)
	if err := <-failed; !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}

	return link
}

// Rule R118.
func TestResponsesMoveTheClockOnlyForward(t *testing.T) {
	const later = shard.ClockOrigin + int64(time.Hour)

	for _, kind := range []wire.Kind{wire.Pong, wire.Suffix} {
		w, codec := nodetest.Unopened(0), wire.NewCodec()
		frames := codec.AppendFrame(nil, &wire.Message{Kind: kind, Clock: later})
		readFrames(t, w, codec, codec.AppendFrame(frames, &wire.Message{Kind: kind, Clock: shard.ClockOrigin}))
		if got := bus.ClusterClock(&w.Node); got < later {
			t.Errorf("kind %d: the clock is %d ns behind the peer's", kind, later-got)
		}
	}
}

// The catch-up loop is told the queueing delay: the longest round trip of a ping minus the shortest.
func TestPongsReportQueueDelay(t *testing.T) {
	var pongs []byte
	for _, ago := range []time.Duration{time.Minute, time.Hour, time.Minute} {
		pongs = wire.NewCodec().AppendFrame(pongs, &wire.Message{Kind: wire.Pong,
			ID: uint64(host.Clock() - int64(ago))})
	}
	link := readFrames(t, nodetest.Unopened(0), wire.NewCodec(), pongs)
	if queued := time.Duration(<-link.QueueDelay).Round(time.Minute); queued != time.Hour-time.Minute {
		t.Errorf("got queue delay %v, want 59m", queued)
	}
}

// TestDataConnectionEndsControlBackoff checks that the control loop redials as soon as the data connection is up.
func TestDataConnectionEndsControlBackoff(t *testing.T) {
	link, node := bus.NewLink(), &bus.Node{Log: slog.New(slog.DiscardHandler), Members: []proc.Member{{Name: "db-0"}}}
	for range 2 { // the second signal must not block on the first
		e := endpoint{node: node, replicas: &bus.Replicas{}, link: link}
		e.conn.Mine.Founders, e.conn.Codec = []uint64{1}, wire.NewCodec()
		beginStream(&e)
	}
	e := &endpoint{delay: time.Hour, opened: link.Opened}
	backOff(e, 0)
	if e.delay != MaxRedialDelay {
		t.Errorf("got next delay %v, want MaxRedialDelay", e.delay)
	}
}

// While this node was down, a peer may have been replaced, and its node number given to another node. If the old peer's
// handshake shows that, this node must not use the connection to the old peer for that number.
func TestPeerWithAnotherNumberIsNotConnected(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	wiring := nodetest.Unopened(0)
	wiring.Config.PeerTimeout = time.Minute
	wiring.Book = peer.OpenBook([]proc.Member{{Name: "db-1", Address: listener.Addr().String()}}, nil)
	wiring.Views = &bus.ViewService{Connections: make(chan bus.PeerConnection, 2)}
	link := bus.NewLink()
	wiring.Links[1].Store(link)
	go runData(&wiring.Node, &wiring.Replicas, Wire(wiring, 1), 1)
	go runControl(&wiring.Node, Wire(wiring, 1), 1)

	var conns [2]net.Conn // both loops must have dialled before either learns the new list of nodes
	for i := range conns {
		if conns[i], err = listener.Accept(); err != nil {
			t.Fatal(err)
		}
		defer conns[i].Close()
	}

	theirs := bus.Handshake(&nodetest.Unopened(1).Node)
	theirs.Incarnation = [16]byte{1}
	theirs.Roster = shard.Roster{Revision: 9, Slots: []shard.Slot{wiring.Founders[0], {}, wiring.Founders[2],
		wiring.Founders[1]}}
	for _, conn := range conns {
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err = conn.Write(wire.NewCodec().AppendFrame(nil, peer.Introduce(wire.Welcome, 1, theirs))); err == nil {
			_, err = io.Copy(io.Discard, conn)
		}
		if err != nil {
			t.Errorf("got %v, want the connection closed", err)
		}
	}

	if bus.NodeName(&wiring.Node, 3) != "db-1" || len(link.RelayEvents) > 0 || len(wiring.Views.Connections) > 0 {
		t.Errorf("got roster %+v, %d stream events and %d control events; want the peer's roster and no events",
			wiring.Roster.Load(), len(link.RelayEvents), len(wiring.Views.Connections))
	}
}

// A node that was down may connect to a former store of a peer before it learns that the store has a successor.
func TestConnectionEndsWhenThePeerHasASuccessor(t *testing.T) {
	former, successor := shard.MemberID(1, [16]byte{1}), shard.MemberID(1, [16]byte{2})
	wiring := bus.NewWiring(bus.Node{Members: []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}})
	e := &endpoint{node: &wiring.Node, other: 1, route: peer.Route{Name: "db-1"},
		conn: peer.Conn{Theirs: shard.Greeting{Member: former}}}

	for name, c := range map[string]struct {
		state views.State
		want  bool
	}{
		"the store is a member":    {views.State{Members: []uint64{1, former, 3}}, true},
		"it has just been removed": {views.State{Members: []uint64{1, 0, 3}, Replaced: []uint64{former}}, true},
		"it has a successor":       {views.State{Members: []uint64{1, successor, 3}, Replaced: []uint64{former}}, false},
	} {
		wiring.Cluster.State.Store(&c.state)
		if got := isCurrent(e); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
