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
	handshakeTimeout = 10 * time.Second // to complete a handshake
	readBuffer       = 32 << 10
)

// Serve accepts connections until the listener is closed. The capacity of seats limits how many are open. wirings is a
// one-slot channel that holds the current wiring.
func Serve(wirings chan *bus.Wiring, listener net.Listener, seats chan struct{}) {
	for {
		seats <- struct{}{}
		raw, err := listener.Accept()
		wiring := bus.CurrentWiring(wirings)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // for example, out of file descriptors; open connections are unaffected
			wiring.Log.Warn("accept failed", "error", err)
			time.Sleep(50 * time.Millisecond)
			<-seats
			continue
		}
		go serveConn(wiring, raw, seats)
	}
}

// client is an accepted connection whose protocol is known.
type client struct {
	wiring    *bus.Wiring
	raw       net.Conn
	in        *bufio.Reader
	secured   bool           // it uses TLS
	who       shard.Identity // from its certificate
	certError string         // why its certificate is rejected; empty if it is accepted
}

// protocol is what a connection speaks.
type protocol int

const (
	frameProtocol protocol = iota
	textProtocol
)

// handlers routes a connection by its protocol. It is never modified.
var handlers = map[protocol]func(client){frameProtocol: serveFrames, textProtocol: serveText}

// protocolOf tells the protocol from a connection's first byte. Commands start with a letter, frames with 0xce.
func protocolOf(first byte) protocol {
	if lower := first | 0x20; lower >= 'a' && lower <= 'z' {
		return textProtocol
	}
	return frameProtocol
}

// serveConn performs the TLS handshake, detects the protocol, and serves the connection until it ends.
func serveConn(wiring *bus.Wiring, raw net.Conn, seats <-chan struct{}) {
	if wiring.Certs.On() {
		raw = certs.Answer(wiring.Certs, raw)
	}

	info := bus.ConnInfo{Remote: raw.RemoteAddr().String(), Protocol: "nothing yet"}
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Info: info}
	defer func() {
		raw.Close()
		wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Closed: true}
		<-seats
	}()

	c := client{wiring: wiring, raw: raw}
	timeout := bus.IdleTimeout
	if conn, ok := raw.(certs.Conn); ok {
		_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
		who, err := certs.Meet(conn)
		switch {
		case errors.Is(err, certs.ErrCertificate): // reported to the client below, in its own protocol
			c.certError = err.Error()
			timeout = handshakeTimeout
		case errors.Is(err, certs.ErrPlain):
			rejectPlaintext(c, err)
			return
		case err != nil:
			return
		}

		_ = conn.SetDeadline(time.Time{})
		c.secured = true
		c.who = who
	}

	// The read buffer is allocated only after the first byte, so that silent connections stay cheap.
	first := make([]byte, 1)
	_ = raw.SetReadDeadline(time.Now().Add(timeout))
	if _, err := io.ReadFull(raw, first); err != nil {
		return
	}
	c.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), raw), readBuffer)

	handlers[protocolOf(first[0])](c)
}

// RunRegistry tracks the open connections. It logs those closed for not reading, at most one a second.
func RunRegistry(events <-chan bus.ConnEvent, asks <-chan chan<- bus.ConnStats, log *slog.Logger) {
	open := map[net.Conn]bus.ConnInfo{}
	unread := 0
	var loggedAt time.Time

	for {
		select {
		case d := <-events:
			switch info := open[d.Raw]; {
			case d.Closed:
				delete(open, d.Raw)
			case d.SlowReason == "":
				open[d.Raw] = d.Info
			default:
				unread++
				if time.Since(loggedAt) > time.Second {
					loggedAt = time.Now()
					log.Warn("closed a connection that does not read its responses", "remote", info.Remote, "caller",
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

// checkHello checks the first frame, which was read with err. It returns the error frame to send, or nil.
func checkHello(node *bus.Node, peers *bus.Peers, m *wire.Message, err error) *wire.Message {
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

// serveText passes a text connection to the admin commands, if its certificate allows that.
func serveText(c client) {
	isGateway := false
	reason := c.certError
	if c.secured && reason == "" {
		cluster := c.wiring.Config.Cluster
		isGateway = shard.Unentitled(c.who, cluster, shard.RoleGateway, "") == ""
		if !isGateway {
			reason = shard.Unentitled(c.who, cluster, shard.RoleDebug, "")
		}
	}

	if reason != "" {
		recordCertRejection(c, reason)
		_ = c.raw.SetDeadline(time.Now().Add(handshakeTimeout))
		_, _ = c.in.ReadSlice('\n') // closing with unread input would reset the connection and lose the response
		fmt.Fprintln(c.raw, admin.ErrorResponse{Error: reason, Expected: "a certificate of the role debug"}.Line())
		return
	}

	admin.Serve(c.wiring, c.raw, c.in, isGateway)
}
