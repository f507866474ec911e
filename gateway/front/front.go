package front

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

const (
	readAhead      = 4 << 10               // bytes of a connection: a plain request is no longer
	headSpace      = 1 << 10               // bytes that most answers fit in
	PartialTimeout = 20 * time.Millisecond // for the rest of a request of which a part is there, before net/http waits for it
	rearmIn        = time.Second           // how late the end of an idle connection is seen
	acceptRun      = 64                    // connections that are accepted in a row
	firstFor       = time.Second / 2       // at a stop, for the first request of a connection to begin
)

// front is what the connections of clients have in common until they are passed on to net/http.
type front struct {
	handler  http.Handler
	clients  chan client
	passedOn chan accepted // to net/http
	stopping chan struct{} // closed when idle connections are to end
	log      *slog.Logger
}

// client is a connection that has entered a state.
type client struct {
	conn  net.Conn
	state clientState
}

// clientState decides what a stop does to a connection of the front.
type clientState int

const (
	clientNew     clientState = iota // its first request is expected
	clientUsed                       // it may stay idle for long
	clientPassing                    // net/http is taking it over, with its deadlines
	clientGone
)

// accepted is what Accept of a listener returns.
type accepted struct {
	conn net.Conn
	err  error
}

// frontListener is what is left to net/http of a listener: the connections whose requests are not plain.
type frontListener struct {
	net.Listener
	passedOn <-chan accepted
	over     <-chan struct{} // closed when the front will pass on no more
}

func (l frontListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.passedOn:
		return a.conn, a.err
	case <-l.over:
		return nil, net.ErrClosed
	}
}

// resumedConn is a connection of which something has been read already.
type resumedConn struct {
	net.Conn
	in io.Reader
}

func (c resumedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// Writer is who asked a plain request: what write and writePaced need of a response writer.
type Writer struct {
	net.Conn
	header http.Header // what the router sets
	space  []byte      // for the head of an answer
	dates  *dateCache
	State  *ConnState
}

// ConnState is what a handler keeps with a connection from one request to the next.
type ConnState struct {
	Workspace any  // the handler's own memory; nil at the first request
	Quick     bool // set by the handler if the last request was served quickly; see yieldIfQuick
}

// dateCache has the Date header of a connection's last answer. Its write deadline is set whenever that changes.
type dateCache struct {
	unix int64
	date []byte
}

func (c Writer) Header() http.Header { return c.header }

func (c Writer) WriteHeader(int) {}

// Write sends bytes as they are. A client that does not take them is cut off.
func (c Writer) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		MarkLast(c.header)
	}
	return n, err
}

// MarkLast makes a response the last one of its connection, both for the front and for net/http.
func MarkLast(h http.Header) { h["Connection"] = []string{"close"} }

// IsLast reports whether MarkLast was called for a response.
func IsLast(h http.Header) bool { return h["Connection"] != nil }

// New sets going what serves the plain requests of a listener's clients, and returns what is left of it for
// net/http. Idle connections end when stopping is closed. over is closed when the listener is closed and all
// connections have ended or were passed on.
func New(handler http.Handler, listener net.Listener, log *slog.Logger, stopping chan struct{}) (
	rest net.Listener, over <-chan struct{}) {
	f := front{handler, make(chan client), make(chan accepted), stopping, log}
	closed, ended := make(chan struct{}), make(chan struct{})
	go runClients(f, closed, ended)
	go acceptClients(f, listener, closed)
	return frontListener{listener, f.passedOn, ended}, ended
}

// acceptClients is a loop that accepts connections, and starts a goroutine for each, until the listener is closed; then
// it closes closed.
func acceptClients(f front, listener net.Listener, closed chan<- struct{}) {
	defer close(closed)
	for n := 1; ; n++ {
		if n%acceptRun == 0 { // thousands of new goroutines would otherwise queue up in front of the links
			runtime.Gosched()
		}

		conn, err := listener.Accept()
		if err == nil {
			f.clients <- client{conn, clientNew}
			go serveClient(f, conn)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case f.passedOn <- accepted{nil, err}: // taken again when it is worth another try
		case <-f.stopping:
		}
	}
}

