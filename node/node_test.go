package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/internal/slow"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// client is a connection to a node that speaks the wire protocol.
type client struct {
	t     testing.TB
	raw   net.Conn
	in    *bufio.Reader
	codec wire.Codec
	ahead int64 // the connection's clock minus host.Clock, on which the tests give their deadlines
}

func newClient(t testing.TB, raw net.Conn) client {
	return client{t: t, raw: raw, in: bufio.NewReader(raw), codec: wire.NewCodec().WithBuffers()}
}

func connect(t testing.TB, wiring *bus.Wiring) client { return connectAs(t, wiring, wire.Most) }

// connectAs connects as a gateway whose highest protocol version is the given one.
func connectAs(t testing.TB, wiring *bus.Wiring, version uint64) client {
	raw, err := net.Dial("tcp", wiring.Config.Listen)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { raw.Close() })
	c := newClient(t, raw)
	g := bus.Handshake(&wiring.Node)
	g.Role, g.Name, g.Most = "gateway", "test", version
	if version == wire.SimpleVersion {
		g.Role, g.Least = shard.RoleClient, version
	}
	c.codec = c.codec.As(version)
	m := c.ask(&wire.Message{Kind: wire.Hello, ID: 1, Greeting: peer.Say(g)})
	if m.Kind != wire.Welcome || m.Greeting.Name != wiring.Config.Name || m.Clock == 0 {
		t.Fatalf("got %+v, want a welcome", m)
	}
	c.ahead = m.Clock - host.Clock()
	go keepAlive(raw, c.codec.AppendFrame(nil, &wire.Message{Kind: wire.Ping, ID: keepAliveID}))
	return c
}

const keepAliveID = 1 << 40

// keepAlive pings until a connection ends, as a gateway does. A node closes one that is idle for 30 s.
func keepAlive(raw net.Conn, ping []byte) {
	for range time.Tick(10 * time.Second) {
		_ = raw.SetWriteDeadline(time.Now().Add(time.Minute))
		if _, err := raw.Write(ping); err != nil {
			return
		}
	}
}

// ask sends a frame and returns the response. Each call sets a new, long deadline, so only a response that never
// arrives fails the test. A busy machine may refuse any request that reaches a replica, so those need askServed.
func (c client) ask(m *wire.Message) *wire.Message {
	c.t.Helper()
	_ = c.raw.SetDeadline(time.Now().Add(time.Minute))
	sent := *m
	sent.Deadline += c.ahead
	if _, err := c.raw.Write(c.codec.AppendFrame(nil, &sent)); err != nil {
		c.t.Fatal(err)
	}
	return c.hear()
}

// isTransient reports whether a response is an error that a handover or a stall of the machine can cause.
func isTransient(m *wire.Message) bool {
	return slices.Contains([]wire.Code{wire.Unavailable, wire.NotLeader, wire.Busy, wire.AnswerLost}, m.Code)
}

// askServed is like ask, but retries transient errors as a gateway does. A write keeps its request id and its deadline,
// so it takes effect at most once.
func (c client) askServed(m *wire.Message) *wire.Message {
	c.t.Helper()
	a := c.ask(m)
	for end := time.Now().Add(time.Minute); isTransient(a) && time.Now().Before(end); a = c.ask(m) {
		time.Sleep(5 * time.Millisecond)
	}
	return a
}

// must is askServed for a request that the rest of the test relies on.
func (c client) must(want shard.Result, m *wire.Message) *wire.Message {
	c.t.Helper()
	a := c.askServed(m)
	if a.Result != want {
		c.t.Fatalf("%s: got %+v, want the result %d", m.Record.ID, a, want)
	}
	return a
}

