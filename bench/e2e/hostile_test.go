package e2e

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/shard"
	"tandem/wire"
)

// maxGrowth is how much a process's memory may grow under hostile clients, in KiB.
const maxGrowth = 512 << 10

// resident returns the resident memory of a process, in KiB.
func resident(t *testing.T, p dev.Process) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	succeed(t, err)
	_, rest, _ := strings.Cut(string(text), "VmRSS:")
	n, err := strconv.Atoi(strings.Fields(rest + " x")[0])
	if err != nil {
		t.Fatalf("%s: no VmRSS in %s", p.Name, text)
	}
	return n
}

// served counts a client's successful requests, its retries after a 503, and its failed requests.
type served struct{ worked, again, failed int }

// goodClient runs CRUD requests until stop is closed. It retries after a 503, as Retry-After advises; the first attempt
// may already have been applied.
func goodClient(c *testCluster, stop <-chan struct{}, done chan<- served) {
	var s served
	for i := uint64(0); ; i++ {
		select {
		case <-stop:
			done <- s
			return
		case <-time.After(time.Millisecond):
		}
		u := workload.MakeUser(99, i)
		for _, k := range []struct {
			want, wantAgain    int
			method, path, body string
		}{
			{201, 409, "POST", "/api/user/", userJSON(u)}, {200, 200, "GET", "/api/user/" + u.ID, ""},
			{200, 200, "PUT", "/api/user/", `{"id":"` + u.ID + `","group":1}`}, {204, 404, "DELETE", "/api/user/" + u.ID, ""},
		} {
			got, err := c.ask(k.method, k.path, k.body)
			for try := 0; try < 20 && err == nil && got.status == 503; try++ {
				s.again++
				got, err = c.ask(k.method, k.path, k.body)
				if got.status == k.wantAgain {
					k.want = k.wantAgain
				}
			}
			if err != nil || got.status != k.want {
				c.t.Logf("%s: %v, status %d: %s", k.method, err, got.status, got.body)
				s.failed++
			} else {
				s.worked++
			}
		}
	}
}

// whileServing runs an attack alongside a well-behaved client. It checks that the client is unaffected, and that all
// processes stay alive and within maxGrowth.
func (c *testCluster) whileServing(t *testing.T, attack func()) {
	t.Helper()
	before := make([]int, len(c.processes))
	for i, p := range c.processes {
		before[i] = resident(t, p)
	}
	stop, done := make(chan struct{}), make(chan served)
	go goodClient(c, stop, done)
	attack()
	for i, p := range c.processes {
		after := resident(t, p)
		t.Logf("%s: %d MiB before, %d MiB at the peak", p.Name, before[i]>>10, after>>10)
		if after-before[i] > maxGrowth {
			t.Errorf("%s: memory grew by %d MiB, want at most %d", p.Name, (after-before[i])>>10, maxGrowth>>10)
		}
	}
	close(stop)
	s := <-done
	t.Logf("well-behaved client: %+v", s)
	if s.failed > 0 || s.worked == 0 {
		t.Errorf("well-behaved client: got %+v, want some successes and no failures", s)
	}
	for i := range c.plan.Nodes { // wait out any view changes; a busy machine causes them even without an attack
		c.awaitReady(i)
	}
}

// awaitReady waits until node i reports that it is ready for all its shards.
func (c *testCluster) awaitReady(i int) {
	c.t.Helper()
	for end := time.Now().Add(patience); !c.status(i).Ready; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("%s is not ready: %+v", c.plan.Names[i], c.status(i))
		}
	}
}

// sendRaw sends data over a new connection and returns everything received until the peer closes it. If half is set,
// sendRaw closes its write side after sending.
func sendRaw(t *testing.T, addr string, data []byte, half bool) []byte {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Error(err)
		return nil
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = conn.Write(data) // the other side may close at any byte
	if half {
		_ = conn.(*net.TCPConn).CloseWrite()
	}
	response, err := io.ReadAll(conn)
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		t.Errorf("after sending % x: the connection was not closed", data[:min(len(data), 40)])
	}
	return response
}

// lastFrame decodes the last frame of a response.
func lastFrame(response []byte) *wire.Message {
	in := bufio.NewReader(bytes.NewReader(response))
	var last *wire.Message
	for {
		body, err := wire.ReadFrame(in, nil)
		if err != nil {
			return last
		}
		m := &wire.Message{}
		err = wire.NewCodec().Decode(m, body)
		if err != nil {
			return nil
		}
		if m.Kind != wire.Views { // pushed to every gateway whenever the views change
			last = m
		}
	}
}

// frame prepends a frame header to body.
func frame(body ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{wire.Uint32Byte}, uint32(len(body))), body...)
}

func TestHostileClients(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	t.Run("frames", func(t *testing.T) { c.whileServing(t, func() { c.hostileFrames(t) }) })
	t.Run("noise", func(t *testing.T) { c.whileServing(t, func() { c.noise(t) }) })
	t.Run("slow", func(t *testing.T) { c.whileServing(t, func() { c.slowClients(t) }) })
	t.Run("idle", func(t *testing.T) { c.whileServing(t, func() { c.idleClients(t) }) })
}