// runClients is the loop that owns which connections wait for plain requests. When it is to stop it wakes those that
// are idle, and closes over when the listener is closed and all have ended.
func runClients(f front, closed <-chan struct{}, over chan<- struct{}) {
	open, stopping := map[net.Conn]clientState{}, f.stopping
	for closed != nil || len(open) > 0 {
		select {
		case c := <-f.clients:
			open[c.conn] = c.state
			if c.state == clientGone {
				delete(open, c.conn)
			}
		case <-stopping:
			for conn, state := range open {
				limitWait(conn, state)
			}
			stopping = nil
		case <-closed:
			closed = nil
		}
	}
	close(over)
}

// limitWait shortens a connection's wait for its next request at a stop. A request that is on its way is still served.
func limitWait(conn net.Conn, state clientState) {
	switch state {
	case clientNew:
		_ = conn.SetReadDeadline(time.Now().Add(firstFor))
	case clientUsed:
		_ = conn.SetReadDeadline(time.Now().Add(PartialTimeout))
	}
}

// serveClient is a goroutine that serves the plain requests of a connection, until there is one that is not: that one
// and all behind it net/http serves.
func serveClient(f front, conn net.Conn) {
	in, heads, space := bufio.NewReaderSize(conn, readAhead), &headCache{}, &ConnState{}
	who := http.ResponseWriter(Writer{conn, http.Header{}, make([]byte, 0, headSpace), &dateCache{}, space})
	passedOn, from := false, conn.RemoteAddr().String()
	passOn := func(resumed net.Conn) {
		f.clients <- client{conn, clientPassing}
		_ = conn.SetDeadline(time.Time{})
		f.passedOn <- accepted{resumed, nil}
		passedOn = true
	}
	defer func() {
		if cause := recover(); cause != nil {
			f.log.Error("a connection's server panicked", "cause", cause, "stack", string(debug.Stack()))
		}
		f.clients <- client{conn, clientGone}
		if !passedOn {
			conn.Close()
		}
	}()
	if secured, is := conn.(*tls.Conn); is {
		if err := shakeHands(secured); err != nil {
			refuseHTTP(err)
			return
		}
		if secured.ConnectionState().NegotiatedProtocol == "h2" { // which is all of the library's
			passOn(conn)
			return
		}
	}
	within, first, armed := readFor, 1, time.Time{} // for the first request to begin, with so many bytes
	state, afterPost := clientNew, false
	for {
		if now := time.Now(); now.Sub(armed) > rearmIn {
			_, armed = conn.SetReadDeadline(now.Add(within+rearmIn)), now
		}
		if signaled(f.stopping) {
			limitWait(conn, state)
		}
		if _, err := in.Peek(first); err != nil {
			return
		}
		if afterPost {
			skipEmptyLines(in)
		}
		request, rest := readPlain(conn, in, heads)
		if request == nil {
			passOn(resumedConn{conn, io.MultiReader(bytes.NewReader(rest), conn)})
			return
		}
		beyond := in.Buffered() - int(request.ContentLength)
		request.RemoteAddr = from
		afterPost = request.Method == http.MethodPost
		f.handler.ServeHTTP(who, request)
		_, _ = in.Discard(in.Buffered() - beyond) // what of the body has not been read
		if IsLast(who.Header()) {                 // pipelined requests must not be executed (RFC 9112, section 9.6)
			discardPipelined(conn, in)
			return
		}
		clear(who.Header())
		yieldIfQuick(space)
		if state == clientNew {
			state = clientUsed
			f.clients <- client{conn, state}
			within, first, armed = idleFor, 4, time.Time{} // as net/http has it
		}
	}
}

