package spare

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard"
)

func id(node int, store byte) uint64 { return shard.MemberID(node, [16]byte{store}) }

func at(lsn uint64) shard.KnownCopy {
	return shard.KnownCopy{Health: shard.CopyIntact, At: shard.Position{Epoch: 1, LSN: lsn}, Users: lsn}
}

// Node 0 has lost shard 0, which it led alone. Node 1 has little of it, but more in a store that it has set aside.
func TestChoose(t *testing.T) {
	lose := func(c *Survey, node int) {
		for s := range c.Copies {
			c.Copies[s][node] = shard.KnownCopy{Health: shard.CopyLost}
		}
	}
	ofLeader := func(c *Survey) { c.Stores[0].Node, c.Stores[0].Member = 0, c.Members[0] }
	ledAlone := func(c *Survey) { lose(c, 1); c.Views[0] = shard.View{Leader: 1} }
	revived := func(c *Survey, generation uint8) {
		ledAlone(c)
		c.Stores[0].Running, c.Stores[0].Member = true, shard.MemberOf(id(1, 9), generation)
	}

	for _, test := range []struct {
		name   string
		want   string
		change func(*Survey)
	}{
		{name: "the store returns", want: "revive 1 [] false", change: func(*Survey) {}},
		{name: "an earlier state of the leader", want: "revive 0 [] true", change: ofLeader},
		{name: "a takeover comes first", want: "wait -1",
			change: func(c *Survey) { ofLeader(c); c.Views[1] = shard.View{Backup: 2} }},
		{name: "the node is a witness", want: "shard 1 depends",
			change: func(c *Survey) { ofLeader(c); c.Views[1].Witness.Named = 1 }},
		{name: "the store has no more", want: "promote 1 [] false.",
			change: func(c *Survey) { c.Stores[0].Copies[0] = at(5) }},
		{name: "the store's copy is unknown", want: "promote 1 [1]",
			change: func(c *Survey) { c.Stores[0].Copies[0] = shard.KnownCopy{Health: shard.CopyUnknown} }},
		{name: "the store's copy is unmeasured", want: "wait -1",
			change: func(c *Survey) { c.Stores[0].Copies[0].Health = shard.CopyUnmeasured }},
		{name: "the store's copy is corrupt", want: "promote 1 [] false.",
			change: func(c *Survey) {
				c.Stores[0].Copies[0].Health = shard.CopyCorrupt
				c.Stores[0].Copies[0].Users = 4
			}},
		{name: "the store was left out", want: "a recovery",
			change: func(c *Survey) { c.Stores[0].LeftOut = true }},
		{name: "the node has left", want: "no place",
			change: func(c *Survey) { c.Stores[0].Node = shard.MaxNodes }},
		{name: "the store never was a member", want: "no place",
			change: func(c *Survey) { c.Replaced = nil }},
		{name: "another node is lost", want: "the majority",
			change: func(c *Survey) { lose(c, 4) }},
		{name: "the node leads alone", want: "shard 1 needs",
			change: func(c *Survey) { c.Views[1] = shard.View{Leader: 1, Backup: 2} }},
		{name: "the node has another shard's best copy", want: "shard 1 needs",
			change: func(c *Survey) { c.Views[1] = shard.View{Backup: 1}; c.Copies[1][1] = at(20) }},
		{name: "the node's lost store led alone", want: "revive 1 [] false. true 255",
			change: ledAlone},
		{name: "it came to lead alone after the store was revived", want: "revive 1 [] false. true 255",
			change: func(c *Survey) { revived(c, 1) }},
		{name: "the store is about to displace it", want: "wait -1",
			change: func(c *Survey) { revived(c, shard.Displaces) }},
	} {
		c := &Survey{Members: []uint64{id(0, 1), id(1, 2), id(2, 3), id(3, 4), id(4, 5)}, Replaced: []uint64{id(1, 9)},
			Views:  []shard.View{{Backup: 1}, {Leader: 2, Backup: 1}},
			Copies: [][]shard.KnownCopy{{{}, at(5), at(0), at(0), at(0)}, {{}, at(7), at(8), at(0), at(0)}},
			Stores: []Store{{Node: 1, Member: id(1, 9), Copies: []shard.KnownCopy{at(9), at(3)}}}}
		lose(c, 0)
		test.change(c)
		for s, v := range c.Views {
			c.Losses = append(c.Losses, shard.JudgeLoss(v, shard.NoNode, c.Copies[s]))
		}

		choice := Choose(c)[0]
		got := fmt.Sprintf("%s %d %v %t%s. %t %d", choice.Remedy, choice.Keep, choice.Absent, choice.PromoteFirst,
			choice.Obstacle, choice.Displaces, shard.GenerationOf(choice.Member))
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestAStoreReturnsInAnUnusedGeneration(t *testing.T) {
	old := id(1, 9)
	c := &Survey{Replaced: []uint64{old, shard.MemberOf(old, 3), shard.MemberOf(old, shard.Displaces)}}
	if got, want := NextMember(c, old), shard.MemberOf(old, 4); got != want {
		t.Errorf("got %x, want %x", got, want)
	}
}
