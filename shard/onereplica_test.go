package shard

import "testing"

func TestOneReplicaCountsFromViewChanges(t *testing.T) {
	const second = int64(1e9)
	views := func(inSync ...bool) []View {
		return []View{{Leader: 0, InSync: inSync[0]}, {Leader: 0, InSync: inSync[1]}, {Leader: 1, InSync: inSync[2]}}
	}
	changes := []struct {
		at    int64
		views []View
	}{
		{50, nil},
		{100, views(true, true, true)},
		{110, views(false, false, true)},
		{112, views(false, true, false)},
		{115, views(true, true, true)},
		{119, views(true, true, false)},
	}

	// Shard 0 has one replica for 5 s, shard 1 for 2 s, and shard 2 for 3 s and the last second.
	for node, wantLed := range []float64{7, 4, 0} {
		c := OneReplica{}
		for _, change := range changes {
			c = OneReplicaAfter(c, change.views, node, change.at*second)
		}

		c = OneReplicaAt(c, 120*second)
		if c.Observed != 20*second || c.Any != 6*second || c.Led != wantLed {
			t.Errorf("node %d: got %+v, want 20 s observed, 6 s on one replica, %v shard-seconds", node, c, wantLed)
		}
		if earlier := OneReplicaAt(c, 119*second); earlier != c {
			t.Errorf("node %d: an earlier time changed the counters to %+v", node, earlier)
		}
	}
}

func TestOneReplicaStartsWithTheFirstViews(t *testing.T) {
	c := OneReplicaAt(OneReplica{}, 500)
	c = OneReplicaAfter(c, []View{{Leader: 0}}, 0, 1000)

	if c = OneReplicaAt(c, 1030); c.Observed != 30 || c.Any != 30 {
		t.Errorf("got %+v, want 30 ns observed and on one replica", c)
	}
}
