package router

import (
	"testing"

	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/host"
)

func TestPacingDelaysNeitherOtherNodesNorFailover(t *testing.T) {
	overloaded, other := &Link{}, &Link{}
	set := &ViewSet{Views: []shard.View{{Leader: 0, Backup: 1}, {Leader: 1, Backup: 0}},
		Nodes: []Node{{Links: []*Link{overloaded}}, {Links: []*Link{other}}}}
	adjustPace(other, admit.Pace{}, nil, []*wire.Message{{Kind: wire.Error, Code: wire.Busy}, {Kind: wire.Outcome}})
	adjustPace(overloaded, admit.Pace{}, nil, []*wire.Message{{Kind: wire.Error, Code: wire.Overdue}})

	now := host.Clock() + 1
	ops := []Operation{{}, {Message: wire.Message{Shard: 1}}}
	for i := range ops {
		resetOperation(&ops[i], set, now, now)
	}
	if ops[0].retry.due <= now || ops[1].retry.due != now {
		t.Errorf("the attempts wait %d and %d ns; only the first should", ops[0].retry.due-now, ops[1].retry.due-now)
	}

	if retry := planRetry(ops[0].retry, shard.View{Epoch: 1, Leader: 1}, none, now); retry.due != now || retry.node != 1 {
		t.Errorf("after a takeover: %+v", retry)
	}
}
