package purge

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard/space"
)

func TestARequestIsServedByAPurgeThatStartsAfterIt(t *testing.T) {
	requested, first := admitPurge(nil, "a", 3, "compacting")
	if requested[0].round != 4 || first.State != space.PurgeRunning || !strings.Contains(first.Detail, "queued") {
		t.Errorf("during an earlier purge: got %+v, %+v; want the request queued for round 4", requested, first)
	}

	requested, again := admitPurge(requested, "a", 4, "compacting")
	if len(requested) != 1 || again.Detail != "compacting" {
		t.Errorf("the same id during its purge: got %+v, %+v; want one request at the current step", requested, again)
	}

	for i := range 2 * maxPurgeIDs {
		requested, _ = admitPurge(requested, fmt.Sprint(i), 4, "")
	}
	if len(requested) != maxPurgeIDs {
		t.Errorf("got %d ids, want maxPurgeIDs", len(requested))
	}
}
