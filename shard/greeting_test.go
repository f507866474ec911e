package shard

import (
	"encoding/hex"
	"strings"
	"testing"
)

// atGreeting returns the handshake of a process of the cluster with the nodes a, b and c.
func atGreeting(role, name string) Greeting {
	g := Greeting{Least: 3, Most: 4, Cluster: "tandem", Role: role, Name: name, Build: "v1", Incarnation: [16]byte{7},
		Names: []string{"a", "b", "c"}, Shards: 24}
	g.Ring = RingHash(g.Names)
	if role == RoleNode {
		g.Lease, g.Grace = 100*millisecond, 120*millisecond
	}
	return g
}

// Each mismatch is reported as the same kind on both sides, and its text gives both sides' values.
func TestHandshakeMismatches(t *testing.T) {
	ring := func(names ...string) func(g Greeting) Greeting {
		return func(g Greeting) Greeting { g.Names, g.Ring = names, RingHash(names); return g }
	}
	times := func(lease, grace int64) func(g Greeting) Greeting {
		return func(g Greeting) Greeting { g.Lease, g.Grace = lease*millisecond, grace*millisecond; return g }
	}
	for _, c := range []struct {
		what   string
		theirs func(g Greeting) Greeting
		role   string
		in     Misfit
		names  []string // substrings that the text must contain
	}{
		{"a neighbour", func(g Greeting) Greeting { return g }, RoleNode, "", nil},
		{"a gateway", func(g Greeting) Greeting { return g }, RoleGateway, "", nil},
		{"an older version", func(g Greeting) Greeting { g.Least, g.Most = 1, 3; return g }, RoleNode, "", nil},
		{"a newer version", func(g Greeting) Greeting { g.Least, g.Most = 4, 9; return g }, RoleNode, "", nil},
		{"too old a version", func(g Greeting) Greeting { return Greeting{Least: 1, Most: 2} }, RoleNode, OtherVersion,
			[]string{"3 to 4", "1 to 2"}},
		{"too new a version", func(g Greeting) Greeting { return Greeting{Least: 5, Most: 6} }, RoleNode, OtherVersion,
			[]string{"3 to 4", "5 to 6"}},
		{"another cluster", func(g Greeting) Greeting { g.Cluster = "other"; return g }, RoleGateway, OtherCluster,
			[]string{`"tandem"`, `"other"`}},
		{"another incarnation", func(g Greeting) Greeting { g.Incarnation[1] = 1; return g }, RoleNode,
			OtherIncarnation, []string{"07000000-0000-0000-0000-000000000000", "07010000-"}},
		{"another incarnation, of a gateway", func(g Greeting) Greeting { g.Incarnation[1] = 1; return g }, RoleGateway,
			OtherIncarnation, []string{"07000000-0000-0000-0000-000000000000", "07010000-"}},
		{"no incarnation yet", func(g Greeting) Greeting { g.Incarnation = [16]byte{}; return g }, RoleNode, "", nil},
		{"another order", ring("b", "a", "c"), RoleNode, OtherRing, []string{"a,b,c"}},
		{"another order, of a gateway", ring("b", "a", "c"), RoleGateway, OtherRing, []string{"a,b,c"}},
		{"an extra node", ring("a", "b", "c", "d"), RoleNode, OtherRing, nil},
		{"a gateway with fewer nodes", ring("a", "b"), RoleGateway, OtherRing, nil},
		{"other shards", func(g Greeting) Greeting { g.Shards = 48; return g }, RoleGateway, OtherShards,
			[]string{"24", "48"}},
		{"a lease longer than the grace here", times(1000, 1200), RoleNode, "", nil},
		{"a gateway has no lease", times(0, 0), RoleGateway, "", nil},
		{"an unknown role", func(g Greeting) Greeting { g.Role = "king"; return g }, RoleNode, OtherName, []string{"king"}},
		{"a node that is not in the ring", func(g Greeting) Greeting { g.Name = "d"; return g }, RoleNode, OtherName,
			[]string{"a,b,c", "d"}},
		{"itself", func(g Greeting) Greeting { g.Name = "a"; return g }, RoleNode, OtherName, []string{"node a"}},
		{"a gateway with a node's name", func(g Greeting) Greeting { g.Name = "a"; return g }, RoleGateway, "", nil},
	} {
		mine, theirs := atGreeting(RoleNode, "a"), c.theirs(atGreeting(c.role, "b"))
		in, text := Fits(mine, theirs, "")
		back, backText := Fits(theirs, mine, "")
		if in != c.in {
			t.Errorf("%s: got mismatch %q (%s), want %q", c.what, in, text, c.in)
		}
		if (text == "") != (in == "") {
			t.Errorf("%s: got mismatch %q with the text %q, want both or neither", c.what, in, text)
		}
		if c.in != OtherName && back != c.in {
			t.Errorf("%s, on the other side: got mismatch %q (%s), want %q", c.what, back, backText, c.in)
		}
		for _, want := range c.names {
			if !strings.Contains(text+backText, want) {
				t.Errorf("%s: neither %q nor %q names %s", c.what, text, backText, want)
			}
		}
	}
}

