package router

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"tandem/shard"
)

func TestViewChangesAreLoggedInGroups(t *testing.T) {
	log, changes := strings.Builder{}, []ViewChange{}
	for i, s := range []int{7, 1, 4} {
		at := time.Unix(0, 0).Add(time.Duration(i) * time.Millisecond)
		changes = append(changes, ViewChange{at, s, shard.SyncedBack, "a", "b"},
			ViewChange{at, s, shard.HandedBack, "b", "a"})
	}

	router := &Router{log: slog.New(slog.NewTextHandler(&log, nil))}
	logChanges(router, changes)

	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], `reason=back_in_sync leader=a backup=b shards="[1 4 7]"`) ||
		!strings.Contains(lines[1], `reason=handed_back leader=b backup=a shards="[1 4 7]"`) {
		t.Errorf("got log\n%s\nwant one line per reason, each for shards 1, 4 and 7", &log)
	}
}
