package server

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"tandem/node/admin"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/peer"
)

const (
	helloFor   = 10 * time.Second // for the greeting to be whole
	readBuffer = 32 << 10
)

// Serve takes connections until the listener is closed; at most as many as seats has slots are open at once. wirings
// has one slot, with the wiring that a connection is served in.
func Serve(wirings chan *bus.Wiring, listener net.Listener, seats chan struct{}) {
	for {
		seats <- struct{}{}
		raw, err := listener.Accept()
		wiring := bus.CurrentWiring(wirings)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of file handles, say: those that are open go on
			wiring.Log.Warn("a connection could not be accepted", "error", err)
			time.Sleep(50 * time.Millisecond)
			<-seats
			continue
		}
		go serveConn(wiring, raw, seats)
	}
}

// accepted is what the stages of an accepted connection know of it so far.
type accepted struct {
	wiring *bus.Wiring
	raw    net.Conn
	who    shard.Identity // by its certificate, where there is TLS
	// why its certificate is refused, which it is told when it has said something; "" if it is not
	stranger string
	watches  bool // a gateway that speaks lines of text, to hear how this node is
	in       *bufio.Reader
	letter   bool // its first byte is one, so it speaks lines of text
	codec    wire.Codec
	message  *wire.Message // the greeting; each frame takes the place of the one before
	scratch  []byte        // where frames are read
	over     bool
}

// connStages are an accepted connection's life.
var connStages = [...]func(accepted) accepted{meetCaller, awaitFirstByte, refuseLines, serveLines,
	awaitGreeting, serveFrames}

// serveConn is a connection's goroutine.
func serveConn(wiring *bus.Wiring, raw net.Conn, seats <-chan struct{}) {
	if wiring.Certs.On() {
		raw = certs.Answer(wiring.Certs, raw)
	}
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Info: bus.ConnInfo{Remote: raw.RemoteAddr().String(), Protocol: "nothing yet"}}
	c := accepted{wiring: wiring, raw: raw}
	for _, stage := range connStages {
		if !c.over {
			c = stage(c)
		}
	}
	raw.Close()
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Closed: true}
	<-seats
}

// awaitFirstByte tells by the first byte what a connection speaks: a letter begins a line of text, 0xce a frame. Until
// then it costs one small goroutine and no buffer.
func awaitFirstByte(c accepted) accepted {
	first := make([]byte, 1)
	within := bus.IdleTimeout
	if c.stranger != "" {
		within = helloFor
	}
	_ = c.raw.SetReadDeadline(time.Now().Add(within))
	_, err := io.ReadFull(c.raw, first)
	if c.over = err != nil; c.over {
		return c
	}
	c.letter = first[0]|0x20 >= 'a' && first[0]|0x20 <= 'z'
	c.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), c.raw), readBuffer)
	return c
}

// RunRegistry is the loop that knows the open connections. Of those that are closed because their answers are not
// read it logs one a second at most.
func RunRegistry(events <-chan bus.ConnEvent, asks <-chan chan<- bus.ConnStats, log *slog.Logger) {
	open, unread, said := map[net.Conn]bus.ConnInfo{}, 0, time.Time{}
	for {
		select {
		case d := <-events:
			switch info := open[d.Raw]; {
			case d.Closed:
				delete(open, d.Raw)
			case d.SlowReason == "":
				open[d.Raw] = d.Info
			default:
				if unread++; time.Since(said) > time.Second {
					said = time.Now()
					log.Warn("a connection is closed that does not read its answers", "remote", info.Remote, "caller",
						info.Caller, "reason", d.SlowReason, "so far", unread)
				}
			}
		case ask := <-asks:
			now := bus.ConnStats{Open: make([]bus.ConnInfo, 0, len(open)), ClosedSlow: unread}
			for _, info := range open {
				now.Open = append(now.Open, info)
			}
			ask <- now
		}
	}
}

// judge checks the first frame of a connection, which was read with err. It returns an error frame that names what was
// expected, or nil if there is nothing to say.
func judge(node *bus.Node, peers *bus.Peers, m *wire.Message, err error) *wire.Message {
	if errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrChecksum) {
		return &wire.Message{Kind: wire.Error, Code: wire.BadFrame, Text: err.Error()}
	}
	if err != nil {
		return nil
	}
	if m.Kind != wire.Hello {
		return &wire.Message{Kind: wire.Error, ID: m.ID, Code: wire.BadRequest,
			Text: fmt.Sprintf("expected hello (kind %d) first, found kind %d", wire.Hello, m.Kind)}
	}
	mine, theirs := bus.Handshake(node), peer.Hear(m)
	if node.Started && theirs.Role == shard.RoleNode {
		mine.Replaced = bus.InspectViews(peers).State.Replaced
	}
	misfit, text := shard.Fits(mine, theirs, "")
	bus.RecordRejection(peers, bus.Rejection{Peer: theirs.Role + " " + theirs.Name, Mismatch: misfit, Text: text})
	if misfit == "" {
		return nil
	}
	return &wire.Message{Kind: wire.Error, ID: m.ID, Code: peer.CodeOf(misfit), Text: text}
}

// serveLines hands a text connection to the admin commands.
func serveLines(c accepted) accepted {
	if c.letter {
		c.over = true
		admin.Serve(c.wiring, c.raw, c.in, c.watches)
	}
	return c
}
