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

// lateConn is a connection whose read deadline has passed so many times before what is there can be read.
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

// A deadline that passed while this process stood still does not end a connection by which a frame has come; silence
// does.
func TestPauseIsNoSilence(t *testing.T) {
	frame := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Clock: 7})
	for late, alive := range []bool{true, true, false} {
		left := late
		raw := lateConn{late: &left, data: frame}
		in := bufio.NewReader(raw)
		_, err := awaitFrame(&endpoint{node: &bus.Node{Config: config.Config{PeerTimeout: time.Second}},
			peers: &bus.Peers{Leases: []*bus.LeaseLoop{nil}}, conn: peer.Conn{Raw: raw, In: in}}, time.Time{})
		if alive != (err == nil) || err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%d deadlines passed: %v", late, err)
		}
		if body, bad := wire.ReadFrame(in, nil); alive &&
			(bad != nil || wire.NewCodec().Decode(&wire.Message{}, body) != nil) {
			t.Errorf("the frame after it: %v", bad)
		}
	}
}

// Where all nodes are stopped at once each loses the others: that is no warning.
func TestALossWhileStoppingIsNoWarning(t *testing.T) {
	for _, c := range []struct {
		leaving bool
		err     error
		want    string
	}{{false, io.EOF, "level=WARN"}, {false, errNotYet, "level=INFO"}, {true, io.EOF, "level=INFO"}} {
		said, raw := bytes.Buffer{}, net.Conn(lateConn{})
		one := bus.Node{Log: slog.New(slog.NewTextHandler(&said, nil)), Members: []proc.Member{{Name: "db-0"}},
			Stopping: make(chan struct{})}
		if c.leaving {
			close(one.Stopping)
		}
		closeConn(&endpoint{node: &one, conn: peer.Conn{Raw: raw}, closed: make(chan struct{})}, c.err)
		if !strings.Contains(said.String(), c.want) {
			t.Errorf("leaving: %v, %v: %q, expected %s", c.leaving, c.err, said.String(), c.want)
		}
	}
}

// The loop that feeds backups learns for how long data has held up a ping, at most, beyond the minTrip answer.
func TestPingsTellHowLongDataHoldsThemUp(t *testing.T) {
	var answers []byte
	for _, ago := range []time.Duration{time.Minute, time.Hour, time.Minute} {
		answers = wire.NewCodec().AppendFrame(answers, &wire.Message{Kind: wire.Pong,
			ID: uint64(proc.Clock() - int64(ago))})
	}
	link := &bus.Link{RelayEvents: make(chan bus.RelayEvent, 3), QueueDelay: make(chan int64, 1)}
	one, raw, failed := &bus.Node{Config: config.Config{PeerTimeout: time.Second}}, lateConn{late: new(int)}, make(chan error, 1)
	readData(endpoint{node: one, replicas: &bus.Replicas{}, peers: &bus.Peers{Links: []*bus.Link{link}},
		conn: peer.Conn{Raw: raw, In: bufio.NewReader(bytes.NewReader(answers)), Codec: wire.NewCodec()}}, failed)
	if err := <-failed; !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	if queued := time.Duration(<-link.QueueDelay).Round(time.Minute); queued != time.Hour-time.Minute {
		t.Errorf("held up for %v", queued)
	}
}

// A control connection that was refused, as the node had not opened its data, is dialled again when that for data is
// back.
func TestAPauseEndsWhenTheNodeHasOpened(t *testing.T) {
	link, one := bus.NewLink(), &bus.Node{Log: slog.New(slog.DiscardHandler), Members: []proc.Member{{Name: "db-0"}}}
	for range 2 { // the second time the first is still to be told
		e := endpoint{node: one, replicas: &bus.Replicas{}, peers: &bus.Peers{Links: []*bus.Link{link}}}
		e.conn.Mine.Founders = []uint64{1}
		beginStream(&e)
	}
	e := &endpoint{delay: time.Hour, opened: link.Opened}
	backOff(e, 0)
	if e.delay != MaxRedialDelay {
		t.Errorf("the next pause is %v", e.delay)
	}
}
