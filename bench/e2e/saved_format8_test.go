package e2e

import "testing"

// The cluster has healed the loss of db-2, which now returns. The other nodes' WALs end with overlapping writes after a
// gap, which were never acknowledged and must not appear.
func TestSavedFormat8Opens(t *testing.T) {
	t.Parallel()
	plan, users := unpackSaved(t, 8)
	if saved := (&testCluster{plan: plan}); !saved.hasGap(0) || !saved.hasGap(1) {
		t.Fatal("found no batches after a gap in the saved WALs")
	}
	c := startSaved(t, plan)
	c.awaitAdvice("db-2 is back, and gets its share")

	c.hasSavedUsers(t, users)
	c.hasSavedIndexes(t, users)
	c.hasSavedLists(t)
	c.hasSavedEvents(t, 8)
	c.continuesSavedBackup(t, "backup-format-3-9a4e891a", 22)
	c.hasSavedConstraints(t, users)
	c.acceptsSavedETag(t, users["u1"])
}
