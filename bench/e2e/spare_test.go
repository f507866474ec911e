package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"tandem/internal/slow"
)

// db-1 starts once without its volume. It has the volume back when the disk of db-0 is lost.
func TestAcceptLossKeepsARemountedCopy(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossKeepsAnIntactBackupOverACorruptLeader")
	t.Parallel()
	c := startWithoutWitnesses(t, planSmall(t, 5))
	users := createMany(t, c, 0, 200)
	c.settle()
	c.stop(1)
	volume := c.copyDataDir(1)
	c.wipe(1)
	c.start(1)
	c.settle()

	c.stop(1)
	c.awaitAdvice("do not stop db-0", "do not stop db-2")
	c.restoreDataDir(1, volume)
	c.kill(0)
	c.wipe(0)
	c.relaunch(0)
	c.relaunch(1)
	c.awaitAdvice("leader db-0: lost, backup db-1: intact in the former store", "`tandem accept-loss --shards 0,5 --dry-run`")
	c.neverAdvises("directory away")
	c.awaitLine(c.plan.Addrs[1], "REVIVE 2 ..", "expected REVIVE member store")
	nodeCommand(t, []string{"export", c.dataDirs()[1], filepath.Join(t.TempDir(), "users")}, 1, "is in use")

	c.acceptLoss(0, "--force", "Shard 0 continues from the copy on db-1", "Shard 5 continues")
	c.awaitHealthyWith(users)
}

// A lone leader is restored from a snapshot, which is stale but still has more than the backup replica.
func TestAcceptLossKeepsASetAsideCopy(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossKeepsAnIntactBackupOverACorruptLeader")
	t.Parallel()
	c, early, late := afterLeadingAlone(t)
	users := append(early, late...)
	snapshot := c.copyDataDir(0)
	c.start(0)
	c.retag(c.usersOf(late, 0)[0])
	c.kill(0)
	c.restoreDataDir(0, snapshot)
	c.relaunch(1)
	c.awaitAdvice("start db-0 with its data")
	c.relaunch(0)
	c.awaitAdvice("former db-0: intact in the former store", "run `tandem accept-loss")

	aside, _ := filepath.Glob(filepath.Join(c.dataDirs()[0], "set-aside-*"))
	file := filepath.Join(t.TempDir(), "users")
	out := nodeCommand(t, []string{"export", "--shards", "0,3", aside[0], file}, 0)
	if got, want := sumAfter(out, "wrote "), len(c.usersOf(users, 0)); got != want {
		t.Errorf("exported %d users, want %d:\n%s", got, want, out)
	}

	c.acceptLoss(5, "--shards 0", "would also lead shard 3")
	c.acceptLoss(0, "", "Shard 0 continues from the copy on db-0")
	c.awaitHealthyWith(users)
	if _, err := os.Stat(aside[0]); err == nil {
		t.Errorf("%s was not moved back", aside[0])
	}
}

// As above, but the new store of db-0 joins first, so the vanished store of db-1 is the lone leader.
func TestARemountedCopyDisplacesALostLeader(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossKeepsAnIntactBackupOverACorruptLeader")
	t.Parallel()
	plan := planWithoutFailover(t, 5) // shards 0 and 5 must be in sync when their nodes are killed
	plan.Shards = 10
	c := startPlan(t, plan)
	users := createMany(t, c, 0, 200)
	c.settle()
	c.stop(1)
	volume := c.copyDataDir(1)
	c.wipe(1)
	c.start(1)
	c.settle()

	c.killNodes()
	c.wipe(0)
	for _, i := range []int{0, 2, 3, 4} {
		c.relaunch(i)
	}
	c.awaitAdvice("backup db-0: intact", "leader db-1: unreachable")
	c.restoreDataDir(1, volume)
	c.relaunch(1)
	c.awaitAdvice("leader db-1: intact in the former store", "`tandem accept-loss --shards 0,5 --dry-run`")

	c.acceptLoss(5, "--shards 0", "would also lead shard 5")
	c.acceptLoss(0, "", "Shard 0 continues from the copy on db-1", "Shard 5 continues")
	c.awaitHealthyWith(users)
	c.kill(1)
	c.start(1)
	c.awaitHealthyWith(users)
}