// skipEmptyLines drops the line ends that some clients send after the body of a POST (RFC 9112, section 2.2). Like
// net/http, it looks at four bytes.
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

// yieldIfQuick lets others go first after a quick call: the client's next request is there by then, which saves a read
// that finds nothing. Under overload goroutines would always be waiting, and the runtime would seldom look for answers.
func yieldIfQuick(space *ConnState) {
	if space.Quick {
		space.Quick = false
		runtime.Gosched()
	}
}

// shakeHands does TLS's handshake, within the time that a request has.
func shakeHands(conn *tls.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(readFor))
	if err := conn.Handshake(); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// plainMethods begin a plain request.
var plainMethods = [...]string{"GET /api/user", "POST /api/user", "PUT /api/user", "PATCH /api/user",
	"DELETE /api/user"}

// readPlain reads a request that is plain: one of HTTP/1.1 for users that is there whole, or will be in a moment, with
// nothing that has the request or its connection treated otherwise. Else request is nil, and rest is what has been read
// and is still to be served.
func readPlain(conn net.Conn, in *bufio.Reader, heads *headCache) (request *http.Request, rest []byte) {
	known, end := false, -1
	for waits := 0; ; waits++ {
		rest, _ = in.Peek(in.Buffered())
		for _, begin := range plainMethods {
			known = known || bytes.HasPrefix(rest, []byte(begin))
		}
		if end = bytes.Index(rest, []byte("\r\n\r\n")); end >= 0 || !known || waits > 0 || len(rest) == readAhead {
			break
		}
		_ = conn.SetReadDeadline(time.Now().Add(PartialTimeout))
		_, _ = in.Peek(len(rest) + 1)
		_ = conn.SetReadDeadline(time.Now().Add(idleFor))
	}
	if !known || end < 0 {
		return nil, bytes.Clone(rest)
	}
	if r := readCached(heads, in, rest[:end+4]); r != nil {
		return r, nil
	}
	heads.raw = append(heads.raw[:0], rest[:end+4]...)
	r, err := http.ReadRequest(in) // which moves nothing in the buffer, as all of the head is there
	if err != nil || !isPlain(r) {
		return nil, bytes.Clone(rest)
	}
	if len(rest)-in.Buffered() == end+4 { // else an empty line without CR has ended it earlier
		cacheHead(heads, r)
	}
	if have := in.Buffered(); have < int(r.ContentLength) {
		rest = bytes.Clone(rest)
		_ = conn.SetReadDeadline(time.Now().Add(PartialTimeout))
		body, err := in.Peek(int(r.ContentLength))
		_ = conn.SetReadDeadline(time.Now().Add(idleFor))
		if err != nil {
			return nil, append(rest, body[have:]...)
		}
	}
	return r, nil
}

// special are the headers that have a request or its connection treated otherwise, beside those of its body's framing.
// With Origin a browser asks, which may want to know whether it may show the answer.
var special = [...]string{"Expect", "Upgrade", "Origin"}

// isPlain tells whether nothing of a request that has been read is for net/http's server: what it would still refuse,
// what changes what becomes of the connection, and a body where none belongs.
func isPlain(r *http.Request) bool {
	plain := r.ProtoMajor == 1 && r.ProtoMinor == 1 && r.Host != "" && !strings.ContainsFunc(r.Host, isOdd) &&
		!r.Close && r.ContentLength < readAhead &&
		(r.Method != http.MethodGet && r.Method != http.MethodDelete) == (r.ContentLength > 0) // it is -1 of chunks
	for _, name := range special {
		plain = plain && r.Header[name] == nil
	}
	for name := range r.Header {
		plain = plain && !strings.ContainsFunc(name, isOdd)
	}
	return plain
}

// isOdd tells whether a character is none of those that names of headers and of hosts mostly have.
func isOdd(c rune) bool {
	return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("-_.:[]", c)
}

// signaled reports whether a channel that is only ever closed has been.
func signaled(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
