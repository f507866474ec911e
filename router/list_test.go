package router

import (
	"slices"
	"testing"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

func TestUsersThatComeWithTheirCountNeedNoSecondRequest(t *testing.T) {
	set := &ViewSet{Nodes: make([]Node, 1)}
	frames := []NodeFrame{{message: &wire.Message{Set: []uint64{0, 1, 2}}}}
	users := []shard.Record{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	count := func(records []shard.Record) (ShardCounts, error) {
		c := ShardCounts{filter: shard.Filter{Fields: shard.HasEmail}, counts: make([]uint64, 3), nodes: make([]int, 3),
			users: map[uint64][]shard.Record{}}
		_, err := addCounts(set, &c, frames, []*wire.Message{{Kind: wire.Matches, Records: records,
			Counts: []wire.ShardCount{{Shard: 0, Users: 2}, {Shard: 1}, {Shard: 2, Users: 1}}}})
		return c, err
	}

	for _, wrong := range [][]shard.Record{users[:1], users[:2], append(users, users[0])} {
		if _, err := count(wrong); err == nil {
			t.Errorf("%d users were accepted for a count of 3", len(wrong))
		}
	}

	c, err := count(users)
	if err != nil {
		t.Fatal(err)
	}
	for offset := range uint64(4) {
		page, _ := PlanPage(shard.Layout{Nodes: 3, Shards: 3}, api.ListQuery{Offset: offset, Limit: 2}, 0, c)
		got, total, _, err := ReadPage(nil, page, c, 2, 0, nil) // the nil router makes any request to a node panic
		if want := users[offset:min(offset+2, 3)]; !slices.Equal(got, want) || total != 3 || err != nil {
			t.Errorf("offset %d: got %v of %d and the error %v, want %v of 3", offset, got, total, err, want)
		}
	}
}
