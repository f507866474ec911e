package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/startup"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// query sends a text command to a node, and decodes the response.
func query[T any](t *testing.T, wiring *bus.Wiring, text string) T {
	t.Helper()

	var response T
	if got := line(t, wiring, text); json.Unmarshal([]byte(got), &response) != nil {
		t.Fatalf("%s: got %s, want a %T", text, got, response)
	}
	return response
}

// requestChange sends a CHANGE command once the node has a Raft leader. A busy machine can cause an election at any
// time, during which the command does nothing.
func requestChange(t *testing.T, wiring *bus.Wiring, text string) (result textapi.ChangeResult) {
	t.Helper()
	eventually(t, "the node is in contact with a majority", func() bool {
		result = query[textapi.ChangeResult](t, wiring, text)
		return result.Code != textapi.Unavailable
	})
	return result
}

// applyChange makes a change of the nodes, and returns its outcome. A busy machine may not agree on it in time. The
// change is then repeated, which is refused if it has taken effect meanwhile.
func applyChange(t *testing.T, wiring *bus.Wiring, change string) *textapi.Nodes {
	t.Helper()
	before := query[textapi.Nodes](t, wiring, "NODES").Revision
	planned := requestChange(t, wiring, "CHANGE DRYRUN "+change)

	var result textapi.ChangeResult
	attempts := 0
	eventually(t, "the nodes agree on "+change, func() bool {
		attempts++
		result = requestChange(t, wiring, "CHANGE "+change)
		return result.Code != textapi.Uncertain
	})
	if result.Applied {
		return result.After
	}

	isRepeat := attempts > 1 && result.Code == textapi.Refused
	if !isRepeat || planned.After == nil || query[textapi.Nodes](t, wiring, "NODES").Revision == before {
		t.Fatalf("%s: got %+v, want it applied", change, result)
	}
	return planned.After
}

// awaitChangeable waits until a dry run shows that the cluster can change its nodes.
func awaitChangeable(t *testing.T, wiring *bus.Wiring) {
	t.Helper()
	eventually(t, "the nodes can be changed", func() bool {
		return requestChange(t, wiring, "CHANGE DRYRUN ADD db-9 127.0.0.1:9").Error == ""
	})
}

// startChangeable starts a cluster that has enough shards for a fourth node, and returns its first node.
func startChangeable(t *testing.T) *bus.Wiring {
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].Shards = 12
	}
	node := startConfigured(t, configs, listeners)[0]
	awaitChangeable(t, node)

	return node
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func TestChangeIsRefusedWithItsCause(t *testing.T) {
	node := startChangeable(t)

	for text, want := range map[string][2]string{
		"CHANGE":                                    {textapi.Invalid, "expected CHANGE [DRYRUN]"},
		"CHANGE ADD db-3 nowhere":                   {textapi.Invalid, "expected host:port"},
		"CHANGE ADD db-1 127.0.0.1:9":               {textapi.Refused, "already has a node db-1"},
		"CHANGE ADD db-3 " + node.Config.Listen:     {textapi.Refused, "db-0"},
		"CHANGE DRAIN db-1":                         {textapi.Refused, "at least 3 nodes"},
		"CHANGE REPLACE db-7 db-3 127.0.0.1:9":      {textapi.Refused, "db-7"},
		"CHANGE ADDRESS db-7 127.0.0.1:9":           {textapi.Refused, "db-7"},
		"CHANGE ADDRESS db-1 " + node.Config.Listen: {textapi.Refused, "db-0"},
		"CHANGE CANCEL":                             {textapi.Refused, "no operation is running"},
	} {
		if got := requestChange(t, node, text); got.Code != want[0] || !strings.Contains(got.Error, want[1]) {
			t.Errorf("%s: got %+v, want %q", text, got, want)
		}
	}

	nodes := query[textapi.Nodes](t, node, "NODES")
	if nodes.Revision != 0 || nodes.Operation != nil || !slices.Equal(nodes.Ring, []string{"db-0", "db-1", "db-2"}) {
		t.Errorf("after refusals and dry runs: got %+v, want the founders unchanged", nodes)
	}
	want := textapi.Node{Name: "db-0", Address: node.Config.Listen, Status: "active", Member: true, Leads: 4, Backs: 4,
		Target: 8}
	if nodes.Nodes[0] != want {
		t.Errorf("got %+v, want %+v", nodes.Nodes[0], want)
	}
	if got := line(t, node, "MOVES"); got != "[]\n" {
		t.Errorf("MOVES: got %q, want an empty list", got)
	}
}

