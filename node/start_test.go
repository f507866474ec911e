package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/startup"
	"tandem/node/status"
	"tandem/shard"
	"tandem/wire"
)

// testLayout has few shards, because the time that RocksDB takes to create them grows with the square of their number.
// Each node still leads several.
var testLayout = shard.Layout{Nodes: 3, Shards: 6}

// idsOf returns n user IDs that belong to shard s.
func idsOf(s, n int) []string { return nodetest.IDsIn(testLayout, s, n) }

// configsOf returns the configurations of three nodes on free ports, and their listeners. The timeouts are the longest
// allowed, because the nodes would otherwise declare each other dead on a busy machine. No test here covers failure
// detection.
func configsOf(t testing.TB) ([]config.Config, []net.Listener) {
	configs, listeners, names := make([]config.Config, 3), make([]net.Listener, 3), make([]string, 3)
	for i := range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		listeners[i], names[i] = l, fmt.Sprintf("db-%d=%s", i, l.Addr())
	}
	for i, l := range listeners {
		dir, err := os.MkdirTemp("", "tandem") // TestMain removes it, once the node is gone
		if err != nil {
			t.Fatal(err)
		}
		configs[i] = config.Config{Name: fmt.Sprintf("db-%d", i), Listen: l.Addr().String(), Data: filepath.Join(dir, "data"),
			Nodes: strings.Join(names, ","), Found: true, Cluster: "test", Shards: testLayout.Shards,
			CacheMB: 8, BufferedMB: 64, BufferedPerConnMB: 8,
			WalKeepMB: 64, WitnessMB: 64, RepairMB: 16, ScrubMB: 8, Lease: 9 * time.Second, Grace: 10 * time.Second,
			PeerTimeout: 10 * time.Second, SlowDisk: 10 * time.Second,
			HandoverTimeout: time.Second, MaxConnections: 256}
	}
	return configs, listeners
}

// startCluster runs three nodes in this process, on free ports.
func startCluster(t testing.TB) []*bus.Wiring {
	configs, listeners := configsOf(t)
	return startConfigured(t, configs, listeners)
}

func TestNewClusterActivatesNewestProtocol(t *testing.T) {
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].AloneAfter = "0" // without witnesses too
	}

	for _, node := range startConfigured(t, configs, listeners) {
		eventually(t, "the newest protocol is active", func() bool { return node.State.Load().Version == wire.Most })
	}
}

func startConfigured(t testing.TB, configs []config.Config, listeners []net.Listener) []*bus.Wiring {
	wirings, started := make([]*bus.Wiring, 3), make(chan *bus.Wiring)
	for i, l := range listeners {
		go func() { started <- startNode(t, configs[i], l) }()
	}
	for range wirings {
		wiring := <-started
		if wiring == nil {
			t.FailNow()
		}
		wirings[wiring.Self] = wiring
	}

	// During bootstrap, each shard briefly has a view without an in-sync backup, before its initial leader takes over
	// again.
	for _, wiring := range wirings {
		isUnsettled := func(r status.Replica) bool {
			shouldLead := shard.InitialView(testLayout, r.Shard).Leader == wiring.Self
			return r.Error != "" || !r.InSync || (r.Role == bus.RoleLeader) != shouldLead
		}
		eventually(t, "the views have settled", func() bool {
			return !slices.ContainsFunc(status.Replicas(&wiring.Node, &wiring.Replicas), isUnsettled)
		})
	}
	return wirings
}

// startNode runs a node in this process, as main does. It returns nil on failure.
func startNode(t testing.TB, c config.Config, l net.Listener) *bus.Wiring {
	members, self, err := config.Check(c)
	if err != nil {
		t.Error(err)
		return nil
	}
	layout := config.LayoutOf(c, members)
	early := bus.NewWiring(bus.Node{Config: c, Layout: layout, Members: members, Self: self,
		Log: slog.New(slog.DiscardHandler)})

	recovered, err := listenAndOpen(early, l, nil)
	if err != nil {
		t.Error(err)
		return nil
	}

	loaded, err := startup.Load(early, recovered)
	if err != nil {
		t.Error(err)
		return nil
	}
	startLoops(loaded)
	return loaded.Wiring
}

func TestEarlyClientMustReconnectWhenTheNodeOpens(t *testing.T) {
	configs, listeners := configsOf(t)
	started := make(chan *bus.Wiring)
	go func() { started <- startNode(t, configs[0], listeners[0]) }()
	members, self, err := config.Check(configs[0])
	if err != nil {
		t.Fatal(err)
	}
	early := connect(t, bus.NewWiring(bus.Node{Config: configs[0], Layout: testLayout, Members: members, Self: self}))
	if m := early.ask(&wire.Message{Kind: wire.Get, ID: 2, Record: shard.Record{ID: "13AE742"}}); m.Kind != wire.Error ||
		m.Code != wire.Unavailable {
		t.Fatalf("before the node has started: got %+v, want Unavailable", m)
	}
	for i := 1; i < 3; i++ {
		go func() { started <- startNode(t, configs[i], listeners[i]) }()
	}
	if m := early.hear(); m.Kind != wire.Error || m.Code != wire.Unavailable || !strings.Contains(m.Text, "reconnect") {
		t.Errorf("got %+v, want a request to reconnect", m)
	}
	if _, err := wire.ReadFrame(early.in, nil); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want EOF on a connection from before the node opened its data", err)
	}
	for range configs {
		if <-started == nil {
			t.FailNow()
		}
	}
}

// A text connection that was opened before the node opened its data does not crash the node, and is served from that
// data once it is open.
func TestEarlyTextConnectionIsServedOnceTheNodeOpens(t *testing.T) {
	configs, listeners := configsOf(t)
	started := make(chan *bus.Wiring)
	go func() { started <- startNode(t, configs[0], listeners[0]) }()
	early, err := net.Dial("tcp", configs[0].Listen)
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()
	_ = early.SetDeadline(time.Now().Add(time.Minute))
	in := bufio.NewReader(early)
	ask := func(line, want string) {
		t.Helper()
		fmt.Fprintln(early, line)
		if got, err := in.ReadString('\n'); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: got %s, error %v; want it to contain %s", line, got, err, want)
		}
	}
	lines := []string{"WAL 0 1 5", "DIGEST 0", "GET 13AE742", "COUNT", "LIST 0 1", "VIEW", "WATCH"}
	for _, line := range lines {
		ask(line, "has not opened its data yet")
	}
	ask("CONNS", `"open":1`)
	for i := 1; i < 3; i++ {
		go func() { started <- startNode(t, configs[i], listeners[i]) }()
	}
	for range configs {
		if <-started == nil {
			t.FailNow()
		}
	}
	for i, want := range []string{"no write with LSN 1 yet", `"users":0`, "no user has the id", `"leader":0`, "[]", `"epoch":`,
		`"watching"`} {
		ask(lines[i], want)
	}
}
