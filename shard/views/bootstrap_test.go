package views

import (
	"slices"
	"testing"

	"tandem/shard"
)

func TestDecideBootstrap(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	store := func(node int, n byte) uint64 { return shard.MemberID(node, [16]byte{n}) }
	a, b, c := store(0, 1), store(1, 2), store(2, 3)
	founders, silent := []uint64{a, b, c}, shard.Greeting{}
	cases := []struct {
		name  string
		self  uint64
		heard []shard.Greeting
		want  Bootstrap
	}{
		{"no node responds", a, []shard.Greeting{silent, silent, silent},
			Bootstrap{Reason: "a new cluster needs all 3 nodes; waiting for nodes [1 2]"}},
		{"one is missing", a, []shard.Greeting{{Member: a}, {Member: b}, silent},
			Bootstrap{Reason: "a new cluster needs all 3 nodes; waiting for nodes [2]"}},
		{"the wrong node responds", a, []shard.Greeting{silent, {Member: c}, {Member: c}},
			Bootstrap{Reason: "a new cluster needs all 3 nodes; waiting for nodes [1]"}},
		{"all respond", a, []shard.Greeting{silent, {Member: b}, {Member: c}}, Bootstrap{Members: founders}},
		{"all respond, but node 0 decides", b, []shard.Greeting{{Member: a}, silent, {Member: c}},
			Bootstrap{Reason: "all nodes have responded; waiting for node 0 to bootstrap the cluster"}},
		{"bootstrapped while it was away", c, []shard.Greeting{{Member: a, Founders: founders}, silent, silent},
			Bootstrap{Members: founders}},
		{"node 0 forgot its bootstrap before it was stored", a, []shard.Greeting{silent, {Member: b, Founders: founders},
			{Member: c}}, Bootstrap{Members: founders}},
		{"bootstrapped without it", store(1, 9), []shard.Greeting{{Member: a, Founders: founders}, silent, {Member: c}},
			Bootstrap{Join: true}},
		{"node 0 lost its store", store(0, 9), []shard.Greeting{silent, {Member: b}, {Member: c, Founders: founders}},
			Bootstrap{Join: true}},
		{"a bootstrap of another size", a, []shard.Greeting{silent, {Member: b, Founders: []uint64{a, b}}, {Member: c}},
			Bootstrap{Members: founders}},
		{"a bootstrap in another order", a, []shard.Greeting{silent, {Member: b, Founders: []uint64{b, a, c}}, {Member: c}},
			Bootstrap{Members: founders}},
	}
	for _, k := range cases {
		got := DecideBootstrap(l, k.self, k.heard)
		if !slices.Equal(got.Members, k.want.Members) || got.Join != k.want.Join || got.Reason != k.want.Reason {
			t.Errorf("%s: got %+v, want %+v", k.name, got, k.want)
		}
	}
}

func TestFoundersAgreeOnTheInitialState(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	a, b, c := shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})

	for _, k := range []struct {
		name    string
		most    uint64 // of the third founder
		version uint64
		tagged  bool
	}{
		{name: "a founder without tagged ETags", most: shard.TaggedSince - 1, version: InitialVersion},
		{name: "the first with tagged ETags", most: shard.TaggedSince, version: InitialVersion, tagged: true},
		{name: "the last that always starts low", most: foundsAnyVersionSince - 1, version: InitialVersion, tagged: true},
		{name: "equal founders", most: shard.NewestVersion, version: shard.NewestVersion, tagged: true},
		{name: "a later founder", most: shard.NewestVersion + 1, version: shard.NewestVersion, tagged: true},
	} {
		t.Run(k.name, func(t *testing.T) {
			greetings := []shard.Greeting{{}, {Member: b, Most: shard.NewestVersion}, {Member: c, Most: k.most}}
			first := DecideBootstrap(l, a, greetings)
			entries := FoundingEntries(l, first)
			service, err := Load(Process{Member: a, Most: shard.NewestVersion}, l, DefaultTiming, entries, 0)
			if err != nil {
				t.Fatal(err)
			}

			state := service.State
			if state.Version != k.version {
				t.Errorf("got version %d, want %d", state.Version, k.version)
			}
			if got := shard.IsTagged(state.Incarnation); got != k.tagged {
				t.Errorf("got tagged ETags %v, want %v", got, k.tagged)
			}

			founder := shard.Greeting{Member: a, Founders: first.Members, Incarnation: state.Incarnation}
			follower := DecideBootstrap(l, b, []shard.Greeting{founder, {}, {}})
			if !sameEntries(entries, FoundingEntries(l, follower)) {
				t.Error("a follower's initial state differs from node 0's")
			}

			// Releases before foundsAnyVersionSince derive this one.
			released := shard.Incarnation(first.Members, state.Views)
			if k.tagged {
				released = shard.TaggedIncarnation(first.Members, state.Views)
			}
			if got, want := state.Incarnation == released, k.version == InitialVersion; got != want {
				t.Errorf("got the incarnation of an earlier release %v, want %v", got, want)
			}
		})
	}
}

func TestFoundersAreOriginalMembers(t *testing.T) {
	one, two, three := shard.MemberID(1, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(1, [16]byte{3})
	zero, other := shard.MemberID(0, [16]byte{1}), shard.MemberID(2, [16]byte{1})
	b := State{Members: []uint64{zero, three, other}, Replaced: []uint64{one, two}}
	if got := Founders(b); !slices.Equal(got, []uint64{zero, one, other}) || b.Members[1] != three {
		t.Errorf("got founders %x, want the first store of each node", got)
	}
	if got := Founders(State{}); len(got) > 0 {
		t.Errorf("empty state: got founders %x, want none", got)
	}
}
