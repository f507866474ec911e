package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stoppable is a gateway that is served and stopped as main does it.
type stoppable struct {
	*rig
	serving serving
	signals chan os.Signal
	stopped chan struct{}
}

func newStoppable(t *testing.T, period time.Duration) stoppable {
	r := newRig(t, ample, ample/2)
	socket := listenOnLoopback(t)

	w := *r.wiring
	w.Config.Drain = period
	r.wiring = &w
	g := stoppable{r, startServing(&w, socket, routes(&w), routes(&w)), make(chan os.Signal), make(chan struct{})}
	go func() {
		drain(&w, <-g.signals, g.signals)
		emptyBacklog(socket)
		if finish(g.serving) {
			close(g.stopped)
		}
	}()

	return g
}

func listenOnLoopback(t *testing.T) net.Listener {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })

	return socket
}

// dialAndSend opens a connection and sends the beginning of a conversation.
func dialAndSend(t *testing.T, socket net.Listener, text string) net.Conn {
	t.Helper()

	conn, err := net.Dial("tcp", socket.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err = io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}

	return conn
}

func awaitSignal(t *testing.T, signal <-chan struct{}, what string) {
	t.Helper()

	select {
	case <-signal:
	case <-time.After(patience):
		t.Fatal("timeout waiting for " + what)
	}
}

const getNobody = "GET /api/user/nobody HTTP/1.1\r\nHost: x\r\n\r\n"

func TestDrainFailsReadinessAndKeepsServing(t *testing.T) {
	g := newStoppable(t, time.Hour)
	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.wiring.Draining, "the drain")

	for request, want := range map[string]int{
		"GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n":  503,
		"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n": 503,
		"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n":   200,
		getNobody + getNobody:                      404,
	} {
		all := talk(t, g.serving.listener.Addr().String(), request)
		if len(all) != 1 || all[0].status != want || all[0].header.Get("Connection") != "close" {
			t.Errorf("%q: %+v, want one %d that closes the connection", request, all, want)
		}
	}

	// The body of a list is written separately from its head.
	all := talk(t, g.serving.listener.Addr().String(), "GET /api/user HTTP/1.1\r\nHost: x\r\n\r\n")
	if len(all) != 1 || strings.TrimSpace(all[0].body) != "[]" {
		t.Errorf("list: %+v", all)
	}

	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.stopped, "the stop after a second signal")
}

func TestCtrlCSkipsTheDrainAndEndsIdleConnections(t *testing.T) {
	g := newStoppable(t, time.Hour)

	for _, path := range []string{"/api/user/nobody", "/livez", "/status/events"} {
		conn := dialAndSend(t, g.serving.listener, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n")
		if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
			t.Fatal(path, err)
		}
	}
	dialAndSend(t, g.serving.listener, "")

	g.signals <- syscall.SIGINT
	awaitSignal(t, g.stopped, "the stop")
}

// TestStopFinishesRequestsThatHaveBegun cuts a create in its request line, its headers and its body.
func TestStopFinishesRequestsThatHaveBegun(t *testing.T) {
	g := newStoppable(t, 0)

	rests := map[net.Conn]string{}
	for _, cut := range []int{3, 20, 40, 100} {
		body := fmt.Sprintf(`{"id":"u%d","name":"%s","email":"e","group":1}`, cut, strings.Repeat("n", 100))
		request := fmt.Sprintf("POST /api/user HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		rests[dialAndSend(t, g.serving.listener, request[:cut])] = request[cut:]
	}

	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.serving.stopping, "the port to close")
	time.Sleep(5 * restFor) // the front gives up waiting for the rest

	for conn, rest := range rests {
		if all := converse(t, conn, rest); len(all) != 1 || all[0].status != 201 {
			t.Errorf("%.30q: %+v", rest, all)
		}
	}
	awaitSignal(t, g.stopped, "the stop")
}

func TestEmptyBacklogAdmitsNoNewConnection(t *testing.T) {
	socket := listenOnLoopback(t)
	client := dialAndSend(t, socket, "a")
	server, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	emptyBacklog(socket)

	if conn, err := net.DialTimeout("tcp", socket.Addr().String(), 100*time.Millisecond); err == nil {
		conn.Close()
		t.Error("a new connection entered the backlog, where closing the listener would reset it")
	}

	_, _ = io.WriteString(client, "b")
	_ = server.SetDeadline(time.Now().Add(patience))
	if _, err = io.ReadFull(server, make([]byte, 2)); err != nil {
		t.Error("an established connection: ", err)
	}
}
