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
		c.Copies[0][node], c.Copies[1][node] = shard.KnownCopy{Health: shard.CopyLost}, shard.KnownCopy{Health: shard.CopyLost}
	}
	ofLeader := func(c *Survey) { c.Stores[0].Node, c.Stores[0].Member = 0, c.Members[0] }

	for i, test := range []struct {
		want   string
		change func(*Survey)
	}{
		{"revive 1 [] false", func(*Survey) {}},
		{"revive 0 [] true", ofLeader},
		{"wait -1", func(c *Survey) { ofLeader(c); c.Views[1] = shard.View{Backup: 2} }},
		{"shard 1 depends", func(c *Survey) { ofLeader(c); c.Views[1].Witness.Named = 1 }},
		{"promote 1 [] false.", func(c *Survey) { c.Stores[0].Copies[0] = at(5) }},
		{"promote 1 [1]", func(c *Survey) { c.Stores[0].Copies[0] = shard.KnownCopy{Health: shard.CopyUnknown} }},
		{"wait -1", func(c *Survey) { c.Stores[0].Copies[0].Health = shard.CopyUnmeasured }},
		{"promote 1 [] false.", func(c *Survey) { c.Stores[0].Copies[0].Health, c.Stores[0].Copies[0].Users = shard.CopyCorrupt, 4 }},
		{"a recovery", func(c *Survey) { c.Stores[0].LeftOut = true }},
		{"no place", func(c *Survey) { c.Stores[0].Node = shard.MaxNodes }},
		{"no place", func(c *Survey) { c.Replaced = nil }},
		{"the majority", func(c *Survey) { lose(c, 4) }},
		{"shard 1 needs", func(c *Survey) { c.Views[1] = shard.View{Leader: 1, Backup: 2} }},
		{"shard 1 needs", func(c *Survey) { c.Views[1] = shard.View{Backup: 1}; c.Copies[1][1] = at(20) }},
		{"shard 0 depends", func(c *Survey) { lose(c, 1); c.Views[0] = shard.View{Leader: 1} }},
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
		got := fmt.Sprintf("%s %d %v %t%s.", choice.Remedy, choice.Keep, choice.Absent, choice.PromoteFirst, choice.Obstacle)
		if !strings.Contains(got, test.want) {
			t.Errorf("case %d: got %q, want %q", i, got, test.want)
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
