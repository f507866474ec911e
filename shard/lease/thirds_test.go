package lease

import (
	"testing"

	"tandem/shard"
)

// Node 3 shares shards only with node 0. So nodes 3 and 1 open an extra session, which lets node 3 name node 1 as a
// witness when node 0 fails (rule R50).
func TestNodeWithOneNeighbourGetsAThird(t *testing.T) {
	views := []shard.View{{Leader: 0, Backup: 1}, {Leader: 1, Backup: 2}, {Leader: 2, Backup: 0}, {Leader: 3, Backup: 0}}
	for s := range views {
		views[s].InSync = true
	}
	topology := shard.Topology{Ring: []int{0, 1, 2, 3}}

	for _, c := range []struct {
		self, peer int
		aloneAfter int64
		want       bool
	}{{3, 1, 1, true}, {1, 3, 1, true}, {3, 2, 1, false}, {2, 3, 1, false}, {3, 1, 0, false}, {1, 3, 0, false}} {
		timing := DefaultTiming()
		timing.AloneAfter = c.aloneAfter
		sessions := NewSessions(Config{Nodes: 4, Self: c.self, Shards: []int{0, 1, 2, 3},
			LastEntries: make([]shard.Position, len(views)), Timing: timing}, 0)

		Assign(sessions, c.self, views, &topology, 0)
		if got := sessions[c.peer] != nil; got != c.want {
			t.Errorf("AloneAfter %d: node %d has a session with node %d: got %v, want %v", c.aloneAfter, c.self, c.peer, got, c.want)
		}
	}
}

// Rule R92. Node 3 is pinged only for lack of neighbours, so its session may be too new when a zone fails.
func TestAnExtraPeerDoesNotStandForAThirdZone(t *testing.T) {
	var needed [shard.MaxNodes]bool
	topology := shard.Topology{Ring: []int{0, 1, 3, 2}}
	topology.Zones = shard.Zones{"a", "b", "c", "c"}

	needThirds(&needed, &Session{Nodes: 4}, []shard.View{inSync}, &topology)
	if !needed[2] || !needed[3] {
		t.Errorf("got sessions with %v, want them with the nodes 2 and 3", needed[:4])
	}
}

// Node 0 has taken over from node 2, and its session with the witness is the first to learn that (rule R43).
func TestNewLeaderAsksItsWitnessAtOnce(t *testing.T) {
	sessions := NewSessions(Config{Nodes: 3, Shards: []int{0}, LastEntries: make([]shard.Position, 1),
		Timing: DefaultTiming()}, 0)
	won := shard.View{Epoch: 2, Leader: 0, Backup: 2, Witness: shard.Witness{Node: 1, Named: 2}}
	Assign(sessions, 0, []shard.View{won}, &shard.Topology{}, 0)

	for proposed, want := range map[shard.View]int{won: 1, {}: 0} { // without a proposal, it may have restarted
		sessions[2].Shares[0].Proposed = proposed
		e := Event{Kind: ViewsLearnt, Views: []shard.View{won}}
		if CompleteEvent(sessions, 1, &e); len(e.Witnessed) != want {
			t.Errorf("after proposing %+v: got the claims %v, want %d", proposed, e.Witnessed, want)
		}
	}
}

// A leader whose neighbours are all down may still reach a majority, and then ends its wait (rule R60).
func TestIsolatedLeaderContinuesAlone(t *testing.T) {
	p := sessionAt(0, shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}, ms)
	p.Timing.AloneAfter, p.SteppedAt = 1000*ms, 2990*ms

	p, _ = stepAll(p, Event{Kind: NoticeGiven, Notice: shard.WitnessSilent, Epoch: 2, About: ms, Elsewhere: ms,
		Now: 3000 * ms})
	if got, want := p.Shares[0].Proposed, (shard.View{Epoch: 3, Backup: 1}); !p.Isolated || got != want {
		t.Errorf("got the proposal %+v and isolated = %t, want %+v and true", got, p.Isolated, want)
	}
}

// Rule R102. Only the witness can tell whether a doubtful leader has every acknowledged write.
func TestDoubtfulLeaderWaitsForItsWitness(t *testing.T) {
	p := sessionAt(0, shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}, ms)
	p.Timing.AloneAfter, p.SteppedAt = 1000*ms, 2990*ms
	p.Shares[0].Doubtful = true

	p, _ = stepAll(p, Event{Kind: NoticeGiven, Notice: shard.WitnessSilent, Epoch: 2, About: ms, Now: 3000 * ms})
	if hasProposal(&p.Shares[0]) {
		t.Errorf("got the proposal %+v, want none", p.Shares[0].Proposed)
	}
}

// Rule R50. Node 4 has been healed away, so nodes 0 and 2 are a majority with it if both their neighbours fail.
func TestHealedRingPingsAcross(t *testing.T) {
	topology := shard.Topology{Ring: []int{0, 1, 2, 3}}
	topology.Operation = shard.Operation{Kind: shard.DrainNode, Healing: true, FormerRing: []int{0, 1, 2, 3, 4}}
	var views []shard.View
	for node := range 4 {
		views = append(views, shard.View{Leader: node, Backup: (node + 1) % 4, InSync: true})
	}

	var needed [shard.MaxNodes]bool
	if needThirds(&needed, &Session{Nodes: 5}, views, &topology); !needed[2] {
		t.Errorf("node 0 has extra sessions with %v, want one with node 2", needed[:5])
	}
}