// hostileFrames sends frames that would make a careless decoder allocate or recurse without bound. Each must get an
// error frame with the byte offset and what was expected there, and then the connection must be closed.
func (c *testCluster) hostileFrames(t *testing.T) {
	deep := bytes.Repeat([]byte{0x91}, wire.MaxFrame)
	bad := map[string][]byte{
		"array of 4 billion":      frame(0xdd, 0xff, 0xff, 0xff, 0xff, 0xc0),
		"map of 4 billion":        frame(0xdf, 0xff, 0xff, 0xff, 0xff, 0xc0),
		"string of 4 GiB":         frame(0x93, 5, 1, 0xdb, 0xff, 0xff, 0xff, 0xff),
		"bytes of 4 GiB":          frame(0x93, 5, 1, 0xc6, 0xff, 0xff, 0xff, 0xff),
		"array within":            frame(0x93, 8, 1, 0xdd, 0x7f, 0xff, 0xff, 0xff),
		"a megabyte of nesting":   frame(deep...),
		"nine deep":               frame(0x91, 0x91, 0x91, 0x91, 0x91, 0x91, 0x91, 0x91, 0x91, 0xc0),
		"trailing bytes":          frame(0x92, 3, 1, 0),
		"not an array":            frame(0x03),
		"empty body":              frame(),
		"unknown kind":            frame(0x92, 0x7f, 1),
		"no kind":                 frame(0x90),
		"a length of 4 GiB":       {wire.Uint32Byte, 0xff, 0xff, 0xff, 0xff, 0x92},
		"a length just too large": {wire.Uint32Byte, 0x00, 0x10, 0x00, 0x01, 0x92},
		"extension":               frame(0x92, 0xc7, 0x01, 0x01, 0x01),
	}
	for name, data := range bad {
		for _, greeted := range []bool{false, true} {
			if greeted {
				data = append(c.hello(), data...)
			}
			response := sendRaw(t, c.plan.Addrs[0], data, false)
			m := lastFrame(response)
			if m == nil || m.Kind != wire.Error || m.Code != wire.BadFrame || !strings.Contains(m.Text, "expected") {
				t.Errorf("%s, after a handshake = %v: got %+v (% x), want a BadFrame error that says what was expected",
					name, greeted, m, response[:min(len(response), 64)])
			}
		}
	}
	// A flipped bit in data that a checksum covers.
	create := wire.Message{Kind: wire.Write, ID: 9, Shard: 3, Op: shard.Create, Record: shard.Record{ID: "13AE742"}}
	write := wire.NewCodec().AppendFrame(nil, &create)
	write[len(write)-8] ^= 1
	if m := lastFrame(sendRaw(t, c.plan.Addrs[0], append(c.hello(), write...), false)); m == nil || m.Kind != wire.Error {
		t.Errorf("wrong checksum: got %+v, want an error frame", m)
	}
	for want, change := range map[wire.Code]func(g wire.Greeting) wire.Greeting{
		wire.WrongVersion:     func(g wire.Greeting) wire.Greeting { g.Least, g.Most = 99, 99; return g },
		wire.WrongCluster:     func(g wire.Greeting) wire.Greeting { g.Cluster = "other"; return g },
		wire.WrongIncarnation: func(g wire.Greeting) wire.Greeting { g.Incarnation[0] = 1; return g },
		wire.WrongRing:        func(g wire.Greeting) wire.Greeting { g.Ring++; return g },
		wire.WrongShards:      func(g wire.Greeting) wire.Greeting { g.Shards++; return g },
		wire.WrongName:        func(g wire.Greeting) wire.Greeting { g.Role = "king"; return g },
	} {
		g := change(c.greeting())
		hello := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Hello, ID: 1, Greeting: g})
		m := lastFrame(sendRaw(t, c.plan.Addrs[0], hello, true))
		if m == nil || m.Kind != wire.Error || m.Code != want {
			t.Errorf("hello %+v: got %+v, want error code %v", g, m, want)
		}
	}
	// Frames that only a leader may send, for a shard that is led elsewhere or does not exist.
	for _, m := range []*wire.Message{{Kind: wire.Append, Shard: 1 << 40, Epoch: 1},
		{Kind: wire.Stored, Shard: 23, Epoch: 9, LSN: 1 << 60}, {Kind: wire.Get, ID: 2, Shard: 1 << 63},
		{Kind: wire.List, ID: 3, Shard: 0, Limit: 1 << 62, Offset: 1 << 62},
		{Kind: wire.Count, ID: 4, Set: []uint64{1 << 62}}, {Kind: wire.SnapBegin, Shard: 1, Epoch: 1},
		{Kind: wire.LeasePing, Claims: []wire.Claim{{Shard: 1 << 40, Epoch: 9}}}, {Kind: wire.Raft, Data: []byte{8}}} {
		for _, addr := range c.plan.Addrs {
			sendRaw(t, addr, append(c.hello(), wire.NewCodec().AppendFrame(nil, m)...), true)
		}
	}
}

