package front

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"time"

	"tandem/internal/host"
)

// resumedConn is a connection handed to net/http. Its Read first returns the bytes that the front has already read.
type resumedConn struct {
	net.Conn
	in io.Reader
}

func (c resumedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// serveClient serves a connection's requests on the fast path. At the first request that does not qualify (see
// readPlain), it hands the connection off to net/http.
func serveClient(f front, conn net.Conn) {
	in := bufio.NewReaderSize(conn, readBufferSize)
	heads := &headCache{}
	connState := &ConnState{in: in}
	w := http.ResponseWriter(Writer{conn, http.Header{}, make([]byte, 0, writeBufferSize), &dateCache{}, connState})
	remoteAddr := conn.RemoteAddr().String()

	handedOff := false
	handOff := func(resumed net.Conn) {
		f.clients <- client{conn, clientHandoff}
		_ = conn.SetDeadline(time.Time{})
		f.handedOff <- accepted{resumed, nil}
		handedOff = true
	}

	defer func() {
		if cause := recover(); cause != nil {
			f.log.Error("panic while serving a connection", "cause", cause, "stack", string(debug.Stack()))
		}

		f.clients <- client{conn, clientGone}
		if !handedOff {
			conn.Close()
		}
	}()

	if secured, isTLS := conn.(*tls.Conn); isTLS {
		if err := handshake(secured); err != nil {
			rejectPlainHTTP(err)
			return
		}
		if secured.ConnectionState().NegotiatedProtocol == "h2" {
			handOff(conn)
			return
		}
	}

	// As in net/http, wait up to readTimeout for one byte of the first request, and up to idleTimeout for four bytes of
	// each later request.
	state := clientNew
	timeout := readTimeout
	minBytes := 1
	var deadlineSetAt time.Time
	afterPost := false

	for {
		if now := time.Now(); now.Sub(deadlineSetAt) > deadlineSlack {
			_ = conn.SetReadDeadline(now.Add(timeout + deadlineSlack))
			deadlineSetAt = now
		}
		if host.IsClosed(f.stopping) {
			limitWait(conn, state)
		}

		if _, err := in.Peek(minBytes); err != nil {
			return
		}
		if afterPost {
			skipEmptyLines(in)
		}

		request, buffered := readPlain(conn, in, heads)
		if request == nil {
			handOff(resumedConn{conn, io.MultiReader(bytes.NewReader(buffered), conn)})
			return
		}

		pipelined := in.Buffered() - int(request.ContentLength)
		request.RemoteAddr = remoteAddr
		afterPost = request.Method == http.MethodPost

		f.handler.ServeHTTP(w, request)
		if request.ContentLength > 0 { // otherwise Prolong may have buffered the next request
			_, _ = in.Discard(in.Buffered() - pipelined) // skip any part of the body that the handler did not read
		}

		if IsLast(w.Header()) { // after "Connection: close", execute no more requests (RFC 9112, section 9.6)
			discardPipelined(conn, in)
			return
		}
		clear(w.Header())
		yieldIfQuick(connState)

		if state == clientNew {
			state = clientUsed
			f.clients <- client{conn, state}
			timeout = idleTimeout
			minBytes = 4
			deadlineSetAt = time.Time{}
		}
	}
}

// skipEmptyLines drops the line ends that some clients send after the body of a POST (RFC 9112, section 2.2). Like
// net/http, it drops at most four bytes.
func skipEmptyLines(in *bufio.Reader) {
	next, _ := in.Peek(4)
	_, _ = in.Discard(len(next) - len(bytes.TrimLeft(next, "\r\n")))
}

// discardPipelined briefly reads what a pipelining client is still sending. Closing a socket with unread data resets
// the connection, which can cost the client its last response.
func discardPipelined(conn net.Conn, in *bufio.Reader) {
	if in.Buffered() == 0 {
		return
	}

	_ = conn.SetReadDeadline(time.Now().Add(PartialTimeout))
	_, _ = io.Copy(io.Discard, in)
}

// yieldIfQuick lets other goroutines run if the last request was served quickly. By the time this goroutine runs again,
// the client's next request has usually arrived, which saves a read that would find nothing.
//
// It does not yield after a slow request, which indicates overload. Yielding would then keep the run queue full, and
// the runtime would rarely poll the sockets for the nodes' responses.
func yieldIfQuick(state *ConnState) {
	if state.Quick {
		state.Quick = false
		runtime.Gosched()
	}
}

// handshake completes the TLS handshake within readTimeout.
func handshake(conn *tls.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(readTimeout))
	if err := conn.Handshake(); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}
