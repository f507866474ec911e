package shard

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// founded returns the topology of a new cluster with the nodes db-0, db-1 and so on.
func founded(nodes, shards int) Topology {
	var slots []Slot
	for node := range nodes {
		slots = append(slots, Slot{Name: fmt.Sprint("db-", node), Address: fmt.Sprint("host:", node), Status: SlotActive})
	}
	return FoundingTopology(Layout{Nodes: nodes, Shards: shards}, slots)
}

// viewsAt returns the views in which every shard is in sync on its pair.
func viewsAt(pairs [][2]int) []View {
	var views []View
	for _, pair := range pairs {
		views = append(views, View{Epoch: 1, Leader: pair[0], Backup: pair[1], InSync: true})
	}
	return views
}

// coverSize returns how many nodes Cover uses, after checking that each can serve its shards.
func coverSize(t *testing.T, views []View, down []bool, rejected map[[2]int]bool, turn int) int {
	t.Helper()
	nodes, err := Cover(Layout{}, views, down, rejected, turn)
	if err != nil {
		t.Fatalf("views %v, down %v: %v", views, down, err)
	}

	used := uint64(0)
	for s, node := range nodes {
		if !HasRole(views[s], node) || down[node] || rejected[[2]int{node, s}] {
			t.Fatalf("views %v, down %v: node %d cannot serve shard %d", views, down, node, s)
		}
		used |= 1 << node
	}
	return bits.OnesCount64(used)
}

// checkIntent makes those of Begin's checks that need only the topology.
func checkIntent(t *Topology, in Intent) error { return cmp.Or(checkIdle(t, in), checkNodes(t, in)) }

// carryOut plans an operation and makes its moves one by one, as the planner does. It checks the number of moves, how
// many nodes Cover uses after each move, and the resulting placement.
func carryOut(t *testing.T, before Topology, in Intent) Topology {
	t.Helper()
	shards := len(before.Targets)
	what := fmt.Sprintf("%d shards on the ring %v, %+v", shards, before.Ring, in)
	if err := checkIntent(&before, in); err != nil {
		t.Fatalf("%s: %v", what, err)
	}

	kept := fmt.Sprint(before)
	planned := Plan(before, in)
	if fmt.Sprint(before) != kept {
		t.Fatalf("%s: Plan modified its argument", what)
	}

	views := viewsAt(before.Targets)
	bound := len(NamesOf(planned.Slots))/2 + 1
	moves := Moves(&planned, views)
	for i, m := range moves {
		if next := Moves(&planned, views); !slices.Contains(next, m) || len(next) != len(moves)-i {
			t.Fatalf("%s: after %d of the moves %v, got the remaining moves %v", what, i, moves, next)
		}

		down := make([]bool, len(planned.Slots))
		if got := coverSize(t, views, down, map[[2]int]bool{{m.From, m.Shard}: true}, i); got > bound {
			t.Fatalf("%s: during the move %+v a count needs %d nodes, want at most %d", what, m, got, bound)
		}

		views[m.Shard] = View{Leader: PeerIn(views[m.Shard], m.From), Backup: m.To, InSync: true}
		for node := range down {
			down[node] = true
			if got := coverSize(t, views, down, nil, i); got > bound {
				t.Fatalf("%s: after the move %+v, with node %d down, a count needs %d nodes, want at most %d", what, m, node,
					got, bound)
			}
			down[node] = false
		}
	}

	// Adding or draining a node must move at least as many replicas as one node holds in the larger cluster. A
	// replacement moves exactly the replaced node's replicas.
	least := 2 * float64(shards) / float64(max(len(before.Ring), len(planned.Ring)))
	if in.Kind != AddNode {
		least = float64(replicasOn(before.Targets, SlotOf(before.Slots, in.Leaving)))
	}
	limit := 1.5 * least
	switch {
	case in.Kind == ReplaceNode:
		limit = least
	case in.Kind == DrainNode && before.Revision == 0 && len(before.Ring) >= 10 && shards%len(before.Ring) != 0:
		// In a new cluster, the edges that have an extra shard are adjacent. A drain also moves shards to even that
		// out, so allow more moves.
		limit = 1.75 * least
	}
	if len(moves) != planned.Operation.Replicas || float64(len(moves)) > limit {
		t.Errorf("%s: got %d moves and announced %d, want the same, and at most %.1f", what, len(moves),
			planned.Operation.Replicas, limit)
	}

	after := Finish(planned)
	after.Revision++
	checkSpread(t, what, after, views)
	return after
}

