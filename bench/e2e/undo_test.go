package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
)

func TestUndoInPlaceThroughKills(t *testing.T) {
	t.Parallel()
	const users = 3000
	plan := planTest(t, 3)
	plan.Flags = []string{"--event-retention", "1h"}
	c, dir := startPlan(t, plan), t.TempDir()

	c.importBenchUsers(0, users)
	c.mustTandem("backup", dir)
	want := c.exportedUsers()

	// A restore's point in time has millisecond precision, so make sure that the accident falls in a later millisecond.
	at := time.Now().Format(time.RFC3339Nano)
	time.Sleep(2 * time.Millisecond)

	var lines []string
	for i := range uint64(users / 3) {
		lines = append(lines,
			fmt.Sprintf(`{"op":"update","user":{"id":%q,"name":"wrong"}}`, workload.MakeUser(1, 3*i).ID),
			fmt.Sprintf(`{"op":"delete","user":{"id":%q}}`, workload.MakeUser(1, 3*i+1).ID),
			fmt.Sprintf(`{"op":"create","user":%s}`, userJSON(workload.MakeUser(2, i))))
	}
	for batch := range slices.Chunk(lines, 300) {
		c.applyBatch(batch...)
	}
	c.mustTandem("backup", dir)

	undo := []string{"restore", dir, "--at", at, "--overwrite", "--prune"}
	c.restoreThroughKills(2, 4, undo, undo)
	if got := c.exportedUsers(); !slices.Equal(got, want) {
		t.Errorf("the %d users differ from the %d before the accident", len(got), len(want))
	}
	if said := c.mustTandem(undo...); !strings.HasPrefix(said, "0 users created, 0 changed and 0 deleted") {
		t.Errorf("a repeated undo wrote users: %s", said)
	}
}