func TestAddOfANodeThatNeverStartsCanBeCancelled(t *testing.T) {
	node := startChangeable(t)
	address := listen(t).Addr().String()

	added := applyChange(t, node, "ADD db-3 "+address)
	if added.Operation.Joining != "db-3" || len(added.Operation.Moves) != 6 {
		t.Fatalf("got %+v, want an operation that moves 6 replicas to db-3", added)
	}
	nodes := query[textapi.Nodes](t, node, "NODES")
	if joiner := nodes.Nodes[3]; joiner.Member || joiner.Status != "joining" || nodes.Operation.Waiting == "" {
		t.Errorf("got %+v and %+v, want an operation that waits for db-3", joiner, nodes.Operation)
	}
	if got := requestChange(t, node, "CHANGE DRAIN db-1"); !strings.Contains(got.Error, "another operation") {
		t.Errorf("a second operation: got %+v, want a refusal", got)
	}

	applyChange(t, node, "CANCEL")
	eventually(t, "db-3 is gone and the store has its number", func() bool {
		nodes = query[textapi.Nodes](t, node, "NODES")
		identity, err := store.ReadIdentity(node.DB)
		return nodes.Operation == nil && len(nodes.Nodes) == 3 && err == nil && identity.Slot != nil
	})
}

func TestNodeThatNeverStartsCanBeSuperseded(t *testing.T) {
	node := startChangeable(t)

	for _, text := range []string{"REPLACE db-1 db-3 ", "REPLACE db-1 db-4 ", "REPLACE db-4 db-5 "} {
		got := applyChange(t, node, text+listen(t).Addr().String())
		if want := []string{"db-0", strings.Fields(text)[2], "db-2"}; !slices.Equal(got.Ring, want) {
			t.Fatalf("%s: got %+v, want the ring %v", text, got, want)
		}
	}

	applyChange(t, node, "CANCEL")
	eventually(t, "only the founders are left", func() bool {
		nodes := query[textapi.Nodes](t, node, "NODES")
		return nodes.Operation == nil && len(nodes.Nodes) == 3 && nodes.Ring[1] == "db-1"
	})
}

// The plan of a move relies on these sizes, also just after an import.
func TestShardSizeIncludesTheLatestWrites(t *testing.T) {
	node := startCluster(t)[0]
	gateway := connect(t, node)

	var written uint64
	for i := 0; written < 500_000; i++ {
		id := fmt.Sprint("user-", i)
		if s, _ := shard.ShardOf(node.Layout, id); s != 0 {
			continue
		}

		create := write(id, shard.Create, byte(written/15_000+1))
		create.Record.Name = strings.Repeat("n", 15_000)
		if a := gateway.askServed(create); a.Result != shard.Created {
			t.Fatalf("got %+v, want Created", a)
		}
		written += 15_000
		if written == 150_000 { // from here on, the shard has both a compressed file and a memtable
			if err := store.FlushShard(node.DB, 0); err != nil {
				t.Fatal(err)
			}
		}

		if got := query[[]status.Replica](t, node, "SHARDS")[0]; got.RawBytes < written {
			t.Fatalf("got %d bytes, %d before compression; want at least %d", got.Bytes, got.RawBytes, written)
		}
	}
}