func replicasOn(pairs [][2]int, node int) (replicas int) {
	for _, pair := range pairs {
		if slices.Contains(pair[:], node) {
			replicas++
		}
	}
	return replicas
}

// checkSpread checks that the shards are on their targets, and that those are spread evenly over the edges of the ring.
func checkSpread(t *testing.T, what string, after Topology, views []View) {
	t.Helper()
	nodes := len(after.Ring)
	perEdge := make([]int, nodes)
	for s, target := range after.Targets {
		edge := slices.Index(after.Ring, target[0])
		if edge < 0 || after.Ring[(edge+1)%nodes] != target[1] || PeerIn(views[s], target[0]) != target[1] {
			t.Fatalf("%s: shard %d has the view %v and the target %v, want both on an edge of %v", what, s, views[s], target,
				after.Ring)
		}
		perEdge[edge]++
	}

	if slices.Max(perEdge)-slices.Min(perEdge) > 1 || len(NamesOf(after.Slots)) != nodes {
		t.Errorf("%s: got %v shards per edge and the slots %v, want an even spread over %d nodes", what, perEdge,
			after.Slots, nodes)
	}
}

// The cluster grows node by node to its limit and shrinks again. At each size, every node is also drained and replaced.
func TestPlansAreCheapAndKeepCoversSmall(t *testing.T) {
	for shards, limit := range map[int]int{24: 12, 60: MaxGrownNodes} {
		tryEachNode := func(top Topology) {
			for _, name := range NamesOf(top.Slots) {
				carryOut(t, top, Intent{Kind: ReplaceNode, Leaving: name, Name: "other", Address: "other:1"})
				if len(top.Ring) > MinNodes {
					carryOut(t, top, Intent{Kind: DrainNode, Leaving: name})
				}
			}
		}

		top := founded(MinNodes, shards)
		for nodes := MinNodes; nodes < limit; nodes++ {
			add := Intent{Kind: AddNode, Name: fmt.Sprint("db-", nodes), Address: fmt.Sprint("host:", nodes)}
			carryOut(t, founded(nodes, shards), add)
			tryEachNode(founded(nodes, shards))
			top = carryOut(t, top, add)
			tryEachNode(top)
		}
		for len(top.Ring) > MinNodes {
			top = carryOut(t, top, Intent{Kind: DrainNode, Leaving: top.Slots[top.Ring[len(top.Ring)*2/3]].Name})
		}

		if top = carryOut(t, top, Intent{Kind: AddNode, Name: "again", Address: "again:1"}); len(top.Slots) != limit {
			t.Errorf("got %d slots, want %d: an empty slot must be reused", len(top.Slots), limit)
		}
	}
}

// Cover is compared with a search of all sets of nodes, on random graphs with at most one node down.
func TestCoverIsMinimal(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for turn := range 2000 {
		nodes := 3 + rng.IntN(7)
		var pairs [][2]int
		for range 1 + rng.IntN(2*nodes) {
			pairs = append(pairs, [2]int(rng.Perm(nodes)))
		}
		down := make([]bool, nodes)
		failed := rng.IntN(nodes)
		down[failed] = turn%2 == 1

		want := nodes
		for set := range uint64(1) << nodes {
			misses := func(pair [2]int) bool { return (set>>pair[0]|set>>pair[1])&1 == 0 }
			if !slices.ContainsFunc(pairs, misses) && (!down[failed] || set>>failed&1 == 0) {
				want = min(want, bits.OnesCount64(set))
			}
		}

		if got := coverSize(t, viewsAt(pairs), down, nil, turn); got != want {
			t.Fatalf("pairs %v, down %v: got %d nodes, want %d", pairs, down, got, want)
		}
	}
}

