package links

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/proc"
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

// TestPauseDoesNotTimeOutConnection checks that a connection with a frame waiting survives one expired deadline, but
// not two.
func TestPauseDoesNotTimeOutConnection(t *testing.T) {
	frame := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Clock: 7})
	for late, alive := range []bool{true, true, false} {
		left := late
		raw := lateConn{late: &left, data: frame}
		in := bufio.NewReader(raw)
		_, err := awaitFrame(&endpoint{node: &bus.Node{Config: config.Config{PeerTimeout: time.Second}},
			peers: &bus.Peers{Leases: bus.NewLeaseLoop()}, conn: peer.Conn{Raw: raw, In: in}}, time.Time{})
		if alive != (err == nil) || err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %d expired deadlines: got error %v, want connection alive: %v", late, err, alive)
		}
		if body, bad := wire.ReadFrame(in, nil); alive &&
			(bad != nil || wire.NewCodec().Decode(&wire.Message{}, body) != nil) {
			t.Errorf("reading the frame after the timeout: %v", bad)
		}
	}
}

// TestLossWhileStoppingIsNotAWarning covers a cluster shutdown, in which every node loses its peers.
func TestLossWhileStoppingIsNotAWarning(t *testing.T) {
	for _, c := range []struct {
		leaving bool
		err     error
		want    string
	}{{false, io.EOF, "level=WARN"}, {false, errNotYet, "level=INFO"}, {true, io.EOF, "level=INFO"}} {
		logged, raw := bytes.Buffer{}, net.Conn(lateConn{})
		node := bus.Node{Log: slog.New(slog.NewTextHandler(&logged, nil)), Members: []proc.Member{{Name: "db-0"}},
			Stopping: make(chan struct{})}
		if c.leaving {
			close(node.Stopping)
		}
		closeConn(&endpoint{node: &node, conn: peer.Conn{Raw: raw}, closed: make(chan struct{})}, c.err)
		if !strings.Contains(logged.String(), c.want) {
			t.Errorf("stopping %v, error %v: got log %q, want %s", c.leaving, c.err, logged.String(), c.want)
		}
	}
}

// TestPongsReportQueueDelay checks that the catch-up loop gets the longest round trip minus the shortest.
func TestPongsReportQueueDelay(t *testing.T) {
	var pongs []byte
	for _, ago := range []time.Duration{time.Minute, time.Hour, time.Minute} {
		pongs = wire.NewCodec().AppendFrame(pongs, &wire.Message{Kind: wire.Pong,
			ID: uint64(proc.Clock() - int64(ago))})
	}
	link := &bus.Link{RelayEvents: make(chan bus.RelayEvent, 3), QueueDelay: make(chan int64, 1)}
	node := &bus.Node{Config: config.Config{PeerTimeout: time.Second}}
	raw := lateConn{late: new(int)}
	failed := make(chan error, 1)
	readData(endpoint{node: node, replicas: &bus.Replicas{}, link: link,
		conn: peer.Conn{Raw: raw, In: bufio.NewReader(bytes.NewReader(pongs)), Codec: wire.NewCodec()}}, failed)
	if err := <-failed; !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	if queued := time.Duration(<-link.QueueDelay).Round(time.Minute); queued != time.Hour-time.Minute {
		t.Errorf("got queue delay %v, want 59m", queued)
	}
}

// TestDataConnectionEndsControlBackoff checks that the control loop redials as soon as the data connection is up.
func TestDataConnectionEndsControlBackoff(t *testing.T) {
	link, node := bus.NewLink(), &bus.Node{Log: slog.New(slog.DiscardHandler), Members: []proc.Member{{Name: "db-0"}}}
	for range 2 { // the second signal must not block on the first
		e := endpoint{node: node, replicas: &bus.Replicas{}, link: link}
		e.conn.Mine.Founders = []uint64{1}
		beginStream(&e)
	}
	e := &endpoint{delay: time.Hour, opened: link.Opened}
	backOff(e, 0)
	if e.delay != MaxRedialDelay {
		t.Errorf("got next delay %v, want MaxRedialDelay", e.delay)
	}
}
