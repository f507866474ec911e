package admin

import (
	"slices"
	"testing"
	"time"

	"tandem/shard"
	"tandem/shard/healing"
	"tandem/shard/space"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

func TestDescribeHealing(t *testing.T) {
	var slots []shard.Slot
	for _, name := range []string{"a", "b", "c"} {
		slots = append(slots, shard.Slot{Name: name, Status: shard.SlotActive})
	}
	whole := views.State{Topology: shard.FoundingTopology(shard.Layout{Nodes: 3, Shards: 1}, slots),
		Views: []shard.View{{Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 1}}}}
	running := whole
	running.Topology = shard.Healed(whole.Topology, []int{0, 2}, whole.Views)
	healed := running
	healed.Views = []shard.View{{Leader: 0, Backup: 2, InSync: true}}

	const second = int64(time.Second)
	for _, c := range []struct {
		state                  views.State
		after, silent, present int64
		surveys                bool
		want                   textapi.Healing
	}{
		{whole, space.Forever, 99 * second, 0, false, textapi.Healing{State: "off"}},
		{whole, 60 * second, second, 0, false, textapi.Healing{State: "pending", Seconds: 59}},
		{whole, 60 * second, 60 * second, 0, true, textapi.Healing{State: "waiting", Reason: "full"}},
		{running, 60 * second, 61 * second, 0, true, textapi.Healing{State: "running"}},
		{running, 60 * second, 61 * second, 0, true, textapi.Healing{State: "waiting", Reason: "full"}},
		{running, 60 * second, 0, 0, true, textapi.Healing{State: "running", Sick: true}},
		{healed, 60 * second, 99 * second, 0, false, textapi.Healing{State: "done"}},
		{healed, 60 * second, 0, 20 * second, false, textapi.Healing{State: "returned", Seconds: 40}},
		{healed, 60 * second, 0, 60 * second, true, textapi.Healing{State: "returned", Reason: "full"}},
	} {
		var watch healing.Watch
		watch.Present[0], watch.Present[2] = 1, 1
		watch.Silent[1], watch.Present[1] = c.silent, c.present
		timing := healing.TimingOf(c.after)
		healing.ObserveReplicas(&watch, &c.state, nil, timing, 0)
		c.want.Node = "b"

		got := describeHealing(&c.state, &watch, timing, healing.Wanted(&c.state, &watch, timing, nil), c.want.Reason)
		surveys := healing.MayChange(&c.state, &watch, timing)
		if !slices.Equal(got, []textapi.Healing{c.want}) || surveys != c.surveys {
			t.Errorf("got %+v and a survey: %t; want %+v, %t", got, surveys, c.want, c.surveys)
		}
	}
}
