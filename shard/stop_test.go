package shard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestStopObstacles(t *testing.T) {
	fill := func(n []Standing, _ []View) { n[2].Free = 48 << 20 }
	stop := func(n []Standing, _ []View) { n[2].Ready = false }

	for _, c := range []struct {
		name         string
		nodes        int
		needsWitness bool
		change       func([]Standing, []View)
		unsafe       []int
		reason       string
	}{
		{"healthy", 3, true, func([]Standing, []View) {}, nil, ""},
		{"a full disk, whose own node may restart", 3, true, fill, []int{0, 1}, "no witness, because the disk of db-2 has only 48"},
		{"a full disk, but no need of witnesses", 3, false, fill, nil, ""},
		{"a full disk, and another witness", 4, true, fill, nil, ""},
		{"two full disks of four", 4, true, func(n []Standing, _ []View) { n[2].Free, n[3].Free = 0, 0 }, []int{0, 1}, "no witness"},
		{"a small disk that is half empty", 3, true, func(n []Standing, _ []View) { n[2].Free, n[2].Size = 48<<20, 96<<20 }, nil, ""},
		{"a dead node of three", 3, false, stop, []int{0, 1}, "no majority, because db-2 is down"},
		{"a dead node of five", 5, true, stop, []int{1, 3}, "depends on it, because db-2 is down"},
		{"a repair", 5, true, func(_ []Standing, v []View) { v[0].InSync, v[0].Witness = false, Witness{3, 2} },
			[]int{0, 3}, "shard 0 depends on it, because a replica is catching up"},
		{"a drained node that has stopped", 4, true, func(n []Standing, v []View) {
			n[3].Status, n[3].Ready = SlotLeaving, false
			v[2], v[3] = v[0], v[1]
		}, nil, ""},
	} {
		layout := Layout{Nodes: c.nodes, Shards: c.nodes}
		var nodes []Standing
		var views []View
		for i := range c.nodes {
			nodes = append(nodes, Standing{Slot{Name: fmt.Sprint("db-", i), Status: SlotActive}, true, 1 << 30, 2 << 30})
			views = append(views, InitialView(layout, i))
		}
		c.change(nodes, views)

		got := StopObstacles(nodes, views, c.needsWitness)
		names := func(text string, node int) bool {
			return strings.HasPrefix(text, fmt.Sprintf("stopping db-%d ", node)) && strings.Contains(text, c.reason)
		}
		if !slices.EqualFunc(got, c.unsafe, names) {
			t.Errorf("%s: got %q, want the nodes %v with %q", c.name, got, c.unsafe, c.reason)
		}
	}
}
