package front

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scriptedConn delivers fixed chunks and then EOF, so that a comparison does not depend on timing.
type scriptedConn struct {
	lock   sync.Mutex
	chunks []string
	output bytes.Buffer
	closed bool
}

func (c *scriptedConn) Read(b []byte) (int, error) {
	c.lock.Lock()
	defer c.lock.Unlock()

	if c.closed {
		return 0, net.ErrClosed
	}
	if len(c.chunks) == 0 {
		return 0, io.EOF
	}

	n := copy(b, c.chunks[0])
	c.chunks[0] = c.chunks[0][n:]
	if c.chunks[0] == "" {
		c.chunks = c.chunks[1:]
	}

	return n, nil
}

func (c *scriptedConn) Write(b []byte) (int, error) {
	c.lock.Lock()
	defer c.lock.Unlock()

	if c.closed {
		return 0, net.ErrClosed
	}

	return c.output.Write(b)
}

func (c *scriptedConn) Close() error {
	c.lock.Lock()
	defer c.lock.Unlock()

	c.closed = true

	return nil
}

func (c *scriptedConn) LocalAddr() net.Addr { return &net.TCPAddr{} }

func (c *scriptedConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (c *scriptedConn) SetDeadline(time.Time) error { return nil }

func (c *scriptedConn) SetReadDeadline(time.Time) error { return nil }

func (c *scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// scriptedListener accepts the connections that a test sends to it, until the test closes the channel.
type scriptedListener chan net.Conn

func (l scriptedListener) Accept() (net.Conn, error) {
	conn, open := <-l
	if !open {
		return nil, net.ErrClosed
	}

	return conn, nil
}

func (l scriptedListener) Close() error { return nil }

func (l scriptedListener) Addr() net.Addr { return &net.TCPAddr{} }

// replay serves one byte stream. It returns the requests that were executed and then the responses, both in order.
// Call it inside synctest.Test.
func replay(chunks []string, withFront bool) []string {
	events, methods := []string{}, []string{}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		events = append(events, "executed "+r.Method+" "+r.RequestURI)
		methods = append(methods, r.Method)
		echo(w, r)
	})

	conns, stopping := make(scriptedListener), make(chan struct{})
	log := slog.New(slog.DiscardHandler)
	listener := net.Listener(conns)
	if withFront {
		listener, _ = New(handler, conns, log, stopping)
	}
	go NewHTTPServer(handler, log).Serve(listener)

	conn := &scriptedConn{chunks: slices.Clone(chunks)}
	conns <- conn
	time.Sleep(time.Minute) // virtual time: returns once the server has nothing left to do
	synctest.Wait()
	close(conns)
	close(stopping)

	for in := bufio.NewReader(&conn.output); ; {
		request := &http.Request{} // a response to HEAD has no body
		if len(methods) > 0 {
			request.Method = methods[0]
		}

		response, err := http.ReadResponse(in, request)
		if err != nil {
			rest, _ := io.ReadAll(in)
			return append(events, fmt.Sprintf("closed %t, rest %q", conn.closed, rest))
		}

		if len(methods) > 0 && response.StatusCode != http.StatusContinue {
			methods = methods[1:]
		}

		body, err := io.ReadAll(response.Body)
		response.Header.Del("Date")
		events = append(events, fmt.Sprintf("%s %t %v %q %v", response.Status, response.Close, response.Header, body, err))
	}
}

// generateRequest returns a random request. Most are plain, because the front hands the connection over to net/http at
// the first request that is not.
func generateRequest(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	rarely := func(choices ...string) string {
		if random.IntN(6) > 0 {
			return ""
		}
		return pick(choices...)
	}

	if random.IntN(15) == 0 {
		return pick(requestsOfAllKinds...)
	}

	method := pick("GET", "DELETE", "POST", "POST", "PUT", "PATCH")
	head := method + " /api/user" + pick("", "/", "/a", "/b", "/%41", "?limit=1") + " HTTP/1.1\r\nHost: x\r\n"
	head += rarely("X-Hang-Up: 1\r\n", "X-Unread: 1\r\n", "A: b\r\n", "Connection: keep-alive\r\n")
	head += rarely("X-Unread: 1\r\n", "a: c\r\n", "Connection: close\r\n", "Origin: http://y\r\n")

	body := ""
	if method != "GET" && method != "DELETE" {
		body = pick("{}", "x", "\r\n\r\n", "DELETE /api/user/hidden HTTP/1.1\r\nHost: x\r\n\r\n", strings.Repeat("b", 1500))
		head += fmt.Sprintf("%s: %d\r\n", pick("Content-Length", "content-length"), len(body))
	}

	return head + "\r\n" + body + rarely("\r\n", "\n", "\r", "\r\n\r\n", "\r\n\r\n\r\n", " ")
}

// generateStream returns pipelined requests, sometimes with a changed byte or cut short, in random chunks.
func generateStream(random *rand.Rand) (chunks []string) {
	stream := []byte{}
	for range 2 + random.IntN(7) {
		stream = append(stream, generateRequest(random)...)
	}

	if len(stream) > 0 && random.IntN(4) == 0 {
		const special = "\r\n :0\x00%"
		stream[random.IntN(len(stream))] = special[random.IntN(len(special))]
	}
	if len(stream) > 0 && random.IntN(8) == 0 {
		stream = stream[:random.IntN(len(stream))]
	}

	maxChunk := []int{40, 400, 1 << 20}[random.IntN(3)]
	for len(stream) > 0 {
		n := min(1+random.IntN(maxChunk), len(stream))
		chunks = append(chunks, string(stream[:n]))
		stream = stream[n:]
	}

	return chunks
}

// TestFrontMatchesNetHTTPOnGeneratedStreams compares the executed requests as well as the responses, because a request
// that runs after its connection has closed produces no response.
func TestFrontMatchesNetHTTPOnGeneratedStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(2000) {
			chunks := generateStream(rand.New(rand.NewPCG(seed, 0)))

			front, library := replay(chunks, true), replay(chunks, false)
			if !slices.Equal(front, library) {
				t.Fatalf("seed %d: %q\nfront:\n%q\nnet/http:\n%q", seed, strings.Join(chunks, ""), front, library)
			}
		}
	})
}

func TestPipelinedRequests(t *testing.T) {
	const post = "POST /api/user HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n"
	const remove = "DELETE /api/user/a HTTP/1.1\r\nHost: x\r\n\r\n"

	synctest.Test(t, func(t *testing.T) {
		for stream, want := range map[string]bool{
			post + "\r\n{}" + remove:                 true,
			post + "\r\n{}\r\n" + remove:             true,
			post + "X-Hang-Up: 1\r\n\r\n{}" + remove: false,
		} {
			events := replay([]string{stream}, true)
			if got := slices.Contains(events, "executed DELETE /api/user/a"); got != want {
				t.Errorf("%q: DELETE executed: %t, want %t", stream, got, want)
			}
		}
	})
}
