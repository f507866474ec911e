package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/bench/workload"
	"tandem/internal/slow"
)

// afterLeadingAlone returns a cluster in which db-0 led shards 0 and 3 without db-1 while the late users were created.
// Both nodes are stopped, and db-0 has the early users in table files.
func afterLeadingAlone(t *testing.T) (c *testCluster, early, late []workload.User) {
	c = startWithoutWitnesses(t, planSmall(t, 3))
	early = createMany(t, c, 0, 160)
	c.settle()
	c.flushAndStop(0)
	c.start(0)
	c.settle()

	c.kill(1)
	late = createMany(t, c, 160, 30)
	c.kill(0)

	return c, early, late
}

func (c *testCluster) acceptLoss(code int, flags string, texts ...string) string {
	c.t.Helper()
	return c.tandemSays(code, strings.Fields("accept-loss "+flags), texts...)
}

// sumAfter adds up the numbers that follow a phrase.
func sumAfter(text, phrase string) (sum int) {
	for _, rest := range strings.Split(text, phrase)[1:] {
		var n int
		_, _ = fmt.Sscanf(rest, "%d", &n)
		sum += n
	}

	return sum
}

func TestAcceptLossKeepsAnIntactBackupOverACorruptLeader(t *testing.T) {
	t.Parallel()
	c, early, late := afterLeadingAlone(t)
	corruptTables(t, c.dataDirs()[0], func(int64) int64 { return 20 })
	c.relaunch(0)
	c.awaitAdvice("shards 0 3 is known", "leader db-0: corrupt", "start db-1 with its data; only if that is gone for good")
	c.acceptLoss(5, "", "unreachable", "start db-1")

	c.relaunch(1)
	c.awaitAdvice("run `tandem accept-loss --shards 0,3 --dry-run`")
	if _, status := runGatewayStatus(t, c.plan.HTTP); strings.Contains(status, "node accept-loss") {
		t.Errorf("the status names the offline command, which would keep the worse copy:\n%s", status)
	}
	plan := c.acceptLoss(0, "--dry-run", "would continue from the copy on db-1", "Nothing has changed")
	if got, want := sumAfter(plan, "with exactly "), len(c.usersOf(early, 0)); got != want {
		t.Errorf("the dry run announces %d users, want %d:\n%s", got, want, plan)
	}
	if got, want := sumAfter(plan, "at least "), len(c.usersOf(late, 0)); got != want {
		t.Errorf("the dry run announces %d lost writes, want %d:\n%s", got, want, plan)
	}

	c.awaitLine(c.plan.Addrs[2], "PROMOTE 0 0 db-1", "were compared in epoch 0")
	c.awaitLine(c.plan.Addrs[2], "PROMOTE 6 1 db-1", "with a shard below 6")
	c.acceptLoss(1, "--shards 6", "expected shards from 0 to 5")
	c.acceptLoss(80, "--shards=", "--shards")
	c.acceptLoss(0, "--shards 3", "Shard 3 continues")
	c.acceptLoss(0, "", "Shard 0 continues")
	c.awaitAdvice("shard 0 has lost acknowledged writes") // the late users are readable in the corrupt copy
	c.forgetLostWrites()
	c.checkAllUsers(t, append(early, c.usersOf(late, 1, 2)...))
	c.acceptLoss(0, "", "Nothing to accept")
}

func TestAcceptLossGivesUpAStoppedLeaderOnlyByForce(t *testing.T) {
	t.Parallel()
	c, early, late := afterLeadingAlone(t)
	c.awaitAdvice("no node is in contact with a majority")
	c.acceptLoss(3, "--force", "more than half of the nodes")

	c.relaunch(1)
	c.awaitAdvice("start db-0 with its data; only if that is gone for good, run `tandem accept-loss --shards 0,3 --force")
	c.acceptLoss(5, "", "start db-0")
	c.acceptLoss(0, "--force", "Shard 0 continues from the copy on db-1", "no reachable copy shows how many")
	c.awaitAdvice("DEGRADED", "`tandem nodes replace db-0 ")

	c.relaunch(0) // it returns after all
	c.awaitAdvice("DEGRADED", "shard 0 has lost acknowledged writes", "shard 3 has lost acknowledged writes")
	c.settle()
	c.checkAllUsers(t, slices.Concat(early, c.usersOf(late, 1, 2)))

	c.expectPurge(2, "has writes that shard 3 has lost", "`tandem-node forget '")
	c.rescueLostWrites()
	c.awaitHealthyWith(append(early, late...))
}

func TestAcceptLossNamesTheOfflineCommandIfSalvagingLosesLeast(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossKeepsAnIntactBackupOverACorruptLeader")
	t.Parallel()
	c, early, late := afterLeadingAlone(t)
	c.markCorrupt(0) // everything remains readable
	c.relaunch(0)
	c.relaunch(1)

	const advice = "best copy, stop db-0, run `tandem-node accept-loss --data DIR --shards 0,3 --dry-run`"
	c.awaitAdvice(advice)
	c.acceptLoss(5, "--force", advice, "would continue from the copy on db-0")

	c.stop(0)
	nodeCommand(t, []string{"accept-loss", "--data", c.dataDirs()[0], "--shards", "0,3"}, 0, "the loss is accepted")
	c.relaunch(0)
	c.settle()
	c.checkAllUsers(t, slices.Concat(early, late))

	// The stale backup's copies cannot be compared with a salvaged log, so they may have users that it lacks.
	c.awaitAdvice("shard 0 has lost acknowledged writes", "shard 3 has lost acknowledged writes")
	c.rescueLostWrites()
	c.awaitHealthyWith(append(early, late...))
}
