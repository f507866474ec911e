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

// lookahead is how many bytes of a connection's later requests must arrive before the first is examined, as in
// net/http. It is also the most bytes of empty lines that may precede such a request.
const lookahead = 4

// history is what the front remembers about a connection's earlier requests.
type history struct {
	state         clientState // clientNew or clientUsed
	afterPost     bool        // the last request was a POST
	deadlineSetAt time.Time   // when the read deadline was last renewed; zero if it must be renewed now
}

// serveClient serves a connection's requests on the fast path. At the first request that does not qualify (see
// readPlain), it hands the connection off to net/http.
func serveClient(f front, conn net.Conn) {
	in := bufio.NewReaderSize(conn, readBufferSize)
	heads := &headCache{}
	connState := &ConnState{in: in}
	w := http.ResponseWriter(Writer{Conn: conn, State: connState, header: http.Header{},
		buffer: make([]byte, 0, writeBufferSize), dates: &dateCache{}})
	remoteAddr := conn.RemoteAddr().String()

	handedOff := false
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
			handOff(f, conn, conn)
			handedOff = true
			return
		}
	}

	past := history{state: clientNew}
	for awaitRequest(conn, in, &past, f.stopping) {
		// Read the request.
		request, buffered := readPlain(conn, in, heads)
		if request == nil {
			handOff(f, conn, resumedConn{Conn: conn, in: io.MultiReader(bytes.NewReader(buffered), conn)})
			handedOff = true
			return
		}
		request.RemoteAddr = remoteAddr
		past.afterPost = request.Method == http.MethodPost
		pipelinedBytes := in.Buffered() - int(request.ContentLength) // the whole body is buffered

		// Serve it, and skip any part of the body that the handler did not read.
		f.handler.ServeHTTP(w, request)
		if request.ContentLength > 0 { // otherwise Prolong may have buffered the next request
			_, _ = in.Discard(in.Buffered() - pipelinedBytes)
		}
		if IsLast(w.Header()) { // after "Connection: close", execute no more requests (RFC 9112, section 9.6)
			discardPipelined(conn, in)
			return
		}

		// Prepare for the next one.
		clear(w.Header())
		yieldIfQuick(connState)
		if past.state == clientNew {
			past.state = clientUsed
			past.deadlineSetAt = time.Time{} // a longer timeout applies from now on
			f.clients <- client{conn, clientUsed}
		}
	}
}

// handOff passes a connection to net/http, which will read from resumed.
func handOff(f front, conn, resumed net.Conn) {
	f.clients <- client{conn, clientHandoff} // first, so that trackClients sets no further deadline
	_ = conn.SetDeadline(time.Time{})
	f.handedOff <- accepted{conn: resumed}
}

// awaitRequest waits for the beginning of a connection's next request. It reports false if the connection has ended or
// timed out. The timeouts are those of net/http.
func awaitRequest(conn net.Conn, in *bufio.Reader, past *history, stopping chan struct{}) bool {
	timeout := idleTimeout
	minBytes := lookahead
	if past.state == clientNew {
		timeout = readTimeout
		minBytes = 1
	}

	if now := time.Now(); now.Sub(past.deadlineSetAt) > deadlineSlack {
		_ = conn.SetReadDeadline(now.Add(timeout + deadlineSlack))
		past.deadlineSetAt = now
	}
	if host.IsClosed(stopping) { // the deadline above may have replaced the short one that trackClients has set
		limitWait(conn, past.state)
	}

	if _, err := in.Peek(minBytes); err != nil {
		return false
	}
	if past.afterPost {
		skipEmptyLines(in)
	}

	return true
}

// skipEmptyLines drops the line ends that some clients send after the body of a POST (RFC 9112, section 2.2).
func skipEmptyLines(in *bufio.Reader) {
	next, _ := in.Peek(lookahead)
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
