package shard

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCoverIsSmallAndComplete(t *testing.T) {
	for nodes := MinNodes; nodes <= 15; nodes++ {
		l := Layout{Nodes: nodes, Shards: 3 * nodes}
		views := initialViews(l)

		// Either no node is down, or any one.
		outages := [][]bool{make([]bool, nodes)}
		for node := range nodes {
			down := make([]bool, nodes)
			down[node] = true
			outages = append(outages, down)
		}

		for _, down := range outages {
			for turn := range 2 * nodes {
				cover, err := Cover(l, views, down, nil, turn)
				if err != nil {
					t.Fatal(err)
				}

				asked := map[int]bool{}
				for s, node := range cover {
					asked[node] = true
					if first, second := Pair(l, s); node != first && node != second {
						t.Fatalf("down %v: shard %d got node %d, want %d or %d", down, s, node, first, second)
					}
					if down[node] {
						t.Fatalf("down %v: shard %d got node %d, which is down", down, s, node)
					}
				}
				if limit := nodes/2 + 1; len(asked) > limit {
					t.Errorf("down %v, turn %d: got %d nodes, want at most %d", down, turn, len(asked), limit)
				}
			}
		}

		down := make([]bool, nodes)
		down[0], down[nodes-1] = true, true
		if _, err := Cover(l, views, down, nil, 0); !errors.Is(err, ErrUncovered) {
			t.Errorf("%d nodes, two neighbours down: got %v, want ErrUncovered", nodes, err)
		}
	}
}

// Cover finds nodes for a count whenever every shard has a replica that can serve. It never uses a replica that is out
// of sync or has rejected the shard.
func TestCoverAvoidsReplicasThatReject(t *testing.T) {
	const cases = 5000
	rng := rand.New(rand.NewPCG(3, 4))
	uncovered := 0
	for range cases {
		l := Layout{Nodes: MinNodes + rng.IntN(4)}
		l.Shards = 2 * l.Nodes
		views := initialViews(l)
		down := make([]bool, l.Nodes)
		down[rng.IntN(l.Nodes)] = rng.IntN(4) == 0
		refused := map[[2]int]bool{}
		canServe := func(node, s int) bool {
			v := views[s]
			hasAllWrites := node == v.Leader || (node == v.Backup && v.InSync)
			return hasAllWrites && !down[node] && !refused[[2]int{node, s}]
		}

		var want error
		for s, v := range views {
			views[s].InSync = rng.IntN(4) > 0
			refused[[2]int{v.Leader, s}] = rng.IntN(12) == 0
			refused[[2]int{v.Backup, s}] = rng.IntN(4) == 0
			if !canServe(v.Leader, s) && !canServe(v.Backup, s) {
				want = ErrUncovered
			}
		}

		cover, err := Cover(l, views, down, refused, rng.IntN(2*l.Nodes))
		if !errors.Is(err, want) {
			t.Fatalf("got the error %v, want %v", err, want)
		}
		if err != nil {
			uncovered++
		}
		for s, node := range cover {
			if !canServe(node, s) {
				t.Fatalf("shard %d got node %d, which cannot serve it: view %+v, down %v, rejected %v", s, node,
					views[s], down, refused)
			}
		}
	}

	if uncovered == 0 || uncovered == cases {
		t.Errorf("%d of %d cases have no cover, want some but not all", uncovered, cases)
	}
}

func TestCoverAvoidsANodeThatRejectsOneShard(t *testing.T) {
	const node, s = 1, 0
	l := Layout{Nodes: 3, Shards: 6}
	for turn := range l.Nodes {
		cover, err := Cover(l, initialViews(l), make([]bool, l.Nodes), map[[2]int]bool{{node, s}: true}, turn)
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(cover, node) {
			t.Errorf("turn %d: got the cover %v, want one without node %d", turn, cover, node)
		}
	}
}

func TestSpreadUsesOnlyTheCoverAndReplicasThatCanServe(t *testing.T) {
	shared, outside := View{Leader: 0, Backup: 1, InSync: true}, View{Leader: 0, Backup: 2, InSync: true}
	views := []View{outside, {Leader: 0, Backup: 1}, shared, shared, shared, shared, {Leader: 1, Backup: 2}}

	got := Spread([]int{0, 0, 0, 0, 0, 0, 1}, views, map[[2]int]bool{{1, 2}: true})
	if want := []int{0, 0, 0, 1, 1, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPlansTakeEachUserOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		counts := make([]uint64, 1+rng.IntN(30))
		for s := range counts {
			counts[s] = rng.Uint64N(5) * rng.Uint64N(40)
		}
		offset := rng.Uint64N(usersIn(counts) + 20)
		limit := 1 + rng.Uint64N(100)

		checkPlanOffset(t, counts, offset, limit)
		checkPlanAfter(t, counts, rng.IntN(len(counts)), limit)
	}
}

func usersIn(counts []uint64) (users uint64) {
	for _, n := range counts {
		users += n
	}
	return users
}

func checkPlanOffset(t *testing.T, counts []uint64, offset, limit uint64) {
	var taken uint64
	for _, part := range PlanOffset(counts, offset, limit) {
		if got, want := usersIn(counts[:part.Shard])+part.Offset, offset+taken; got != want {
			t.Fatalf("%v: segment %+v begins at user %d, want %d", counts, part, got, want)
		}
		if part.Limit == 0 {
			t.Fatalf("%v: segment %+v is empty", counts, part)
		}
		if part.Offset+part.Limit > counts[part.Shard] {
			t.Fatalf("%v: segment %+v reaches beyond its shard", counts, part)
		}
		taken += part.Limit
	}

	total := usersIn(counts)
	if want := min(limit, total-min(total, offset)); taken != want {
		t.Fatalf("%v, offset %d, limit %d: got %d users, want %d", counts, offset, limit, taken, want)
	}
}

func checkPlanAfter(t *testing.T, counts []uint64, first int, limit uint64) {
	plan := PlanAfter(counts, first, limit)
	if want := (Segment{Shard: first, Limit: limit}); plan[0] != want {
		t.Fatalf("%v: got the first segment %+v, want %+v", counts, plan[0], want)
	}

	var taken uint64
	for _, part := range plan[1:] {
		if part.Shard <= first {
			t.Fatalf("%v: got the segment %+v, want a shard after %d", counts, part, first)
		}
		if part.Offset != 0 {
			t.Fatalf("%v: segment %+v skips users", counts, part)
		}
		if part.Limit > counts[part.Shard] {
			t.Fatalf("%v: segment %+v reaches beyond its shard", counts, part)
		}
		taken += part.Limit
	}

	if want := min(usersIn(counts[first+1:]), limit); taken != want {
		t.Fatalf("%v after shard %d, limit %d: got %d users of later shards, want %d", counts, first, limit, taken, want)
	}
}
