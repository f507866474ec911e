package server

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"tandem/node/admin"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire/certs"
)

const (
	handshakeTimeout = 10 * time.Second      // time allowed to complete a handshake
	acceptRetryDelay = 50 * time.Millisecond // pause after a failure to accept a connection
	readBuffer       = 32 << 10              // size of each connection's read buffer, in bytes
)

// Serve accepts connections until the listener is closed. The capacity of slots limits how many are open. Each
// connection uses the wiring that wirings points to when it is accepted.
func Serve(wirings *atomic.Pointer[bus.Wiring], listener net.Listener, slots chan struct{}) {
	for {
		slots <- struct{}{}
		raw, err := listener.Accept()
		wiring := wirings.Load()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // for example, out of file descriptors; open connections are unaffected
			wiring.Log.Warn("cannot accept a connection; retrying", "error", err)
			time.Sleep(acceptRetryDelay)
			<-slots
			continue
		}

		go serveConn(wiring, raw, slots)
	}
}

// client is an accepted connection whose protocol is known.
type client struct {
	wiring    *bus.Wiring
	raw       net.Conn
	in        *bufio.Reader
	secured   bool           // the connection uses TLS
	identity  shard.Identity // who the client is, according to its certificate
	certError string         // why the client's certificate is rejected; empty if it is accepted
}

// isText detects the protocol from a connection's first byte. Text commands start with a letter, frames with 0xce.
func isText(first byte) bool {
	const caseBit = 'a' - 'A'
	lower := first | caseBit
	return lower >= 'a' && lower <= 'z'
}

// serveConn performs the TLS handshake, detects the protocol, and serves the connection until it ends.
func serveConn(wiring *bus.Wiring, raw net.Conn, slots <-chan struct{}) {
	if wiring.Certs.On() {
		raw = certs.Answer(wiring.Certs, raw)
	}

	info := bus.ConnInfo{Remote: raw.RemoteAddr().String(), Protocol: "nothing yet"}
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Info: info}
	defer func() {
		raw.Close()
		wiring.ConnEvents <- bus.ConnEvent{Raw: raw, Closed: true}
		<-slots
	}()

	c := client{wiring: wiring, raw: raw}
	timeout := bus.IdleTimeout
	if conn, ok := raw.(certs.Conn); ok {
		_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
		identity, err := certs.Meet(conn)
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
		c.identity = identity
	}

	// The read buffer is allocated only after the first byte, so that idle connections stay cheap.
	first := make([]byte, 1)
	_ = raw.SetReadDeadline(time.Now().Add(timeout))
	if _, err := io.ReadFull(raw, first); err != nil {
		return
	}
	c.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), raw), readBuffer)

	if isText(first[0]) {
		serveText(c)
	} else if hello := acceptHello(&c); hello != nil {
		serveFrames(c, hello)
	}
}

// serveText passes a text connection to the admin commands, if its certificate allows that.
func serveText(c client) {
	isGateway := false
	reason := c.certError
	if c.secured && reason == "" {
		cluster := c.wiring.Config.Cluster
		isGateway = shard.Unentitled(c.identity, cluster, shard.RoleGateway, "") == ""
		if !isGateway {
			reason = shard.Unentitled(c.identity, cluster, shard.RoleDebug, "")
		}
	}

	if reason != "" {
		bus.RecordRejection(c.wiring.Rejected, certRejection(c, reason))
		_ = c.raw.SetDeadline(time.Now().Add(handshakeTimeout))
		_, _ = c.in.ReadSlice('\n') // closing with unread input would reset the connection and lose the response
		fmt.Fprintln(c.raw, admin.ErrorResponse{Error: reason, Expected: "a certificate of the role debug"}.Line())
		return
	}

	admin.Serve(c.wiring, c.raw, c.in, isGateway)
}