func (c client) hear() *wire.Message {
	c.t.Helper()
	body, err := wire.ReadFrame(c.in, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	m := &wire.Message{}
	err = c.codec.Decode(m, body)
	if err != nil {
		c.t.Fatal(err)
	}
	unrequested := m.Kind == wire.Views || m.Kind == wire.Cluster // sent to every gateway connection
	if unrequested || m.ID == keepAliveID {
		return c.hear()
	}
	return m
}

func write(id string, op shard.Op, n byte) *wire.Message {
	s, _ := shard.ShardOf(testLayout, id)
	return &wire.Message{Kind: wire.Write, ID: uint64(n), Shard: uint64(s), Deadline: host.Clock() + int64(10*time.Second),
		Request: shard.RequestID{n, 1},
		Op:      op, Fields: shard.HasName, Record: shard.Record{ID: id, Name: fmt.Sprint("name ", n), Email: "e", Group: 4}}
}

func leaderOf(id string) int {
	s, _ := shard.ShardOf(testLayout, id)
	return shard.InitialView(testLayout, s).Leader
}

func TestWritesReadsCountsAndPages(t *testing.T) {
	wirings := startCluster(t)
	clients := []client{connect(t, wirings[0]), connect(t, wirings[1]), connect(t, wirings[2])}
	users := slow.Size[uint64](300, 60) // each shard has several pages
	for i := range users {
		id := fmt.Sprint("user-", i)
		m := write(id, shard.Create, byte(i))
		m.Request[2], m.Request[3] = byte(i>>8), 1
		if a := clients[leaderOf(id)].askServed(m); a.Result != shard.Created || a.Touched != 2 || a.Record.ID != id ||
			a.Record.LSN == 0 {
			t.Fatalf("create %s: got %+v, want Created on 2 nodes", id, a)
		}
	}
	lead := clients[leaderOf("user-7")]
	first := lead.askServed(write("user-7", shard.Update, 200))
	again := lead.askServed(write("user-7", shard.Update, 200))
	if first.Result != shard.Updated || first.Record.Email != "e" || again.Record != first.Record {
		t.Errorf("repeated update: got %+v and then %+v, want the same Updated response", first, again)
	}
	if a := lead.askServed(write("user-7", shard.Create, 201)); a.Result != shard.Exists || a.Touched != 2 {
		t.Errorf("create of an existing user: got %+v, want Exists from 2 nodes", a)
	}
	stale := write("user-7", shard.Delete, 202)
	stale.Match = shard.Condition{Kind: shard.OneOf, Versions: []shard.Position{{Epoch: 1, LSN: 1 << 40}}}
	if a := lead.askServed(stale); a.Result != shard.Mismatch {
		t.Errorf("delete of another version: got %+v, want Mismatch", a)
	}
	overdue := write("user-7", shard.Delete, 203)
	overdue.Deadline = host.Clock() - 1
	if a := lead.askServed(overdue); a.Code != wire.Overdue {
		t.Errorf("overdue write: got %+v, want Overdue", a)
	}
	s, _ := shard.ShardOf(testLayout, "user-7")
	if a := lead.askServed(&wire.Message{Kind: wire.Get, ID: 9, Shard: uint64(s),
		Record: shard.Record{ID: "user-7"}}); a.Result != shard.Found || a.Record != first.Record {
		t.Errorf("get: got %+v, want the updated user", a)
	}
	backup := clients[shard.InitialView(testLayout, s).Backup] // relays requests (rule R21)
	if a := backup.askServed(&wire.Message{Kind: wire.Get, ID: 9, Shard: uint64(s),
		Record: shard.Record{ID: "user-7"}}); a.ID != 9 || a.Result != shard.Found || a.Record != first.Record ||
		a.Touched != 2 {
		t.Errorf("get at the backup: got %+v, want the updated user from 2 nodes", a)
	}
	if a := backup.askServed(write("user-7", shard.Update, 200)); a.ID != 200 || a.Record != first.Record || a.Touched != 2 {
		t.Errorf("repeated update at the backup: got %+v, want the original response", a)
	}
	if a := backup.askServed(stale); a.Result != shard.Mismatch {
		t.Errorf("delete of another version at the backup: got %+v, want Mismatch", a)
	}
	if a := backup.askServed(overdue); a.Code != wire.Overdue {
		t.Errorf("overdue write at the backup: got %+v, want Overdue", a)
	}
	seen := map[string]bool{}
	sum := uint64(0)
	for s := range testLayout.Shards {
		v := shard.InitialView(testLayout, s)
		lead, back := clients[v.Leader], clients[v.Backup]
		counts := lead.askServed(&wire.Message{Kind: wire.Count, ID: 1, Set: []uint64{uint64(s)}}).Counts
		if other := back.askServed(&wire.Message{Kind: wire.Count, ID: 1,
			Set: []uint64{uint64(s)}}).Counts; len(other) != 1 || !slices.Equal(other, counts) {
			t.Fatalf("shard %d: the leader counts %v, the backup %v", s, counts, other)
		}
		sum += counts[0].Users
		var after []byte
		for offset := uint64(0); offset < counts[0].Users; offset += 3 {
			page := back.askServed(&wire.Message{Kind: wire.List, ID: 2, Shard: uint64(s), Offset: offset, Limit: 3})
			chained := lead.askServed(&wire.Message{Kind: wire.List, ID: 2, Shard: uint64(s), After: after, Limit: 3})
			if offset > 0 && fmt.Sprint(chained.Records) != fmt.Sprint(page.Records) || len(page.Records) == 0 {
				t.Fatalf("shard %d offset %d: got %v by offset and %v after %q, want the same users", s, offset, page.Records, chained.Records, after)
			}
			for _, r := range page.Records {
				if seen[r.ID] {
					t.Fatalf("%s is listed twice", r.ID)
				}
				seen[r.ID], after = true, []byte(r.ID)
			}
		}
		if past := lead.askServed(&wire.Message{Kind: wire.List, ID: 2, Shard: uint64(s), Offset: counts[0].Users + 2,
			Limit: 3}); past.Kind != wire.Page || len(past.Records) != 0 {
			t.Fatalf("shard %d, offset past the end: got %+v, want an empty page", s, past)
		}
		if a, b := digest(t, wirings[v.Leader], s), digest(t, wirings[v.Backup], s); a != b {
			t.Errorf("shard %d: the replicas have different digests, %s and %s", s, a, b)
		}
	}
	if sum != users || uint64(len(seen)) != users {
		t.Errorf("counted %d and listed %d of %d users", sum, len(seen), users)
	}
}

// line sends a text command to a node and returns the first line of the response.
func line(t *testing.T, wiring *bus.Wiring, text string) string {
	raw, err := net.Dial("tcp", wiring.Config.Listen)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintln(raw, text)
	_ = raw.(*net.TCPConn).CloseWrite()
	response, err := bufio.NewReader(raw).ReadString('\n')
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return response
}

// awaitResponse repeats a text command that changes nothing, until its response contains want.
func awaitResponse(t *testing.T, wiring *bus.Wiring, text, want string) {
	t.Helper()
	eventually(t, text+" responds with "+want, func() bool { return strings.Contains(line(t, wiring, text), want) })
}

func digest(t *testing.T, wiring *bus.Wiring, s int) string {
	fields := map[string]any{}
	if err := json.Unmarshal([]byte(line(t, wiring, fmt.Sprint("DIGEST ", s))), &fields); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(fields["digest"], fields["users"], fields["lsn"])
}

func TestTextCommands(t *testing.T) {
	wirings := startCluster(t)
	id := "13AE742"
	create := write(id, shard.Create, 1)
	create.Record.Name = "name\u00851"
	connect(t, wirings[leaderOf(id)]).must(shard.Created, create)
	lead := wirings[leaderOf(id)]
	s, _ := shard.ShardOf(testLayout, id)
	for text, want := range map[string]string{
		"PING":                                   "PONG",
		"ping":                                   "PONG",
		"STATUS":                                 `"started":true`,
		"Status":                                 `"ready":`,
		"status ":                                `"underReplicated":0`,
		"VIEW":                                   `"leader":"db-`,
		"SHARDS":                                 `"role":"backup"`,
		"GET 13AE742":                            `"name":"name\u00851"`,
		"GET nobody-" + strings.Repeat("x", 200): "expected 1 to 128 characters",
		"COUNT":                                  `"leader":1`,
		"LIST 0 10":                              `"id":"13AE742"`,
		"LIST x 10":                              "LIST offset limit",
		fmt.Sprintf("WAL %d 1 5", s):             `"op":"create"`,
		fmt.Sprintf("WAL %d 9 5", s):             "no write with LSN 9 yet",
		"CONNS":                                  `"caller":"node db-`,
		"GET":                                    "GET takes 1 argument, found 0",
		"DROP TABLE":                             `unknown command \"DROP\"`,
		"HELP":                                   "GET id",
		"GET /api/user HTTP/1.1":                 "HTTP/1.1 400",
		strings.Repeat("A", 5000):                "line is longer than 1024 bytes",
		strings.Repeat("B", 50000):               "line is longer than 1024 bytes",
	} {
		if got := line(t, lead, text); !strings.Contains(got, want) {
			t.Errorf("%.40q: got %.200q, want it to contain %q", text, got, want)
		}
	}
	awaitResponse(t, lead, "status", `"leader":"db-`) // a busy machine can cause a Raft election at any time
}

func TestMalformedFramesGetAnErrorAndAffectNoOtherClient(t *testing.T) {
	wirings := startCluster(t)
	good := connect(t, wirings[0])
	right := bus.Handshake(&wirings[0].Node)
	right.Role, right.Name = shard.RoleGateway, "test"
	hello := slices.Clip(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Hello, ID: 1,
		Greeting: peer.Say(right)}))
	wrong := right
	wrong.Cluster = "other"
	for name, c := range map[string]struct {
		bytes []byte
		want  string
	}{
		"no frame":      {[]byte{0x00, 1, 2, 3, 4, 5}, "byte 0: expected 0xce"},
		"too long":      {[]byte{0xce, 0x7f, 0, 0, 0}, "expected a length of at most"},
		"claims 32 GiB": {[]byte{0xce, 0, 0, 0, 6, 0x91, 0xdd, 0x7f, 0xff, 0xff, 0xff}, "bytes left"},
		"no handshake":  {wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Ping}), "expected hello"},
		"another cluster": {wire.NewCodec().AppendFrame(nil,
			&wire.Message{Kind: wire.Hello, Greeting: peer.Say(wrong)}), `belongs to cluster "test", but test belongs to "other"`},
		"append by a client": {append(hello, wire.NewCodec().AppendFrame(nil,
			&wire.Message{Kind: wire.Append, Shard: 2})...), "holds no replica of shard 2"},
		"shard of another node": {append(hello, wire.NewCodec().AppendFrame(nil,
			&wire.Message{Kind: wire.Get, Shard: 1, Record: shard.Record{ID: idsOf(1, 1)[0]}})...),
			"holds no replica of shard 1"},
		"unknown shard": {append(hello, wire.NewCodec().AppendFrame(nil,
			&wire.Message{Kind: wire.Get, Shard: 1 << 60})...), "holds no replica"},
		"a response frame": {append(hello, wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Page})...),
			"is not a request"},
	} {
		raw, err := net.Dial("tcp", wirings[0].Config.Listen)
		if err != nil {
			t.Fatal(err)
		}
		_ = raw.SetDeadline(time.Now().Add(time.Minute))
		_, _ = raw.Write(c.bytes)
		in, text := bufio.NewReader(raw), ""
		for text == "" {
			body, err := wire.ReadFrame(in, nil)
			if err != nil {
				t.Errorf("%s: no error frame: %v", name, err)
				break
			}
			m := &wire.Message{}
			if err := wire.NewCodec().Decode(m, body); err == nil && m.Kind == wire.Error {
				text = m.Text
			}
		}
		if !strings.Contains(text, c.want) {
			t.Errorf("%s: got error %q, want it to contain %q", name, text, c.want)
		}
		raw.Close()
	}
	if m := good.ask(&wire.Message{Kind: wire.Echo, ID: 76, Data: []byte("abc")}); string(m.Data) != "abc" {
		t.Errorf("got %+v, want the echo", m)
	}
	if m := good.ask(&wire.Message{Kind: wire.Ping, ID: 77}); m.Kind != wire.Pong || m.ID != 77 {
		t.Errorf("other client: got %+v, want a pong for request 77", m)
	}
}

