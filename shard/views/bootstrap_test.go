package views

import (
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/readiness"
)

func TestDecideBootstrap(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	a, b, c := memberID(0, 1), memberID(1, 2), memberID(2, 3)
	founders := []uint64{a, b, c}
	silent := shard.Greeting{}
	const waitsFor = "it has no data, and is waiting for nodes [%s] of --nodes, counted from 0"

	cases := []struct {
		name  string
		self  uint64
		heard []shard.Greeting
		want  Bootstrap
	}{
		{name: "no node responds", self: a, heard: []shard.Greeting{silent, silent, silent},
			want: Bootstrap{Reason: fmt.Sprintf(waitsFor, "1 2")}},
		{name: "one is missing", self: a, heard: []shard.Greeting{{Member: a}, {Member: b}, silent},
			want: Bootstrap{Reason: fmt.Sprintf(waitsFor, "2")}},
		{name: "the wrong node responds", self: a, heard: []shard.Greeting{silent, {Member: c}, {Member: c}},
			want: Bootstrap{Reason: fmt.Sprintf(waitsFor, "1")}},
		{name: "all respond", self: a, heard: []shard.Greeting{silent, {Member: b}, {Member: c}},
			want: Bootstrap{Members: founders}},
		{name: "all respond, but node 0 decides", self: b, heard: []shard.Greeting{{Member: a}, silent, {Member: c}},
			want: Bootstrap{Reason: "all nodes respond, and none has data; --found counts only on the first node of --nodes"}},
		{name: "bootstrapped while it was away", self: c,
			heard: []shard.Greeting{{Member: a, Founders: founders}, silent, silent}, want: Bootstrap{Members: founders}},
		{name: "node 0 forgot its bootstrap before it was stored", self: a,
			heard: []shard.Greeting{silent, {Member: b, Founders: founders},
				{Member: c}}, want: Bootstrap{Members: founders}},
		{name: "bootstrapped without it", self: memberID(1, 9),
			heard: []shard.Greeting{{Member: a, Founders: founders}, silent, {Member: c}}, want: Bootstrap{Join: true}},
		{name: "node 0 lost its store", self: memberID(0, 9),
			heard: []shard.Greeting{silent, {Member: b}, {Member: c, Founders: founders}}, want: Bootstrap{Join: true}},
		{name: "a bootstrap of another size", self: a,
			heard: []shard.Greeting{silent, {Member: b, Founders: []uint64{a, b}}, {Member: c}},
			want:  Bootstrap{Members: founders}},
		{name: "a bootstrap in another order", self: a,
			heard: []shard.Greeting{silent, {Member: b, Founders: []uint64{b, a, c}}, {Member: c}},
			want:  Bootstrap{Members: founders}},
	}

	for _, k := range cases {
		t.Run(k.name, func(t *testing.T) {
			got := DecideBootstrap(l, Newcomer{Member: k.self, Consent: true}, k.heard)

			if !slices.Equal(got.Members, k.want.Members) {
				t.Errorf("got founders %x, want %x", got.Members, k.want.Members)
			}
			if got.Join != k.want.Join {
				t.Errorf("got Join = %t, want %t", got.Join, k.want.Join)
			}
			if got.Reason != k.want.Reason {
				t.Errorf("got reason %q, want %q", got.Reason, k.want.Reason)
			}
		})
	}
}

func TestEmptyNodesWaitForConsent(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	members := []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3)}
	empty := []shard.Greeting{{Member: members[0]}, {Member: members[1]}, {Member: members[2]}}

	for node, member := range members {
		got := DecideBootstrap(l, Newcomer{Member: member}, empty)
		if got.Members != nil || got.Join || !got.AllEmpty || got.Cause != readiness.CauseNoCluster {
			t.Errorf("node %d: got %+v, want it to wait for an operator", node, got)
		}
	}
	if got := DecideBootstrap(l, Newcomer{Member: members[0]}, []shard.Greeting{{}, empty[1], {}}); got.AllEmpty {
		t.Errorf("beside a silent node: got %+v", got)
	}
}

