package leadership

import (
	"testing"

	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
)

func TestViewEvents(t *testing.T) {
	node := &nodetest.Unopened(1).Node
	before := []shard.View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}, {Epoch: 1, Leader: 1, Backup: 2, InSync: true}}
	after := &views.State{Views: []shard.View{{Epoch: 2, Leader: 1, Backup: 0}, before[1]}}
	list := viewEvents(node, before, after)
	if len(list) != 1 || len(viewEvents(node, nil, after)) != 0 {
		t.Fatalf("got events %+v, want one for the changed view and none for first views", list)
	}
	got := list[0].Line.(viewEvent)
	if got.Change != "takeover" || got.Leader != "db-1" || got.Backup != "db-0" || got.Role != "leader" || got.Was != "backup" {
		t.Errorf("got %+v, want a takeover by this node, db-1, from db-0", got)
	}
}
