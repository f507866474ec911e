package router

import (
	"testing"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
)

func TestPacingDelaysNeitherOtherNodesNorFailover(t *testing.T) {
	overloaded, other := testLink(), testLink()
	set := &ViewSet{Views: []shard.View{{Leader: 0, Backup: 1}, {Leader: 1, Backup: 0}},
		Nodes: []Node{{Links: []*Link{overloaded}}, {Links: []*Link{other}}}}
	adjustPace(other, admit.Pace{}, nil, []*wire.Message{{Kind: wire.Error, Code: wire.Busy}, {Kind: wire.Outcome}})
	adjustPace(overloaded, admit.Pace{}, nil, []*wire.Message{{Kind: wire.Error, Code: wire.Overdue}})

	now := host.Clock() + 1
	ops := []Operation{{}, {Message: wire.Message{Shard: 1}}}
	for i := range ops {
		startOperation(&Wave{}, &ops[i], now, &pass{views: set, now: now})
	}
	if wait := ops[0].retry.due - now; wait <= 0 {
		t.Errorf("the attempt at the overloaded node waits %d ns, want a pause", wait)
	}
	if wait := ops[1].retry.due - now; wait != 0 {
		t.Errorf("the attempt at the other node waits %d ns, want 0", wait)
	}

	retry := planRetry(ops[0].retry, shard.View{Epoch: 1, Leader: 1}, none, now)
	if retry.due != now {
		t.Errorf("after a takeover, the attempt waits %d ns, want 0", retry.due-now)
	}
	if retry.node != 1 {
		t.Errorf("after a takeover, the attempt goes to node %d, want 1", retry.node)
	}
}