func TestAStoreThatHasWaitedReplacesNoOther(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	founders := []uint64{memberID(0, 1), memberID(1, 2), memberID(2, 3)}
	mounted := shard.Greeting{Member: founders[0], Founders: founders}
	resized := shard.Greeting{Member: founders[0], Roster: shard.Roster{Revision: 1}}

	for _, g := range []shard.Greeting{mounted, resized} {
		got := DecideBootstrap(l, Newcomer{Member: memberID(1, 9), SawAllEmpty: true}, []shard.Greeting{g, {}, {}})
		if got.Members != nil || got.Join || got.Cause != readiness.CauseNoVolume {
			t.Errorf("beside %+v: got %+v, want it to wait for its volume", g, got)
		}
	}

	founder := Newcomer{Member: founders[1], SawAllEmpty: true}
	if got := DecideBootstrap(l, founder, []shard.Greeting{mounted, {}, {}}); !slices.Equal(got.Members, founders) {
		t.Errorf("a founder: got %+v, want it to adopt the choice of node 0", got)
	}
}

func TestBootstrapIsDeterministic(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 24}
	members := []uint64{memberID(0, 3), memberID(1, 2), memberID(2, 1)}

	saved := FoundingEntries(l, Bootstrap{Members: members})
	if again := FoundingEntries(l, Bootstrap{Members: slices.Clone(members)}); !sameEntries(again, saved) {
		t.Errorf("the second bootstrap: got %v, want %v", again, saved)
	}

	c, err := Load(Process{Member: members[1], Most: InitialVersion}, l, DefaultTiming, saved, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.State.Index; got != 1 {
		t.Errorf("got index %d, want 1", got)
	}
	if got := c.State.Members; !slices.Equal(got, members) {
		t.Errorf("got members %x, want %x", got, members)
	}
	for s := range l.Shards {
		if got, want := c.State.Views[s], shard.InitialView(l, s); got != want {
			t.Errorf("shard %d: got view %+v, want %+v", s, got, want)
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
	}{
		{name: "an earlier founder", most: shard.NewestVersion - 1, version: shard.NewestVersion - 1},
		{name: "equal founders", most: shard.NewestVersion, version: shard.NewestVersion},
		{name: "a later founder", most: shard.NewestVersion + 1, version: shard.NewestVersion},
	} {
		t.Run(k.name, func(t *testing.T) {
			greetings := []shard.Greeting{{}, {Member: b, Most: shard.NewestVersion}, {Member: c, Most: k.most}}
			first := DecideBootstrap(l, Newcomer{Member: a, Consent: true}, greetings)
			entries := FoundingEntries(l, first)
			service, err := Load(Process{Member: a, Most: shard.NewestVersion}, l, DefaultTiming, entries, 0)
			if err != nil {
				t.Fatal(err)
			}

			state := service.State
			if state.Version != k.version {
				t.Errorf("got version %d, want %d", state.Version, k.version)
			}
			if !shard.IsTagged(state.Incarnation) {
				t.Error("got ETags without a suffix")
			}

			founder := shard.Greeting{Member: a, Founders: first.Members, Incarnation: state.Incarnation}
			follower := DecideBootstrap(l, Newcomer{Member: b}, []shard.Greeting{founder, {}, {}})
			if !sameEntries(entries, FoundingEntries(l, follower)) {
				t.Error("a follower's initial state differs from node 0's")
			}
		})
	}
}

func TestFoundersAreOriginalMembers(t *testing.T) {
	first, second, third := memberID(1, 1), memberID(1, 2), memberID(1, 3) // the stores that node 1 has had
	state := State{Members: []uint64{memberID(0, 1), third, memberID(2, 1)}, Replaced: []uint64{first, second}}

	if got, want := Founders(state), []uint64{memberID(0, 1), first, memberID(2, 1)}; !slices.Equal(got, want) {
		t.Errorf("got founders %x, want %x", got, want)
	}
	if got := state.Members[1]; got != third {
		t.Errorf("the state's member became %x, want it to stay %x", got, third)
	}
	if got := Founders(State{}); len(got) > 0 {
		t.Errorf("empty state: got founders %x, want none", got)
	}
}

// A migrated cluster may have a founder that never stored its first state.
func TestALateFounderAdoptsTheStateOfAnOldCluster(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	members := []uint64{shard.MemberID(0, [16]byte{1}), shard.MemberID(1, [16]byte{2}), shard.MemberID(2, [16]byte{3})}

	for _, old := range []Bootstrap{{Members: members}, {Members: members, Tagged: true}} {
		founder := shard.Greeting{Member: members[0], Founders: members, Incarnation: initialState(l, old).Incarnation}
		adopted := DecideBootstrap(l, Newcomer{Member: members[1]}, []shard.Greeting{founder, {}, {}})
		if !sameEntries(FoundingEntries(l, old), FoundingEntries(l, adopted)) {
			t.Errorf("%+v: got the initial state of %+v", old, adopted)
		}
	}
}