// startJoiner runs a node with --join in this process. Like main, it repeats start-up once the node has learned its
// number.
func startJoiner(t *testing.T, c config.Config, l net.Listener) *bus.Wiring {
	members, self, err := config.Check(c)
	if err != nil {
		t.Fatal(err)
	}
	early := bus.NewWiring(bus.Node{Config: c, Layout: config.LayoutOf(c, members), Members: members, Self: self,
		Log: slog.New(slog.DiscardHandler)})

	recovered, err := listenAndOpen(early, listen(t), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = startup.Load(early, recovered); err == nil || !strings.Contains(err.Error(), "learned its number") {
		t.Fatalf("got %v, want a restart for the node's number", err)
	}
	store.Close(early.DB)

	wiring := startNode(t, c, l)
	if wiring == nil {
		t.FailNow()
	}
	return wiring
}

// After a node is replaced, the new node has its users. The old node rejects requests with the reason, and still
// reports its request counts.
func TestReplacedNodeHandsEverythingOver(t *testing.T) {
	configs, listeners := configsOf(t)
	for i := range configs {
		configs[i].Shards, configs[i].Lease, configs[i].Grace = 8, 500*time.Millisecond, 600*time.Millisecond
	}
	wirings := startConfigured(t, configs, listeners)
	first, old := wirings[0], wirings[2]
	awaitChangeable(t, first)

	id, s := "", 0
	for i := 0; s != 2; i++ { // db-2 leads shard 2
		id = fmt.Sprint("user-", i)
		s, _ = shard.ShardOf(first.Layout, id)
	}
	create := write(id, shard.Create, 1)
	create.Shard = 2
	if a := connect(t, old).askServed(create); a.Result != shard.Created {
		t.Fatalf("got %+v, want Created", a)
	}
	before, _ := status.Totals(&old.Replicas)
	gateway := connect(t, old)

	l := listen(t)
	applyChange(t, first, "REPLACE db-2 db-3 "+l.Addr().String())
	c := configs[0]
	c.Name, c.Listen, c.Data, c.Join = "db-3", l.Addr().String(), c.Data+"-3", "db-0="+c.Listen
	joiner := startJoiner(t, c, l)

	eventually(t, "the operation is over, and db-2 has dropped its replicas", func() bool {
		return query[textapi.Nodes](t, first, "NODES").Operation == nil && line(t, old, "SHARDS") == "[]\n" &&
			bus.Drained(&old.Node)
	})
	if got := line(t, joiner, "GET "+id); joiner.Self != 3 || !strings.Contains(got, `"name":"name 1"`) {
		t.Errorf("the new node has number %d and responds %s; want 3, and the user", joiner.Self, got)
	}

	for text, want := range map[string]string{
		"READY":             "has been drained",
		"NODES":             "has been drained",
		"GET " + id:         "holds no replica of shard 2",
		"CHANGE DRAIN db-1": textapi.Unavailable,
		"STATUS":            fmt.Sprintf(`"write":%d`, before.Write),
	} {
		if got := line(t, old, text); !strings.Contains(got, want) || before.Write == 0 {
			t.Errorf("%s on the drained node: got %s, want it to contain %q", text, got, want)
		}
	}

	a := gateway.ask(&wire.Message{Kind: wire.Get, ID: 2, Shard: 2, Deadline: host.Clock() + int64(time.Minute),
		Record: shard.Record{ID: id}})
	if a.Code != wire.NotHere {
		t.Errorf("get on the drained node: got %+v, want NotHere", a)
	}

	// A later node may be named db-2 again, so a peer that still dials the old address must be turned away.
	for _, role := range []string{shard.RoleNode, shard.RoleGateway} {
		greeting := bus.Handshake(&first.Node)
		greeting.Role, greeting.Roster = role, shard.Roster{}
		conn := peer.Dial(host.NewNames(old.Config.Listen, nil), time.Minute, func() shard.Greeting { return greeting },
			"db-2", first.Certs)
		if conn.Err == nil || !strings.Contains(conn.Err.Error(), "has been drained") {
			t.Errorf("a %s dials the drained node: got the error %v, want a rejection", role, conn.Err)
		}
	}
	if replaced := bus.Handshake(&first.Node).Replaced; !slices.Contains(replaced, old.Member) {
		t.Errorf("db-0 rejects the stores %x when it dials, want %x among them", replaced, old.Member)
	}
}