// Reading a value that cannot be decoded returns an error until the neighbour, whose replica is intact, takes over the
// shard.
func TestCorruptUserIsServedByTheNeighbour(t *testing.T) {
	wirings := startCluster(t)
	lead := wirings[leaderOf("13AE742")]
	s, bucket := shard.ShardOf(testLayout, "13AE742")
	c := connect(t, lead)
	c.must(shard.Created, write("13AE742", shard.Create, 1))
	// Opening a scan waits until RocksDB has the write; afterwards the user is no longer in memory.
	store.CloseScan(bus.OpenScan(&lead.Replicas, s, bus.ScanUsers).Scan)
	key, value := shard.AppendKey(nil, bucket, "13AE742"), "no msgpack"
	// A put to a column family, in RocksDB's batch format.
	put := []byte{5, byte(store.FamilyID(lead.DB, s)), byte(len(key))}
	put = append(append(append(put, key...), byte(len(value))), value...)
	corruption := store.Part{Records: 1, Bytes: put}
	if err := store.WriteBatch(lead.DB, store.JoinParts(nil, []store.Part{corruption})); err != nil {
		t.Fatal(err)
	}
	get := &wire.Message{Kind: wire.Get, ID: 5, Shard: uint64(s), Record: shard.Record{ID: "13AE742"}}
	a := c.askServed(get)
	if a.Code != wire.Disk || !strings.Contains(a.Text, "corrupt value") {
		t.Errorf("corrupt user: got %+v, want a disk error", a)
	}
	for end := time.Now().Add(time.Minute); a.Code == wire.Disk && time.Now().Before(end); a = c.askServed(get) {
		time.Sleep(5 * time.Millisecond)
	}
	if a.Result != shard.Found { // relayed to the neighbour, which now leads
		t.Errorf("get after the takeover: got %+v, want Found", a)
	}
	if a := c.askServed(write("13AE742", shard.Update, 2)); a.Result != shard.Updated {
		t.Errorf("update after the takeover: got %+v, want Updated", a)
	}
	other := &wire.Message{Kind: wire.Get, ID: 6, Shard: uint64(s), Record: shard.Record{ID: idsOf(s, 1)[0]}}
	if a := c.askServed(other); a.Result != shard.Missing { // leadership may be moving back
		t.Errorf("get of another user of the shard: got %+v, want Missing", a)
	}
}
