package healing

import (
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/views"
)

// look is what the Raft leader sees of node 1 in one second.
type look struct {
	silent, inSync, othersLag, corruptLeader bool
	lag                                      int
	sent                                     float64
}

// isUnwanted observes a second, and reports whether node 1 should have no replicas.
func isUnwanted(w *Watch, t shard.Topology, l look) bool {
	witness, timing := shard.Witness{Node: 2, Named: 1}, TimingOf(10*minute)
	state := &views.State{Topology: t, Views: []shard.View{{Leader: 0, Backup: 1, InSync: l.inSync, Witness: witness},
		{Leader: 0, Backup: 2, InSync: !l.othersLag}}}
	*w = Observe(*w, []bool{true, !l.silent, true}, 1e9)
	ObserveReplicas(w, state, []Progress{{Intact: !l.corruptLeader, Lag: uint64(l.lag), Sent: l.sent}, {Intact: true}}, timing, 1e9)

	return slices.Contains(Wanted(state, w, timing, nil).Without, 1)
}

func TestWhichNodesAreSick(t *testing.T) {
	for name, c := range map[string]struct {
		minute int // in which healing begins; 30 for never
		at     func(second int) look
	}{
		"a slow disk":                 {11, func(s int) look { return look{inSync: s%20 == 0, lag: s % 7} }},
		"a snapshot that starts over": {10, func(s int) look { return look{silent: s%50 == 0, lag: s, sent: float64(s%50) / 100} }},
		"a repair that stops":         {21, func(s int) look { return look{lag: max(800, 2000-s)} }},
		"a long catch-up":             {30, func(s int) look { return look{lag: 2000 - s} }},
		"a long snapshot":             {30, func(s int) look { return look{lag: s, sent: float64(s) / 2000} }},
		"a return at the last moment": {30, func(s int) look { return look{silent: s < 599, lag: min(9*s, 6000-s)} }},
		"frequent restarts":           {30, func(s int) look { return look{silent: s%30 < 5, inSync: s%30 > 12} }},
		"several long outages":        {30, func(s int) look { return look{silent: s%600 < 500, inSync: s%600 > 520} }},
		"most nodes are slow":         {30, func(s int) look { return look{othersLag: s%3 > 0} }},
		"its leader is corrupt":       {30, func(int) look { return look{corruptLeader: true} }},
	} {
		state, _ := withDeadNode(3)
		var w Watch
		second := 1
		for second < 1800 && !isUnwanted(&w, state.Topology, c.at(second)) {
			second++
		}
		if second/60 != c.minute {
			t.Errorf("%s: healing begins after %d s, want minute %d", name, second, c.minute)
		}
	}
}

func TestASickNodeWaitsLongerEachTime(t *testing.T) {
	state, _ := withDeadNode(3)
	healed := shard.Healed(state.Topology, []int{0, 2}, state.Views)
	var w Watch
	for _, want := range []int{20 * 60, 40 * 60} {
		for range 600 {
			isUnwanted(&w, state.Topology, look{})
		}
		got := 1
		for isUnwanted(&w, healed, look{inSync: true}) {
			got++
		}
		if got != want {
			t.Errorf("it gets its share after %d s, want %d", got, want)
		}
	}
}
