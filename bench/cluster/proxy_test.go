package cluster

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// echoLink starts a server that echoes its input in upper case, and a link to it.
func echoLink(t *testing.T) link {
	t.Helper()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			conn, err := server.Accept()
			if err != nil {
				return
			}
			go func() {
				buffer := make([]byte, 100)
				for {
					n, err := conn.Read(buffer)
					if err != nil {
						conn.Close()
						return
					}
					_, _ = conn.Write([]byte(strings.ToUpper(string(buffer[:n]))))
				}
			}()
		}
	}()

	listen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := link{from: "a", to: "b", listener: listen, target: server.Addr().String(), control: make(chan gateChange)}
	go runLink(l)
	t.Cleanup(func() {
		close(l.control)
		server.Close()
	})
	return l
}

// exchange sends a word and returns the response, "" after a timeout, or "broken" after any other error.
func exchange(t *testing.T, conn net.Conn, word string, timeout time.Duration) string {
	t.Helper()
	if _, err := io.WriteString(conn, word); err != nil {
		return "broken"
	}
	_ = conn.SetReadDeadline(time.Now().Add(timeout))
	buffer := make([]byte, 100)
	n, err := conn.Read(buffer)
	if err != nil && !os.IsTimeout(err) {
		return "broken"
	}
	return string(buffer[:n])
}

func TestLinkObeysItsGates(t *testing.T) {
	l := echoLink(t)
	conn, err := net.Dial("tcp", l.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := exchange(t, conn, "one", testTimeout); got != "ONE" {
		t.Fatalf("open link: got %q, want ONE", got)
	}

	for _, closed := range []gates{{forward: true}, {backward: true}, {}} {
		setGates(l, closed)
		if got := exchange(t, conn, "two", 50*time.Millisecond); got != "" {
			t.Errorf("gates %+v: got %q, want nothing", closed, got)
		}
		setGates(l, openGates)
		if got := exchange(t, conn, "", testTimeout); got != "TWO" {
			t.Errorf("after reopening %+v: got %q, want TWO", closed, got)
		}
	}

	setGates(l, gates{refuse: true})
	if got := exchange(t, conn, "three", testTimeout); got != "broken" {
		t.Errorf("refused connection: got %q, want it broken", got)
	}
	again, err := net.Dial("tcp", l.listener.Addr().String())
	if err == nil {
		if got := exchange(t, again, "four", testTimeout); got != "broken" {
			t.Errorf("new connection while refusing: got %q, want it broken", got)
		}
		again.Close()
	}

	setGates(l, openGates)
	if conn, err = net.Dial("tcp", l.listener.Addr().String()); err != nil || exchange(t, conn, "five", testTimeout) != "FIVE" {
		t.Errorf("the link does not work after reopening: %v", err)
	}
	conn.Close()
}

func TestCuts(t *testing.T) {
	both := Step{Kind: FaultCut, Node: "db-0", Other: "peers"}
	oneWay := Step{Kind: FaultCut, Node: "db-1", Other: "db-2", OneWay: true}
	for _, c := range []struct {
		cuts     []Step
		from, to string
		want     bool
	}{{[]Step{both}, "db-0", "db-1", true}, {[]Step{both}, "db-2", "db-0", true},
		{[]Step{both}, "gateway", "db-0", false}, {[]Step{both}, "db-1", "db-2", false},
		{[]Step{oneWay}, "db-1", "db-2", true}, {[]Step{oneWay}, "db-2", "db-1", false}, {nil, "db-0", "db-1", false}} {
		if got := isCut(c.cuts, c.from, c.to); got != c.want {
			t.Errorf("cuts %v, from %s to %s: got %v, want %v", c.cuts, c.from, c.to, got, c.want)
		}
	}
	if g := gatesOf(link{from: "db-2", to: "db-1"}, []Step{oneWay}); g != (gates{forward: true}) {
		t.Errorf("got gates %+v, want only the forward gate open", g)
	}
}
