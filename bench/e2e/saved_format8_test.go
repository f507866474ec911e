package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"tandem/internal/slow"
)

// The cluster has healed the loss of db-2, which now returns. The other nodes' WALs end with overlapping writes after a
// gap, which were never acknowledged and must not appear.
func TestSavedFormat8Opens(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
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
	c.hasSavedConstraints(t, users, 2)
	c.acceptsSavedETag(t, users["u1"])
}

// Without db-1's directory, the last users and reserved elements of the shards that it led are only in db-0's suffixes.
func TestSavedProtocol8KeepsUniqueElements(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	for name, losesLeader := range map[string]bool{"all nodes": false, "without db-1": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan, users := unpackArchive(t, "format-8-457cfbfe", savedLayouts[8])
			if losesLeader {
				succeed(t, os.RemoveAll(filepath.Join(plan.Dir, "db-1")))
			}
			c := startSaved(t, plan)

			c.hasSavedUsers(t, users)
			c.hasSavedIndexes(t, users)
			c.hasSavedLists(t)
			if !losesLeader {
				c.hasSavedEvents(t, 8)
				c.continuesSavedBackup(t, "backup-format-3-457cfbfe", 18)
			}
			c.hasSavedConstraints(t, users, 3)
			c.acceptsSavedETag(t, users["u1"])

			for _, taken := range []string{`["github:1"]`, `["gitlab:21"]`, `["google:4"]`, `["free","google:69"]`} {
				c.eventually(409, "POST", "/api/user", userWithLogins("other", taken))
			}
			c.eventually(201, "POST", "/api/user", userWithLogins("other", `["google:21","github:9"]`))
		})
	}
}