// checkRefusal checks that err is an ErrRefused that contains want, or nil if want is empty.
func checkRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want)) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestCheckIntent(t *testing.T) {
	add := Intent{Kind: AddNode, Name: "new", Address: "new:1"}
	replace := func(name, address string) Intent {
		return Intent{Kind: ReplaceNode, Leaving: "db-1", Name: name, Address: address}
	}
	drain := Intent{Kind: DrainNode, Leaving: "db-1"}
	drained := Finish(Plan(founded(4, 24), drain))

	for _, c := range []struct {
		top  Topology
		in   Intent
		want string
	}{
		{founded(3, 24), add, ""},
		{founded(4, 24), drain, ""},
		{founded(12, 24), replace("new", "new:1"), ""},
		{founded(3, 24), replace("new", "host:1"), ""},
		{drained, Intent{Kind: AddNode, Name: "db-1", Address: "host:1"}, ""},

		{Plan(founded(4, 24), add), drain, "another operation (add) is running"},
		{drained, drain, "no node db-1; its nodes are db-0, db-2, db-3"},
		{drained, replace("new", "new:1"), "no node db-1"},
		{founded(3, 24), Intent{Kind: AddNode, Name: "db-2", Address: "new:1"}, "already has a node db-2"},
		{founded(3, 24), replace("db-1", "new:1"), "already has a node db-1"},
		{founded(3, 24), replace("new", "host:2"), "host:2 is the address of db-2"},
		{founded(3, 24), drain, "at least 3 nodes"},
		{founded(12, 24), add, "growing to 13 nodes needs at least 26 shards, and this cluster has 24"},
		{founded(3, 4), add, "growing to 4 nodes needs at least 8 shards, and this cluster has 4"},
		{founded(3, 7), add, "at least 8 shards"},
		{founded(16, 60), add, "fewer than 16 nodes can grow, and this one has 16"},
		{founded(20, 60), add, "fewer than 16 nodes can grow, and this one has 20"},
		{founded(MaxNodes, 128), replace("new", "new:1"), "all 64 node numbers"},
	} {
		checkRefusal(t, checkIntent(&c.top, c.in), c.want)
	}
}

// A node that has no replica yet may have no room for those that it is to get (rule R76).
func TestBeginExtendsAnOperationForANodeWithoutReplicas(t *testing.T) {
	before := founded(4, 24)
	running := Plan(before, Intent{Kind: AddNode, Name: "new", Address: "new:1"})
	up := slices.Repeat([]bool{true}, len(running.Slots))

	_, err := Begin(running, Intent{Kind: DrainNode, Leaving: "new"}, viewsAt(before.Targets), up)
	checkRefusal(t, err, "")
}

func TestCheckDeparture(t *testing.T) {
	top := founded(3, 3)
	views := viewsAt(top.Targets)
	views[1].InSync = false

	checkRefusal(t, CheckDeparture(&top, views, []bool{true, true, true}, "db-1"), "")
	checkRefusal(t, CheckDeparture(&top, views, []bool{true, true, false}, "db-2"), "")
	checkRefusal(t, CheckDeparture(&top, views, []bool{true, false, true}, "db-1"), "only complete replica of shard 1")

	views[1].Witness = Witness{Node: 0, Named: 2}
	checkRefusal(t, CheckDeparture(&top, views, []bool{true, false, true}, "db-1"), "the backup db-2 and the witness db-0 are running")
}

func TestCancelMovesReplicasBack(t *testing.T) {
	before := founded(3, 6)
	running := Plan(before, Intent{Kind: ReplaceNode, Leaving: "db-1", Name: "new", Address: "new:1"})
	members := []uint64{1, 2, 3, 4}
	views := viewsAt(before.Targets)
	views[0].Backup = 3

	undone, err := Undo(running, views, members)
	want := []Move{{Shard: 0, From: 3, To: 1}}
	if got := Moves(&undone, views); err != nil || !slices.Equal(got, want) || undone.Operation.Replicas != 1 {
		t.Fatalf("got the moves %v of %d, %v; want %v", got, undone.Operation.Replicas, err, want)
	}
	if running.Slots[1].Status != SlotLeaving {
		t.Error("Undo modified its argument")
	}

	restored := before
	restored.Slots = append(slices.Clone(before.Slots), Slot{})
	if got := Finish(undone); !reflect.DeepEqual(got, restored) {
		t.Errorf("got %+v, want %+v", got, restored)
	}

	_, err = Undo(before, views, members)
	checkRefusal(t, err, "no operation is running")
	_, err = Undo(undone, views, members)
	checkRefusal(t, err, "already being undone")
	_, err = Undo(running, views, []uint64{1, 0, 3, 4})
	checkRefusal(t, err, "db-1 has already been removed")
}

func TestSetAddress(t *testing.T) {
	before := founded(3, 6)

	after, err := SetAddress(before, "db-1", "new:1")
	if err != nil || after.Slots[1].Address != "new:1" || before.Slots[1].Address != "host:1" {
		t.Errorf("got %v, %v from %v; want the new address in the result only", after.Slots, err, before.Slots)
	}

	_, err = SetAddress(before, "db-1", "host:1")
	checkRefusal(t, err, "")
	_, err = SetAddress(before, "db-1", "host:2")
	checkRefusal(t, err, "host:2 is the address of db-2")
	_, err = SetAddress(before, "db-9", "new:1")
	checkRefusal(t, err, "no node db-9")
}