// noise sends random bytes, randomly truncated frames and endless lines to the nodes and the gateway.
func (c *testCluster) noise(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	message := wire.Message{Kind: wire.Get, ID: 2, Record: shard.Record{ID: "x"}}
	get := append(c.hello(), wire.NewCodec().AppendFrame(nil, &message)...)
	post := "POST /api/user/ HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 500\r\n\r\n" + ada
	for i := range 300 {
		junk := make([]byte, random.IntN(5000)+1)
		for k := range junk {
			junk[k] = byte(random.Uint32())
		}
		if i%2 == 0 {
			junk[0] = wire.Uint32Byte
		}
		addr := c.plan.Addrs[i%c.plan.Nodes]
		sendRaw(t, addr, junk, true)
		sendRaw(t, addr, append(c.hello(), junk...), true)
		sendRaw(t, addr, get[:random.IntN(len(get))], true)
		sendRaw(t, c.plan.HTTP, junk, true)
		sendRaw(t, c.plan.HTTP, []byte(post[:random.IntN(len(post))]), true)
	}
	long := bytes.Repeat([]byte("x"), 8<<20)
	sendRaw(t, c.plan.Addrs[0], long, true)
	sendRaw(t, c.plan.HTTP, append([]byte("GET /"), long...), true)
	sendRaw(t, c.plan.HTTP, append([]byte("GET / HTTP/1.1\r\nHost: x\r\nX-Long: "), long...), true)
	claims := []net.Conn{} // each announces a 1 MiB frame and never sends it
	for range 500 {
		if conn, err := net.Dial("tcp", c.plan.Addrs[1]); err == nil {
			_, _ = conn.Write(append(c.hello(), wire.Uint32Byte, 0, 0x10, 0, 0))
			claims = append(claims, conn)
		}
	}
	if n := len(claims); n != 500 {
		t.Errorf("got %d accepted connections, want 500", n)
	}
	time.Sleep(500 * time.Millisecond)
	for _, conn := range claims {
		conn.Close()
	}
}

// slowClients sends valid requests one byte at a time. Each must get a response. As for any client, that may be a 503
// while other tests keep the machine busy.
func (c *testCluster) slowClients(t *testing.T) {
	request := "GET /api/user/count HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	frames := append(c.hello(), wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Ping, ID: 2})...)
	type target struct{ addr, data, want string }
	targets := []target{{c.plan.HTTP, request, "HTTP/1.1 200"}, {c.plan.Addrs[0], "STATUS\n", `{`},
		{c.plan.Addrs[1], string(frames), "\xce"}}
	ended := make(chan string, 300)
	for i := range 300 {
		go func() {
			to := targets[i%len(targets)]
			conn, err := net.Dial("tcp", to.addr)
			if err != nil {
				ended <- err.Error()
				return
			}
			defer conn.Close()
			for k := range len(to.data) {
				_, _ = conn.Write([]byte{to.data[k]})
				time.Sleep(50 * time.Millisecond)
			}
			_ = conn.(*net.TCPConn).CloseWrite()
			_ = conn.SetDeadline(time.Now().Add(patience))
			response, err := io.ReadAll(conn)
			refused := strings.HasPrefix(string(response), "HTTP/1.1 503") && strings.Contains(string(response), "Retry-After")
			if err != nil || !strings.HasPrefix(string(response), to.want) && !refused {
				ended <- fmt.Sprintf("%s: %v after %.80q", to.addr, err, response)
				return
			}
			ended <- ""
		}()
	}
	for range 300 {
		if why := <-ended; why != "" {
			t.Errorf("a slow client got no response: %s", why)
		}
	}
}

// idleClients opens many idle connections to a node and to the gateway, and checks that both still serve new clients.
func (c *testCluster) idleClients(t *testing.T) {
	var limit syscall.Rlimit
	succeed(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	each := int(min(10_000, limit.Cur/2) / 2)
	idle := []net.Conn{}
	defer func() {
		for _, conn := range idle {
			conn.Close()
		}
	}()
	for range each {
		for _, addr := range []string{c.plan.Addrs[0], c.plan.HTTP} {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatalf("after %d connections: %v", len(idle), err)
			}
			idle = append(idle, conn)
		}
	}
	t.Logf("%d idle connections", len(idle))
	for range 50 {
		fresh := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
		status := http.StatusServiceUnavailable
		for end := time.Now().Add(patience); status == http.StatusServiceUnavailable && time.Now().Before(end); {
			response, err := fresh.Get("http://" + c.plan.HTTP + "/api/user/count")
			succeed(t, err)
			status = response.StatusCode
			response.Body.Close()
		}
		if s := c.status(0); status != http.StatusOK || s.Node != c.plan.Names[0] {
			t.Errorf("got HTTP status %d and node status %+v, want 200 and the status of db-0", status, s)
		}
	}
	c.awaitReady(0) // while the idle connections are still open
}
