package shard

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// initialViews returns the views of a new cluster, by shard.
func initialViews(l Layout) []View {
	views := make([]View, l.Shards)
	for s := range views {
		views[s] = InitialView(l, s)
	}
	return views
}

func TestEachNodeLeadsAndBacksItsShare(t *testing.T) {
	for nodes := MinNodes; nodes <= 12; nodes++ {
		l := Layout{nodes, 24 * nodes}
		leads, backs := make([]int, nodes), make([]int, nodes)
		for s := range l.Shards {
			v := InitialView(l, s)
			leads[v.Leader]++
			backs[v.Backup]++
			if a, b := Pair(l, s); v.Leader+v.Backup != a+b || (a+1)%nodes != b || !v.InSync || v.Epoch != 1 {
				t.Errorf("shard %d of %+v: got view %+v, want nodes %d and %d in sync in epoch 1", s, l, v, a, b)
			}
		}
		for i := range nodes {
			if leads[i] != 24 || backs[i] != 24 {
				t.Errorf("%d nodes: node %d leads %d and backs %d of %d shards, want 24 each", nodes, i, leads[i], backs[i], l.Shards)
			}
		}
	}
}

// The successor of a failed node leads its shards, and leaves half of its own to the next node until the failed one is
// in sync again.
func TestLossIsSharedByTwoNodes(t *testing.T) {
	for nodes := MinNodes; nodes <= 12; nodes++ {
		l := Layout{nodes, 24 * nodes}
		views, initial := initialViews(l), initialViews(l)
		for s := range views {
			if PreferredLeader(l, views, s) != views[s].Leader {
				t.Fatalf("%d nodes: the preferred leader of shard %d changed although no node has failed", nodes, s)
			}
		}
		for s := range views {
			if v := views[s]; v.Leader == 0 {
				views[s] = View{2, v.Backup, 0, false, Witness{}}
			}
		}
		leads := make([]int, nodes)
		for s := range views {
			if initial[s].Leader != 0 {
				views[s].Leader = PreferredLeader(l, views, s)
			}
			leads[views[s].Leader]++
		}
		if want := slices.Concat([]int{0, 36, 36}, slices.Repeat([]int{24}, nodes-3)); !slices.Equal(leads, want) {
			t.Errorf("%d nodes, node 0 failed: got shards led by node %v, want %v", nodes, leads, want)
		}
		for s := range views { // the failed node is in sync again
			views[s].InSync = true
		}
		for s := range views {
			if leader := PreferredLeader(l, views, s); leader != initial[s].Leader {
				t.Errorf("%d nodes: shard %d has preferred leader %d, want its initial leader %d", nodes, s, leader, initial[s].Leader)
			}
		}
	}
}