// The process at a dialled address must be the configured node, not another node or a gateway.
func TestDialledProcessMustBeTheConfiguredNode(t *testing.T) {
	for _, mine := range []Greeting{atGreeting(RoleNode, "a"), atGreeting(RoleGateway, "127.0.0.1:8080")} {
		if in, text := Fits(mine, atGreeting(RoleNode, "b"), "b"); in != "" {
			t.Errorf("the configured node: got mismatch %q (%s), want none", in, text)
		}
		in, text := Fits(mine, atGreeting(RoleNode, "c"), "b")
		if in != OtherName {
			t.Errorf("another node: got mismatch %q, want OtherName", in)
		}
		if want := "expected the node b at that address, found the node c"; !strings.Contains(text, want) {
			t.Errorf("another node: got the text %q, want %q", text, want)
		}
		if in, _ := Fits(mine, atGreeting(RoleGateway, "b"), "b"); in != OtherName {
			t.Errorf("a gateway: got mismatch %q, want OtherName", in)
		}
	}
}

// An incarnation is a deterministic version 5 UUID of the founders, their order and the initial views.
func TestIncarnation(t *testing.T) {
	one := Incarnation([]uint64{1<<16 | 1, 1<<16 | 2, 1<<16 | 3}, nil)
	if got := hex.EncodeToString(one[:]); got != "e81b49f627925bf8887c13302040e055" {
		t.Errorf("got incarnation %s, want the one that earlier releases compute", got)
	}
	if one[6]>>4 != 5 || one[8]>>6 != 2 {
		t.Errorf("%x is not a version 5 UUID", one)
	}
	for _, other := range [][]uint64{{1<<16 | 2, 1<<16 | 1, 1<<16 | 3}, {1<<16 | 1, 1<<16 | 2},
		{2<<16 | 1, 1<<16 | 2, 1<<16 | 3}, nil} {
		if Incarnation(other, nil) == one {
			t.Errorf("the different founders %v give the same incarnation", other)
		}
	}
	led := Incarnation([]uint64{1, 2, 3}, []View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}})
	if led == Incarnation([]uint64{1, 2, 3}, []View{{Epoch: 1, Leader: 1, Backup: 0, InSync: true}}) {
		t.Error("different initial leaders give the same incarnation")
	}
	if Incarnation(nil, nil) != [16]byte{} {
		t.Error("got an incarnation without founders, want zero")
	}
}

// The ring hash depends on the order of the names.
func TestRingHashDependsOnOrder(t *testing.T) {
	if RingHash([]string{"db-0", "db-1", "db-2"}) != 0xf32a345b60dc6f57 { // the value in the example of package wire
		t.Errorf("got hash %x, want f32a345b60dc6f57", RingHash([]string{"db-0", "db-1", "db-2"}))
	}
	if RingHash([]string{"a", "b"}) == RingHash([]string{"b", "a"}) {
		t.Error("two orders of the same names have the same hash")
	}
}

func TestChooseCluster(t *testing.T) {
	x, y, z, none := [16]byte{1}, [16]byte{2}, [16]byte{3}, [16]byte{}
	for _, c := range []struct {
		what   string
		said   [][16]byte
		chosen [16]byte
		waited bool
		want   [16]byte
	}{
		{"no node has responded", [][16]byte{none, none, none}, none, true, none},
		{"all agree", [][16]byte{x, x, x}, none, false, x},
		{"one has responded", [][16]byte{none, x, none}, none, false, none},
		{"one has responded, after the wait", [][16]byte{none, x, none}, none, true, x},
		{"two of three", [][16]byte{none, x, x}, none, false, x},
		{"two of four are no majority", [][16]byte{none, x, x, none}, none, false, none},
		{"a foreign node among them", [][16]byte{x, y, x}, none, false, x},
		{"a foreign node is the first to respond", [][16]byte{none, y, none}, none, false, none},
		{"a tie", [][16]byte{none, y, x}, none, true, none},
		{"all different", [][16]byte{z, y, x}, none, true, none},
		{"a plurality of five", [][16]byte{z, y, x, x, none}, none, true, x},
		{"two and two of five", [][16]byte{y, y, x, x, z}, none, true, none},
		{"the first two are beaten", [][16]byte{y, z, x, x, none}, none, true, x},
		{"a choice stays", [][16]byte{y, y, x, x, z}, z, true, z},
		{"a choice stays when all are gone", [][16]byte{none, none, none}, x, true, x},
		{"a choice stays against one", [][16]byte{none, none, y}, x, true, x},
		{"a choice stays against a majority", [][16]byte{y, y, x}, x, true, x},
		{"a choice stays against all", [][16]byte{y, y, y}, x, true, x},
	} {
		if got := ChooseCluster(c.said, c.chosen, c.waited); got != c.want {
			t.Errorf("%s: chosen %v, want %v", c.what, got[0], c.want[0])
		}
	}
}

