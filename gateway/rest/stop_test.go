// front.EmptyBacklog needs plain TCP, but Go listens with Multipath TCP by default.
//go:debug multipathtcp=0

package rest

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/gateway/front"
	"tandem/gateway/gatewaytest/fake"
	"tandem/wire"
)

// TestTheFrontStops checks that an idle connection is closed, and that a request in flight completes first.
func TestTheFrontStops(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	began, goOn := make(chan struct{}, 4), make(chan struct{})
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Get {
				began <- struct{}{}
				<-goOn
			}
			return fake.Respond, nil
		})
	}
	listener := fake.Listen(t)
	stopping := make(chan struct{})
	_, over := front.New(Routes(r.service), listener, slog.New(slog.DiscardHandler), stopping)
	idle := fake.DialAndSend(t, listener, "")
	busy := fake.DialAndSend(t, listener, getNobody)
	<-began
	listener.Close()
	close(stopping)
	if all, err := io.ReadAll(idle); err != nil || len(all) > 0 {
		t.Errorf("the idle one: %q, %v", all, err)
	}
	close(goOn)
	if all, err := io.ReadAll(busy); err != nil || !strings.HasPrefix(string(all), "HTTP/1.1 404 ") {
		t.Errorf("the one under way: %q, %v", all, err)
	}
	select {
	case <-over:
	case <-time.After(fake.MaxWait):
		t.Error("the front does not end")
	}
}

// stoppable is a gateway that is started and stopped as in main.
type stoppable struct {
	*rig
	socket  net.Listener
	serving front.Server
	signals chan os.Signal
	stopped chan struct{}
}

func newStoppable(t *testing.T, period time.Duration) stoppable {
	r := newRig(t, ample, ample/2)
	socket := fake.Listen(t)

	w := r.service
	g := stoppable{r, socket, front.Serve(socket, Routes(w), Routes(w), w.Draining, w.Metrics, w.Log),
		make(chan os.Signal), make(chan struct{})}
	go func() {
		front.Drain(w.Draining, period, <-g.signals, g.signals)
		_ = front.EmptyBacklog(socket) // the tests' clients notice a reset
		if front.Shutdown(g.serving) {
			close(g.stopped)
		}
	}()

	return g
}

func awaitSignal(t *testing.T, signal <-chan struct{}, what string) {
	t.Helper()

	select {
	case <-signal:
	case <-time.After(fake.MaxWait):
		t.Fatal("timeout waiting for " + what)
	}
}

const getNobody = "GET /api/user/nobody HTTP/1.1\r\nHost: x\r\n\r\n"

func TestDrainFailsReadinessAndKeepsServing(t *testing.T) {
	t.Parallel()
	g := newStoppable(t, time.Hour)
	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.service.Draining, "the drain")

	for request, want := range map[string]int{
		"GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n":  503,
		"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n": 503,
		"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n":   200,
		getNobody + getNobody:                      404,
	} {
		all := talk(t, g.socket.Addr().String(), request)
		if len(all) != 1 || all[0].Status != want || all[0].Header.Get("Connection") != "close" {
			t.Errorf("%q: %+v, want one %d that closes the connection", request, all, want)
		}
	}

	// The body of a list is written separately from its head.
	all := talk(t, g.socket.Addr().String(), "GET /api/user HTTP/1.1\r\nHost: x\r\n\r\n")
	if len(all) != 1 || strings.TrimSpace(all[0].Body) != "[]" {
		t.Errorf("list: %+v", all)
	}

	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.stopped, "the stop after a second signal")
}

func TestCtrlCSkipsTheDrainAndEndsIdleConnections(t *testing.T) {
	t.Parallel()
	g := newStoppable(t, time.Hour)

	for _, path := range []string{"/api/user/nobody", "/livez", "/status/events"} {
		conn := fake.DialAndSend(t, g.socket, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n")
		if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
			t.Fatal(path, err)
		}
	}
	fake.DialAndSend(t, g.socket, "")

	g.signals <- syscall.SIGINT
	awaitSignal(t, g.stopped, "the stop")
}

// TestStopFinishesRequestsThatHaveBegun pauses a create in its request line, in its headers and in its body.
func TestStopFinishesRequestsThatHaveBegun(t *testing.T) {
	t.Parallel()
	g := newStoppable(t, 0)

	rests := map[net.Conn]string{}
	for _, cut := range []int{3, 20, 40, 100} {
		body := fmt.Sprintf(`{"id":"u%d","name":"%s","email":"e","group":1}`, cut, strings.Repeat("n", 100))
		request := fmt.Sprintf("POST /api/user HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		rests[fake.DialAndSend(t, g.socket, request[:cut])] = request[cut:]
	}

	g.signals <- syscall.SIGTERM
	awaitSignal(t, g.serving.Stopping, "the port to close")
	time.Sleep(5 * front.PartialTimeout) // long enough for the front to hand the connection to net/http

	for conn, rest := range rests {
		if all := converse(t, conn, rest); len(all) != 1 || all[0].Status != 201 {
			t.Errorf("%.30q: %+v", rest, all)
		}
	}
	awaitSignal(t, g.stopped, "the stop")
}
