package shard

import (
	"errors"
	"fmt"
	"slices"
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
	const share = 24
	for nodes := MinNodes; nodes <= 12; nodes++ {
		l := Layout{Nodes: nodes, Shards: share * nodes}
		leads, backs := make([]int, nodes), make([]int, nodes)
		for s, view := range initialViews(l) {
			leads[view.Leader]++
			backs[view.Backup]++

			first, second := Pair(l, s)
			if want := (first + 1) % nodes; second != want {
				t.Errorf("shard %d of %+v: got the second node %d, want the neighbour %d", s, l, second, want)
			}
			if want := (View{Epoch: 1, Leader: first, Backup: second, InSync: true}); view != want {
				t.Errorf("shard %d of %+v: got the view %+v, want %+v", s, l, view, want)
			}
		}

		want := slices.Repeat([]int{share}, nodes)
		if !slices.Equal(leads, want) {
			t.Errorf("%d nodes: they lead %v shards, want %v", nodes, leads, want)
		}
		if !slices.Equal(backs, want) {
			t.Errorf("%d nodes: they back %v shards, want %v", nodes, backs, want)
		}
	}
}

// The successor of a failed node leads its shards, and leaves half of its own to the next node until the failed one is
// in sync again.
func TestLossIsSharedByTwoNodes(t *testing.T) {
	const share, failed = 24, 0
	for nodes := MinNodes; nodes <= 12; nodes++ {
		l := Layout{Nodes: nodes, Shards: share * nodes}
		views, initial := initialViews(l), initialViews(l)
		wantInitialLeaders := func(when string) {
			t.Helper()
			for s := range views {
				if got, want := PreferredLeaders(l, &Topology{}, views)[s], initial[s].Leader; got != want {
					t.Errorf("%d nodes, %s: shard %d prefers the leader %d, want %d", nodes, when, s, got, want)
				}
			}
		}
		wantInitialLeaders("before the failure")

		// The backup takes over, and then the other shards go to their preferred leaders.
		for s, v := range views {
			if v.Leader == failed {
				views[s] = View{Epoch: 2, Leader: v.Backup, Backup: failed}
			}
		}
		leads := make([]int, nodes)
		for s := range views {
			if initial[s].Leader != failed {
				views[s].Leader = PreferredLeaders(l, &Topology{}, views)[s]
			}
			leads[views[s].Leader]++
		}
		want := slices.Concat([]int{0, share * 3 / 2, share * 3 / 2}, slices.Repeat([]int{share}, nodes-3))
		if !slices.Equal(leads, want) {
			t.Errorf("%d nodes, after the failure: they lead %v shards, want %v", nodes, leads, want)
		}

		for s := range views {
			views[s].InSync = true
		}
		wantInitialLeaders("after the return")
	}
}

func TestCheckLayout(t *testing.T) {
	for _, c := range []struct {
		name   string
		layout Layout
		want   error
	}{
		{name: "the fewest nodes", layout: Layout{Nodes: 3, Shards: 24}},
		{name: "one shard for each node", layout: Layout{Nodes: 9, Shards: 9}},
		{name: "two nodes", layout: Layout{Nodes: 2, Shards: 24}, want: ErrLayout},
		{name: "nothing", layout: Layout{}, want: ErrLayout},
		{name: "fewer shards than nodes", layout: Layout{Nodes: 5, Shards: 4}, want: ErrLayout},
		{name: "too many shards", layout: Layout{Nodes: 3, Shards: MaxShards + 1}, want: ErrLayout},
	} {
		if err := CheckLayout(c.layout); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestUsersSpreadOverShardsAndBuckets(t *testing.T) {
	l := Layout{Nodes: 3, Shards: 24}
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
