package e2e

import (
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// netcat sends text to a node, closes its half of the connection, and returns all that comes back.
func netcat(t *testing.T, addr, text string) string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	succeed(t, err)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err = io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	if err = conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	response, err := io.ReadAll(conn)
	if err != nil {
		t.Fatalf("send %q: got error %v after receiving %q", text, err, response)
	}
	return string(response)
}

func TestTextPortCommands(t *testing.T) {
	t.Parallel()
	c := startWithoutFailover(t, 3) // each node must be ready when it is asked
	c.must(201, "POST", "/api/user/", ada)
	t.Run("one response per line", func(t *testing.T) {
		for _, line := range []string{"PING", "ping", "HELP", "STATUS", "COUNT", "SHARDS", "LIST 0 10", "GET nobody",
			"NONSENSE", "GET", "LIST x y"} {
			response := netcat(t, c.plan.Addrs[0], line+"\n")
			if strings.Count(response, "\n") != 1 || !json.Valid([]byte(response)) {
				t.Errorf("%s: got %q, want one line of JSON", line, response)
			}
		}
	})
	t.Run("several lines", func(t *testing.T) {
		if response := netcat(t, c.plan.Addrs[1], "PING\r\nSTATUS\nPING\n"); strings.Count(response, "\n") != 3 {
			t.Errorf("three commands: got %q, want three lines", response)
		}
	})
	t.Run("status", func(t *testing.T) {
		for i, name := range c.plan.Names {
			if s := c.status(i); s.Node != name || s.Cluster != "tandem" || !s.Ready {
				t.Errorf("STATUS of %s: got %+v, want its name, the cluster tandem, and ready", name, s)
			}
		}
	})
	t.Run("copies", func(t *testing.T) {
		const want = `{"Shard":1,"Absent":true,` // it is on db-1 and db-2
		if response := netcat(t, c.plan.Addrs[0], "COPIES\n"); !strings.Contains(response, want) {
			t.Errorf("got %s, want %s", response, want)
		}
	})
	t.Run("get", func(t *testing.T) {
		found := 0
		for _, addr := range c.plan.Addrs {
			if strings.Contains(netcat(t, addr, "GET 13AE742\n"), "Ada Lovelace") {
				found++
			}
		}
		if found == 0 {
			t.Error("no node returned the user")
		}
	})
	t.Run("unknown", func(t *testing.T) {
		if response := netcat(t, c.plan.Addrs[0], "NONSENSE\n"); !strings.Contains(response, "HELP") {
			t.Errorf("unknown command: got %q, want a mention of HELP", response)
		}
	})
	t.Run("no newline at the end", func(t *testing.T) {
		if response := netcat(t, c.plan.Addrs[0], "PING"); strings.Count(response, "\n") != 1 {
			t.Errorf("got %q, want one line", response)
		}
	})
	t.Run("http", func(t *testing.T) {
		for _, head := range []string{"GET /api/user/count HTTP/1.1", "POST /api/user/ HTTP/1.1", "HEAD / HTTP/1.0"} {
			response := netcat(t, c.plan.Addrs[0], head+"\r\nHost: x\r\n\r\n")
			if !strings.HasPrefix(response, "HTTP/1.1 400 ") || !strings.Contains(response, "gateway") {
				t.Errorf("%s: got %q, want a 400 that points to the gateway", head, response)
			}
		}
	})
}
