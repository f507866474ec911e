package router

import (
	"maps"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

// TestWhatIsExcluded: a node that says nothing, and of one that refuses several shards at first nothing: it is asked
// for those with the same roles, which are left out when they are refused, too.
func TestWhatIsExcluded(t *testing.T) {
	l, views := shard.Layout{Nodes: 3, Shards: 6}, []shard.View{}
	for s := range l.Shards {
		views = append(views, ledByBoth(l, s, shard.InitialView(l, s)))
	}
	cover, without := []int{0, 2, 0, 0, 2, 0}, NewExclusions(l)
	frames, touched := planCount(l, views, cover, without.split)
	if len(frames) != 2 || touched != 2 || !slices.Equal(frames[0].message.Set, []uint64{0, 2, 3, 5}) {
		t.Fatalf("%+v", frames)
	}
	Exclude(without, frames[1], classified{ErrNotAttempted, []error{errLink, errPersistent}})
	Exclude(without, frames[0], ErrNotAttempted)
	if !without.silent[2] || !without.unreachable[2] || without.silent[0] || len(without.refused) > 0 {
		t.Fatalf("%+v", without)
	}
	frames, touched = planCount(l, views, []int{0, 1, 0, 0, 1, 0}, without.split)
	if len(frames) != 5 || touched != 2 {
		t.Fatalf("%+v", frames)
	}
	Exclude(without, frames[2], classified{ErrNotAttempted, []error{errPersistent}})
	page := NodeFrame{node: 1, message: &wire.Message{Kind: wire.List, Shard: 4}}
	Exclude(without, page, ErrNotAttempted)
	want := map[[2]int]bool{{0, 2}: true, {1, 4}: true}
	if !maps.Equal(without.refused, want) || !without.stuck[[2]int{0, 2}] || without.stuck[[2]int{1, 4}] ||
		without.split[1] {
		t.Errorf("%+v", without)
	}
}
