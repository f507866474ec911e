package main

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

func TestClientCertificateAllowsOnlyUsers(t *testing.T) {
	ca, now := authorityFor(t), time.Now()
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].Certs = writeCerts(t, ca, issued(t, ca, fmt.Sprint("test/node/db-", i), now, aYear))
	}
	node := startConfigured(t, configs, listeners)[0]
	at, shown := configs[0].Listen, issued(t, ca, "test/client/shop", now, aYear)

	for _, role := range []string{shard.RoleGateway, shard.RoleNode} {
		if m := greetAs(t, callWith(t, at, shown), node, role, "db-1"); m.Code != wire.WrongCertificate {
			t.Errorf("greeting as a %s: got %+v, want a rejection", role, m)
		}
	}
	for _, command := range []string{"PING", "STATUS", "GET a", "PURGE p1", "UNIQUE DROP email"} {
		conn := callWith(t, at, shown)
		fmt.Fprintln(conn, command)
		if text, _ := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(text, "for the role client") {
			t.Errorf("%s: got %q, want a rejection", command, text)
		}
	}

	conn := callWith(t, at, shown)
	if m := greetAs(t, conn, node, shard.RoleClient, "db-1"); m.Kind != wire.Welcome {
		t.Fatalf("got %+v, want a welcome", m)
	}
	c := newClient(t, conn)
	for _, kind := range []wire.Kind{wire.Ask, wire.Append, wire.SnapBegin, wire.Scrub, wire.Witness, wire.Fetch,
		wire.LeasePing, wire.Raft} {
		if m := c.ask(&wire.Message{Kind: kind}); m.Code != wire.BadRequest {
			t.Errorf("frame kind %d: got %+v, want a rejection", kind, m)
		}
	}
	if m := c.askServed(&wire.Message{Kind: wire.Get, Record: shard.Record{ID: idsOf(0, 1)[0]}}); m.Result != shard.Missing {
		t.Errorf("get: got %+v, want no user", m)
	}

	debug := callWith(t, at, issued(t, ca, "test/debug/ada", now, aYear))
	fmt.Fprintln(debug, "CONNS")
	if text, _ := bufio.NewReader(debug).ReadString('\n'); !strings.Contains(text, `"caller":"client shop"`) {
		t.Errorf("CONNS: got %s, want the client under the name in its certificate", text)
	}
}

// Only the client of docs/internals/wire.md may give a version that is not supported.
func TestHelloOfAnOldProtocolIsRefused(t *testing.T) {
	node := startCluster(t)[0]

	for _, versions := range [][2]uint64{{7, 7}, {3, 7}, {7, 11}, {3, 11}} {
		for _, role := range []string{shard.RoleClient, shard.RoleGateway, shard.RoleNode} {
			conn, err := net.Dial("tcp", node.Config.Listen)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			g := bus.Handshake(&node.Node)
			g.Least, g.Most, g.Role, g.Name = versions[0], versions[1], role, "db-1"
			c := newClient(t, conn)
			c.codec = c.codec.As(wire.SimpleVersion)
			got := c.ask(&wire.Message{Kind: wire.Hello, ID: 1, Greeting: peer.Say(g)})

			if versions == [2]uint64{7, 7} && role == shard.RoleClient {
				if got.Kind != wire.Welcome {
					t.Errorf("the documented client: got %+v, want a welcome", got)
				}
				continue
			}
			want := fmt.Sprintf("the other side supports %d to %d", g.Least, g.Most)
			if got.Code != peer.CodeOf(shard.OtherVersion) || !strings.Contains(got.Text, want) {
				t.Errorf("a %s with %v: got code %d with %q, want the version error", role, versions, got.Code, got.Text)
			}
		}
	}
}