// Once the nodes have changed, the later of the two rosters replaces the configured names.
func TestHandshakesWithRosters(t *testing.T) {
	added := Roster{Revision: 1, Slots: []Slot{{Name: "a", Status: SlotActive}, {Name: "b", Status: SlotActive},
		{Name: "c", Status: SlotActive}, {Name: "d", Status: SlotJoining}}}
	drained := Roster{Revision: 9, Slots: []Slot{added.Slots[0], {}, added.Slots[2], added.Slots[3]}}

	for _, c := range []struct {
		what         string
		mine, theirs Roster
		role, name   string
		ring, most   uint64
		want         Misfit
	}{
		{"a joining node that was added", added, Roster{}, RoleNode, "d", JoiningRing, 4, ""},
		{"a joining node that was not added", added, Roster{}, RoleNode, "e", JoiningRing, 4, OtherName},
		{"a joining node before the first change", Roster{}, Roster{}, RoleNode, "d", JoiningRing, 4, OtherName},
		{"a node that was added while this one was down", Roster{}, added, RoleNode, "d", JoiningRing, 4, ""},
		{"a drained node with its old roster", drained, added, RoleNode, "b", 7, 4, OtherName},
		{"a drained node that knows it", added, drained, RoleNode, "b", 7, 4, OtherName},
		{"a gateway with other nodes", added, Roster{}, RoleGateway, "g", 7, 4, ""},
		{"the same before the first change", Roster{}, Roster{}, RoleGateway, "g", 7, 4, OtherRing},
	} {
		mine, theirs := atGreeting(RoleNode, "a"), atGreeting(c.role, c.name)
		mine.Roster = c.mine
		theirs.Roster, theirs.Ring, theirs.Most = c.theirs, c.ring, c.most

		if got, text := Fits(mine, theirs, ""); got != c.want {
			t.Errorf("%s: got %q (%s), want %q", c.what, got, text, c.want)
		}
	}

	mine, foreign := atGreeting(RoleNode, "a"), atGreeting(RoleNode, "d")
	foreign.Roster, foreign.Incarnation = added, [16]byte{8}
	if got, _ := Fits(mine, foreign, ""); got != OtherIncarnation {
		t.Errorf("the roster of another cluster: got %q, want %q", got, OtherIncarnation)
	}
}

func TestOnlyANewNodeThatFitsAwaitsAdd(t *testing.T) {
	resized := Roster{Revision: 1, Slots: []Slot{{Name: "a", Status: SlotActive}}}

	for what, c := range map[string]struct {
		change func(*Greeting)
		want   bool
	}{
		"new":             {func(*Greeting) {}, true},
		"another cluster": {func(g *Greeting) { g.Cluster = awaitsAdd }, false},
		"other shards":    {func(g *Greeting) { g.Shards++ }, false},
		"a name in use":   {func(g *Greeting) { g.Name = "a" }, false},
		"a former member": {func(g *Greeting) { g.Incarnation = atGreeting(RoleNode, "a").Incarnation }, false},
	} {
		for _, roster := range []Roster{{}, resized} {
			mine, theirs := atGreeting(RoleNode, "a"), atGreeting(RoleNode, "e")
			mine.Roster = roster
			theirs.Ring, theirs.Incarnation = JoiningRing, [16]byte{}
			c.change(&theirs)

			in, text := Fits(mine, theirs, "")
			if in == "" {
				t.Errorf("%s, roster %d: the node fits, want a rejection", what, roster.Revision)
			}
			if got := AwaitsAdd(text); got != c.want {
				t.Errorf("%s, roster %d: AwaitsAdd(%q) is %t, want %t", what, roster.Revision, text, got, c.want)
			}
		}
	}
}

func TestANodeFromBeforeARecoveryIsRejected(t *testing.T) {
	gateway := Greeting{Role: RoleGateway, Incarnation: [16]byte{1}, Recovered: 5}
	if got, _ := Fits(gateway, Greeting{Role: RoleNode, Incarnation: gateway.Incarnation}, ""); got != OtherStore {
		t.Errorf("got %q, want %q", got, OtherStore)
	}
}

func TestOnlyARecoveredNodeAtAPeersAddressLeavesAStoreOut(t *testing.T) {
	original := Greeting{Most: NewestVersion, Role: RoleNode, Name: "db-1", Incarnation: [16]byte{1}}
	recovered := Greeting{Most: NewestVersion, Role: RoleNode, Name: "db-0", Incarnation: [16]byte{1}, Recovered: 5}
	for dialled, want := range map[string]bool{"db-0": true, "": false} {
		if got := IsLeftOutBy(&original, &recovered, dialled); got != want {
			t.Errorf("after dialling %q: got %v, want %v", dialled, got, want)
		}
		if got, _ := Fits(original, recovered, dialled); got != OtherName {
			t.Errorf("after dialling %q: got %q, want %q", dialled, got, OtherName)
		}
	}
}