func TestCoverIsSmallAndComplete(t *testing.T) {
	for nodes := MinNodes; nodes <= 15; nodes++ {
		l := Layout{nodes, 3 * nodes}
		views := initialViews(l)
		for dead := -1; dead < nodes; dead++ {
			for turn := range 2 * nodes {
				down := make([]bool, nodes)
				if dead >= 0 {
					down[dead] = true
				}
				cover, err := Cover(l, views, down, nil, turn)
				if err != nil {
					t.Fatal(err)
				}
				asked := map[int]bool{}
				for s, node := range cover {
					asked[node] = true
					if a, b := Pair(l, s); node != a && node != b || down[node] {
						t.Fatalf("%d nodes, node %d down: shard %d is assigned to node %d, which cannot serve it", nodes, dead, s, node)
					}
				}
				if len(asked) > nodes/2+1 {
					t.Errorf("%d nodes, node %d down, turn %d: the cover has %d nodes, want at most N/2+1", nodes, dead, turn, len(asked))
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
// of sync or has rejected the shard. A node that rejects one shard is avoided altogether if possible.
func TestCoverAvoidsReplicasThatReject(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	uncovered := 0
	for range 5000 {
		l := Layout{Nodes: MinNodes + rng.IntN(4)}
		l.Shards = 2 * l.Nodes
		views, down, refused := []View{}, make([]bool, l.Nodes), map[[2]int]bool{}
		down[rng.IntN(l.Nodes)] = rng.IntN(4) == 0
		covers := true
		for s := range l.Shards {
			v := InitialView(l, s)
			v.InSync = rng.IntN(4) > 0
			refused[[2]int{v.Leader, s}], refused[[2]int{v.Backup, s}] = rng.IntN(12) == 0, rng.IntN(4) == 0
			views = append(views, v)
			covers = covers && (!down[v.Leader] && !refused[[2]int{v.Leader, s}] ||
				v.InSync && !down[v.Backup] && !refused[[2]int{v.Backup, s}])
		}
		cover, err := Cover(l, views, down, refused, rng.IntN(2*l.Nodes))
		if covers != (err == nil) || err != nil && !errors.Is(err, ErrUncovered) {
			t.Fatalf("a cover exists: %v, but got error %v", covers, err)
		}
		if err != nil {
			uncovered++
		}
		for s, node := range cover {
			if down[node] || refused[[2]int{node, s}] || node != views[s].Leader && (node != views[s].Backup || !views[s].InSync) {
				t.Fatalf("shard %d is assigned to node %d, which cannot serve it: view %+v, down %v, rejected %v", s, node, views[s], down, refused)
			}
		}
	}
	if uncovered == 0 || uncovered == 5000 {
		t.Errorf("%d of 5000 cases have no cover, want some but not all", uncovered)
	}
	l := Layout{3, 6}
	views := initialViews(l)
	for turn := range 3 {
		if cover, err := Cover(l, views, make([]bool, 3), map[[2]int]bool{{1, 0}: true}, turn); err != nil ||
			slices.Contains(cover, 1) {
			t.Errorf("node 1 rejects a shard: got cover %v, error %v; want one without node 1", cover, err)
		}
	}
}

func TestPlansTakeEachUserOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		counts, total := make([]uint64, 1+rng.IntN(30)), uint64(0)
		for s := range counts {
			counts[s] = rng.Uint64N(5) * rng.Uint64N(40)
			total += counts[s]
		}
		offset, limit := rng.Uint64N(total+20), 1+rng.Uint64N(100)
		got, at := uint64(0), uint64(0)
		for _, part := range PlanOffset(counts, offset, limit) {
			at = part.Offset
			for _, n := range counts[:part.Shard] {
				at += n
			}
			if at != offset+got || part.Limit == 0 || part.Offset+part.Limit > counts[part.Shard] {
				t.Fatalf("%v offset %d limit %d: segment %+v after %d users", counts, offset, limit, part, got)
			}
			got += part.Limit
		}
		if want := min(limit, total-min(total, offset)); got != want {
			t.Fatalf("%v offset %d limit %d: %d users, want %d", counts, offset, limit, got, want)
		}
		first := rng.IntN(len(counts))
		behind := uint64(0)
		for i, part := range PlanAfter(counts, first, limit) {
			if i == 0 && (part.Shard != first || part.Limit != limit) || i > 0 &&
				(part.Shard <= first || part.Offset != 0 || part.Limit > counts[part.Shard]) {
				t.Fatalf("%v after shard %d limit %d: segment %d is %+v", counts, first, limit, i, part)
			}
			if i > 0 {
				behind += part.Limit
			}
		}
		left := uint64(0)
		for _, n := range counts[first+1:] {
			left += n
		}
		if behind != min(left, limit) {
			t.Fatalf("%v after shard %d limit %d: %d users of later shards, want %d", counts, first, limit, behind,
				min(left, limit))
		}
	}
}

func TestKeysRoundTrip(t *testing.T) {
	for id, size := range map[string]int{
		"13AE742":                              10,
		"0b3c1a52-8a4e-4c5e-9d6f-0123456789ab": 19, // canonical: 16 bytes
		"0B3C1A52-8A4E-4C5E-9D6F-0123456789AB": 39, // another id, as text
		"a":                                    4,
		strings.Repeat("~", MaxID):             3 + MaxID,
	} {
		key := AppendKey([]byte("x"), 7, id)[1:]
		if back, ok := KeyID(key); !ok || back != id || len(key) != size || key[1] != 7 {
			t.Errorf("id %s: got key %q (%d bytes), which decodes to %q; want the same id", id, key, len(key), back)
		}
	}
	for _, key := range []string{"", "u", "mp", "u\x01\x03abc", "u\x01\x01short"} {
		if id, ok := KeyID([]byte(key)); ok {
			t.Errorf("invalid key %q: got id %q, want none", key, id)
		}
	}
}

func TestInvalidIDsAndLayouts(t *testing.T) {
	for id, want := range map[string]string{
		"": "1 to 128 characters, found 0", strings.Repeat("a", 129): "found 129", "count": "path of the user count",
		"changes": "reserved for the path of the change feed",
		".":       "cannot be a segment of a URL path", "..": "cannot be a segment of a URL path",
		"a/b": `'/' at offset 1`, "é": "at offset 0", "a b": `' ' at offset 1`, "a@b": "the query parameter email",
	} {
		if err := CheckID(id); !errors.Is(err, ErrID) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want an error with %q", id, err, want)
		}
	}
	for _, id := range []string{"13AE742", "Count", "a.b_c~d-e", "...", ".a", "Changes", strings.Repeat("9", 128)} {
		if err := CheckID(id); err != nil {
			t.Errorf("%.20q: %v", id, err)
		}
	}
	for l, fine := range map[Layout]bool{{3, 24}: true, {9, 9}: true, {2, 24}: false, {0, 0}: false, {5, 4}: false,
		{3, MaxShards + 1}: false} {
		if err := CheckLayout(l); (err == nil) != fine || err != nil && !errors.Is(err, ErrLayout) {
			t.Errorf("%+v: got error %v, want valid: %v", l, err, fine)
		}
	}
}

func TestUsersSpreadOverShardsAndBuckets(t *testing.T) {
	l := Layout{3, 24}
	shards, buckets := make([]int, l.Shards), [256]int{}
	const users = 240_000
	for i := range users {
		s, b := ShardOf(l, fmt.Sprint("user-", i))
		shards[s]++
		buckets[b]++
	}
	for s, n := range shards {
		if n < users/24*9/10 || n > users/24*11/10 {
			t.Errorf("shard %d has %d of %d users, want within a tenth of the mean", s, n, users)
		}
	}
	for b, n := range buckets {
		if n < users/256*7/10 || n > users/256*13/10 {
			t.Errorf("bucket %d has %d of %d users, want within three tenths of the mean", b, n, users)
		}
	}
}

func TestChangeOf(t *testing.T) {
	l := Layout{Nodes: 3, Shards: 6} // shard 0 is led by node 0 and backed by node 1
	home, away := View{1, 0, 1, true, Witness{}}, View{1, 1, 0, true, Witness{}}
	for _, c := range []struct {
		before, after View
		want          ViewChange
	}{
		{home, View{2, 1, 0, false, Witness{}}, Takeover},
		{home, View{2, 0, 1, false, Witness{}}, WentAlone},
		{View{2, 0, 1, false, Witness{}}, View{3, 0, 1, true, Witness{}}, SyncedBack},
		{home, View{2, 1, 0, true, Witness{}}, HandedOver},
		{away, View{2, 0, 1, true, Witness{}}, HandedBack},
		{View{2, 0, 1, false, Witness{}}, View{3, 0, 1, false, Witness{}}, Renewed},
		{home, View{5, 0, 1, true, Witness{}}, Renewed}, // the backup was dropped and readmitted in between
	} {
		if got := ChangeOf(l, 0, c.before, c.after); got != c.want {
			t.Errorf("%v to %v: got %s, want %s", c.before, c.after, ViewChangeNames[got], ViewChangeNames[c.want])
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