func TestWritesOfDirectClientsAreValidated(t *testing.T) {
	node := startCluster(t)[0]
	conn, err := net.Dial("tcp", node.Config.Listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := newClient(t, conn)
	c.ahead = greetAs(t, conn, node, shard.RoleClient, "shop").Clock - host.Clock()

	type message = wire.Message
	for want, spoil := range map[string]func(*message){
		"belongs to shard 1":    func(m *message) { m.Record.ID = idsOf(1, 1)[0] },
		"belongs to shard 2":    func(m *message) { m.Op, m.Record = shard.Delete, shard.Record{ID: idsOf(2, 1)[0]} },
		"only letters":          func(m *message) { m.Record.ID = "a/b" },
		"in UTF-8":              func(m *message) { m.Record.Name = "\xff" },
		"name and email":        func(m *message) { m.Record.Name = strings.Repeat("n", shard.MaxText+1) },
		"without white space":   func(m *message) { m.Record.Attributes = `{"a": 1}` },
		"expected a request id": func(m *message) { m.Request = shard.RequestID{} },
		"found 0x10":            func(m *message) { m.Fields = shard.HasCreated },
		"patch of the":          func(m *message) { m.Op, m.Fields = shard.Update, shard.HasAttributes },
		"creation time":         func(m *message) { m.Record.Created = 5 },
		"only the id":           func(m *message) { m.Op = shard.Delete },
		"expected a deadline":   func(m *message) { m.Deadline += int64(time.Hour) },
	} {
		m := validCreate()
		spoil(m)
		if got := c.ask(m); got.Code != wire.BadRequest || !strings.Contains(got.Text, want) {
			t.Errorf("got code %d with %q, want a bad request with %q", got.Code, got.Text, want)
		}
	}

	if got := c.askServed(validCreate()); got.Result != shard.Created {
		t.Errorf("valid create: got %+v", got)
	}
}

func TestABriefOutcomeHasTheVersionButNoTexts(t *testing.T) {
	c := connect(t, startCluster(t)[0])

	for i, fields := range []uint8{0, shard.Brief} {
		m := write(idsOf(0, 2)[i], shard.Create, byte(i+1))
		m.Fields, m.Record.Name = fields, "Ada"
		got := c.askServed(m)
		if got.Result != shard.Created || got.Record.LSN != uint64(i+1) || (got.Record.Name == "") != (fields != 0) {
			t.Errorf("with the fields %#x: got %+v", fields, got)
		}
		if got := c.askServed(&wire.Message{Kind: wire.Get, ID: 9, Record: shard.Record{ID: m.Record.ID}}); got.Record.Name != "Ada" {
			t.Errorf("with the fields %#x: stored %+v", fields, got.Record)
		}
	}
}

func TestAGatewayCanOnlyDeleteInTheWrongShard(t *testing.T) {
	nodes := startCluster(t)
	stray := shard.Record{ID: idsOf(1, 1)[0]}

	for _, node := range nodes[:2] { // the leader of shard 0, and the backup that relays to it
		c := connect(t, node)
		for _, m := range []wire.Message{{Kind: wire.Get}, {Kind: wire.Write, Op: shard.Create},
			{Kind: wire.Write, Op: shard.Update}, {Kind: wire.Write, Op: shard.Replace}} {
			m.ID, m.Record = 2, stray
			if got := c.ask(&m); got.Code != wire.BadRequest || got.Text != "the id belongs to shard 1, not 0" {
				t.Errorf("kind %d, operation %d: got code %d with %q, want a bad request", m.Kind, m.Op, got.Code, got.Text)
			}
		}

		removal := write(stray.ID, shard.Delete, 3)
		removal.Shard = 0
		if got := c.askServed(removal); got.Result != shard.Missing {
			t.Errorf("delete: got %+v, want the replica's result", got)
		}
	}
}

func validCreate() *wire.Message {
	return &wire.Message{Kind: wire.Write, Op: shard.Create, Request: uuid.New(),
		Deadline: host.Clock() + shard.WriteLife, Record: shard.Record{ID: idsOf(0, 1)[0], Name: "Ada"}}
}

// A gateway of the last release does not measure its requests.
func TestABadRequestKeepsItsConnection(t *testing.T) {
	c := connect(t, startCluster(t)[0])

	for want, spoil := range map[string]func(*wire.Message){
		"at most 65536 bytes": func(m *wire.Message) { m.Record.Name = strings.Repeat("n", wire.MaxFrame/2) },
		"field edits":         func(m *wire.Message) { m.Edits = make([]shard.Edit, shard.MaxEdits+1) },
	} {
		m := validCreate()
		m.ID = 77
		spoil(m)
		if got := c.ask(m); got.ID != m.ID || got.Code != wire.BadRequest || !strings.Contains(got.Text, want) {
			t.Errorf("got id %d and code %d with %q, want a bad request with %q", got.ID, got.Code, got.Text, want)
		}
	}

	if got := c.askServed(validCreate()); got.Result != shard.Created {
		t.Errorf("valid create: got %+v", got)
	}
}
