package main

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/status"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/peer"
)

const aYear = 365 * 24 * time.Hour

// issued returns a certificate for the identity who ("cluster/role/name"), signed by ca.
func issued(t *testing.T, ca certs.Pair, who string, from time.Time, life time.Duration) certs.Pair {
	t.Helper()
	id, err := shard.ReadIdentity([]string{"tandem://" + who})
	if err != nil {
		t.Fatal(err)
	}
	p, err := certs.Issue(ca, certs.Wanted{Who: id, Life: life}, from)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func authorityFor(t *testing.T) certs.Pair {
	t.Helper()
	ca, err := certs.NewAuthority("test", time.Now().Add(-time.Hour), 10*aYear)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func writeCerts(t *testing.T, ca, p certs.Pair) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string][]byte{certs.CAName: ca.Cert, certs.CertName: p.Cert, certs.KeyName: p.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// callWith connects to a node over TLS, presenting the certificate shown unless it is empty.
func callWith(t *testing.T, address string, shown certs.Pair) net.Conn {
	t.Helper()
	c := &tls.Config{InsecureSkipVerify: true}
	if shown.Cert != nil {
		pair, err := tls.X509KeyPair(shown.Cert, shown.Key)
		if err != nil {
			t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	conn, err := tls.Dial("tcp", address, c)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	t.Cleanup(func() { conn.Close() })
	return conn
}

// greetAs sends a handshake with the given role and name on conn, and returns the response.
func greetAs(t *testing.T, conn net.Conn, wiring *bus.Wiring, role, name string) *wire.Message {
	t.Helper()
	g := bus.Handshake(&wiring.Node)
	g.Role, g.Name = role, name
	if role != shard.RoleNode {
		g.Lease, g.Grace, g.Member = 0, 0, 0
	}
	return newClient(t, conn).ask(&wire.Message{Kind: wire.Hello, ID: 1, Greeting: peer.Say(g)})
}

// TestCertificateRolesAreEnforced checks each cell of the table in SECURITY.md by connecting to a node of a TLS
// cluster. It also checks that the cluster works.
func TestCertificateRolesAreEnforced(t *testing.T) {
	ca, other, now := authorityFor(t), authorityFor(t), time.Now()
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].Certs = writeCerts(t, ca, issued(t, ca, fmt.Sprint("test/node/db-", i), now, aYear))
	}
	wirings := startConfigured(t, configs, listeners)
	at := configs[0].Listen
	gateway, debug := issued(t, ca, "test/gateway/gw", now, aYear), issued(t, ca, "test/debug/ada", now, aYear)
	second := issued(t, ca, "test/node/db-1", now, aYear)
	for _, c := range []struct {
		what       string
		shown      certs.Pair
		role, name string // claimed in the handshake
		want       string // part of the rejection message, or "" if accepted
	}{
		{"a gateway", gateway, shard.RoleGateway, "gw", ""},
		{"no certificate", certs.Pair{}, shard.RoleGateway, "gw", "no certificate was presented"},
		{"another CA", issued(t, other, "test/gateway/gw", now, aYear), shard.RoleGateway, "gw",
			"unknown authority"},
		{"expired", issued(t, ca, "test/gateway/gw", now.Add(-time.Hour), time.Minute), shard.RoleGateway, "gw",
			"it expired at"},
		{"not yet valid", issued(t, ca, "test/gateway/gw", now.Add(time.Hour), aYear), shard.RoleGateway, "gw",
			"it is not valid before"},
		{"another cluster", issued(t, ca, "else/gateway/gw", now, aYear), shard.RoleGateway, "gw", `for cluster "else"`},
		{"a gateway as a node", gateway, shard.RoleNode, "db-1", "for the role gateway"},
		{"a person as a gateway", debug, shard.RoleGateway, "gw", "for the role debug"},
		{"a node as another one", second, shard.RoleNode, "db-2", "for node db-1, not db-2"},
		{"a node as a gateway", second, shard.RoleGateway, "db-1", "for the role node"},
	} {
		m := greetAs(t, callWith(t, at, c.shown), wirings[0], c.role, c.name)
		if c.want == "" && m.Kind != wire.Welcome || c.want != "" && (m.Code != wire.WrongCertificate ||
			!strings.Contains(m.Text, c.want)) {
			t.Errorf("%s: got %+v, want rejection %q (empty for a welcome)", c.what, m, c.want)
		}
	}
	for _, c := range []struct {
		what  string
		shown certs.Pair
		line  string
		want  string
	}{
		{"a person", debug, "STATUS", `"certificate":"tandem://test/node/db-0"`},
		{"a person", debug, "COUNT", `"leader":`},
		{"a node", second, "STATUS", `"started":true`},
		{"a gateway", gateway, "STATUS", `"started":true`},
		{"a gateway", gateway, "COUNT", "role gateway does not allow COUNT"},
		{"a gateway", gateway, "WAL 0 1 1", "role gateway does not allow WAL"},
		{"a gateway", gateway, "PURGE not/an/id", "invalid purge id"}, // passes the role check
		{"a person", debug, "PURGE p1", "only a certificate of the role gateway"},
		{"a node", second, "purge p1", "only a certificate of the role gateway"},
		{"a gateway", gateway, "NODES", `"revision":0`},
		{"a gateway", gateway, "MOVES", "[]"},
		{"a gateway", gateway, "CHANGE CANCEL", "no operation is running"}, // passes the role check
		{"a person", debug, "NODES", `"revision":0`},
		{"a person", debug, "CHANGE DRYRUN CANCEL", "only a certificate of the role gateway allows CHANGE"},
		{"a node", second, "change drain db-2", "only a certificate of the role gateway allows CHANGE"},
		{"a gateway", gateway, "INDEX LIST", `"enabled":false`},
		{"a gateway", gateway, "INDEX CREATE id", "unknown index"}, // passes the role check
		{"a person", debug, "INDEX LIST", `"enabled":false`},
		{"a person", debug, "index create email", "only a certificate of the role gateway allows INDEX CREATE"},
		{"a node", second, "INDEX DROP email", "only a certificate of the role gateway allows INDEX DROP"},
		{"a gateway of another cluster", issued(t, ca, "else/gateway/gw", now, aYear), "STATUS", "is for cluster"},
		{"expired", issued(t, ca, "test/debug/ada", now.Add(-time.Hour), time.Minute), "STATUS", "it expired at"},
		{"not yet valid", issued(t, ca, "test/debug/ada", now.Add(time.Hour), aYear), "STATUS", "it is not valid before"},
		{"another CA", issued(t, other, "test/debug/ada", now, aYear), "STATUS", "unknown authority"},
		{"no certificate", certs.Pair{}, "STATUS", "no certificate was presented"},
	} {
		var text string
		var err error
		eventually(t, "the node knows a Raft leader", func() bool {
			conn := callWith(t, at, c.shown)
			fmt.Fprintln(conn, c.line)
			text, err = bufio.NewReader(conn).ReadString('\n')
			return !strings.Contains(text, noMajority)
		})
		if err != nil || !strings.Contains(text, c.want) {
			t.Errorf("%s, %s: got %q, error %v; want it to contain %q", c.what, c.line, text, err, c.want)
		}
	}
	if text := line(t, wirings[0], "STATUS"); !strings.Contains(text, "TLS only") {
		t.Errorf("text command without TLS: got %s, want an error that TLS is required", text)
	}
	eventually(t, "the health check finds the node ready", func() bool {
		r, err := status.QueryReadiness(configs[0])
		if err != nil {
			t.Fatal(err)
		}
		return r.Ready
	})
	testEveryCommand(t, at, map[string]certs.Pair{"gateway": gateway, "debug": debug, "node": second})
	testRevocation(t, wirings[0], gateway)
}

// testEveryCommand sends each text command that HELP lists with the certificate of each role in shown. The expected
// roles repeat the table of package admin on purpose: a new command fails here until somebody has confirmed its roles.
func testEveryCommand(t *testing.T, address string, shown map[string]certs.Pair) {
	allowed := map[string][]string{}
	for roles, names := range map[string]string{
		"gateway debug node": "HELP,PING,READY,STATUS,SHARDS,REPAIR,NODES,OBSTACLES,MOVES,COPIES,INDEX LIST,INDEX SAMPLE," +
			"INDEX ESTIMATE,UNIQUE LIST,UNIQUE SAMPLE,PRIVATE LIST",
		"debug node": "CONNS,VIEW,WATCH,GET,COUNT,LIST,WAL,DIGEST,VERIFY,JUDGE",
		"gateway": "PURGE,INIT,CHANGE,REJOIN,FORGET,ALONE,PROMOTE,REVIVE,INDEX CREATE,INDEX DROP,UNIQUE CREATE,UNIQUE FORCE,UNIQUE DROP," +
			"PRIVATE ADD,PRIVATE REMOVE,TOKENS",
	} {
		for name := range strings.SplitSeq(names, ",") {
			allowed[name] = strings.Fields(roles)
		}
	}

	ask := func(role, line string) string {
		conn := callWith(t, address, shown[role])
		defer conn.Close()
		fmt.Fprintln(conn, line)
		text, err := bufio.NewReader(conn).ReadString('\n')
		if err != nil {
			t.Fatalf("%s, %s: %v", role, line, err)
		}
		return text
	}

	var help map[string]string
	if err := json.Unmarshal([]byte(ask("debug", "HELP")), &help); err != nil || len(help) != len(allowed) {
		t.Errorf("HELP lists %d commands, error %v; this test knows the roles of %d", len(help), err, len(allowed))
	}

	commandName := regexp.MustCompile(`^[A-Z]+( [A-Z]+)?`)
	for usage := range help {
		name := commandName.FindString(usage)
		for role := range shown {
			// The role is checked before the arguments, and no command accepts these, so nothing changes.
			text := ask(role, name+" x x x x")
			refused := strings.Contains(text, "certificate of the role") || strings.Contains(text, "nobody may")
			if refused == slices.Contains(allowed[name], role) {
				t.Errorf("%s, %s: got %s, want it allowed for exactly %v", role, name, text, allowed[name])
			}
		}
	}
}

// testRevocation checks that a connected client is limited to its role, and is disconnected when its certificate is
// revoked.
func testRevocation(t *testing.T, node *bus.Wiring, gateway certs.Pair) {
	conn := callWith(t, node.Config.Listen, gateway)
	if m := greetAs(t, conn, node, shard.RoleGateway, "gw"); m.Kind != wire.Welcome {
		t.Fatalf("got %+v, want a welcome", m)
	}
	c := newClient(t, conn)
	if m := c.ask(&wire.Message{Kind: wire.Append, Shard: 2}); m.Kind != wire.Error {
		t.Errorf("append by a gateway: got %+v, want an error", m)
	}
	pair, err := tls.X509KeyPair(gateway.Cert, gateway.Key)
	if err != nil {
		t.Fatal(err)
	}
	serial := pair.Leaf.SerialNumber.Text(16)
	if err = os.WriteFile(filepath.Join(node.Config.Certs, certs.RevokedName), []byte(serial), 0o600); err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = wire.ReadFrame(c.in, nil)
	}
	if late, is := err.(net.Error); is && late.Timeout() {
		t.Error("the connection stayed open after its certificate was revoked")
	}
	if m := greetAs(t, callWith(t, node.Config.Listen, gateway), node, shard.RoleGateway, "gw"); !strings.Contains(m.Text,
		"it is revoked") {
		t.Errorf("revoked certificate: got %+v, want a rejection", m)
	}
}

// If a dial reaches the wrong node, both sides report which certificate was wrong.
func TestDialToTheWrongNodeIsReportedOnBothSides(t *testing.T) {
	ca, now := authorityFor(t), time.Now()
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].Certs = writeCerts(t, ca, issued(t, ca, fmt.Sprint("test/node/db-", i), now, aYear))
	}
	wirings := startConfigured(t, configs, listeners)
	mine := func() shard.Greeting { return bus.Handshake(&wirings[1].Node) }
	c := peer.Dial(host.NewNames(configs[0].Listen, nil), time.Minute, mine, "db-2", wirings[1].Certs)
	if c.Err == nil || !strings.Contains(c.Err.Error(), "for node db-0, not db-2") {
		t.Errorf("got %v, want an error that names both nodes", c.Err)
	}
	eventually(t, "the dialled node reports the rejection", func() bool {
		refused := make(chan bus.Rejections, 1)
		wirings[0].Rejections <- refused
		return strings.Contains(fmt.Sprint(<-refused), "db-1 rejected this node: certificate tandem:")
	})
}
