package leadership

import (
	"testing"

	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
)

func TestViewEvents(t *testing.T) {
	node := &nodetest.Unopened(1).Node
	unchanged := shard.View{Epoch: 1, Leader: 1, Backup: 2, InSync: true}
	before := []shard.View{{Epoch: 1, Leader: 0, Backup: 1, InSync: true}, unchanged}
	after := &views.State{Views: []shard.View{{Epoch: 2, Leader: 1, Backup: 0}, unchanged}}

	if events := viewEvents(node, nil, after); len(events) != 0 {
		t.Errorf("got events %+v for the first views, want none", events)
	}

	events := viewEvents(node, before, after)
	if len(events) != 1 {
		t.Fatalf("got events %+v, want one for the changed view", events)
	}

	got := events[0].Line.(viewEvent)
	want := viewEvent{
		WatchHeader: got.WatchHeader, // has the current time
		Change:      "takeover",
		Epoch:       2,
		Leader:      "db-1",
		Backup:      "db-0",
		Role:        "leader",
		Was:         "backup",
	}
	if got != want {
		t.Errorf("got event %+v, want %+v", got, want)
	}
}
