package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tandem/bench/workload"
	"tandem/internal/slow"
	"tandem/node/wal/format"
)

// garbleLastWrite kills all nodes just after a create in shard 0, and flips a bit of it in the WAL of db-0, the leader.
// It returns the users that were created.
func (c *testCluster) garbleLastWrite() (created []workload.User) {
	var users []workload.User
	for i := range 60 {
		users = append(users, workload.User{ID: fmt.Sprint("u", i), Name: fmt.Sprint("the last write ", i), Email: "e"})
	}

	for _, user := range c.usersOf(users, 0) { // a write of Raft may follow the create, and prove that it was synced
		c.createAll(c.t, []workload.User{user})
		c.killNodes()
		created = append(created, user)

		dir := c.dataDirs(0)[0]
		paths, _ := filepath.Glob(filepath.Join(dir, "wal", "0*.wal"))
		data, err := os.ReadFile(slices.Max(paths))
		succeed(c.t, err)
		header, _ := format.ReadHeader(data)
		pieces := format.Read(header.LogID, header.Segment, data).Pieces
		if n := len(pieces); n > 0 && bytes.Contains(pieces[n-1].Batch, []byte(user.Name)) {
			data[pieces[n-1].Block*format.BlockSize+100] ^= 1
			succeed(c.t, os.WriteFile(slices.Max(paths), data, 0o600))
			succeed(c.t, os.RemoveAll(filepath.Join(dir, "synced-to"))) // it shows that the machine has not rebooted
			return created
		}
		c.launchNodes()
		c.settle()
	}
	c.t.Fatal("no create was the last batch")

	return nil
}

func TestAGarbledLastWriteWaitsForTheOtherReplica(t *testing.T) {
	slow.Test(t, "a variation of TestAcceptLossGivesUpAStoppedLeaderOnlyByForce")
	t.Parallel()
	for _, peer := range []string{"returns", "is given up"} {
		t.Run(peer, func(t *testing.T) {
			plan := planWithoutFailover(t, 3) // db-0 must lead shard 0, with db-1 in sync
			plan.Shards = 3
			c := startPlan(t, plan)
			users := c.garbleLastWrite()

			c.relaunch(2)
			c.start(0)
			c.kill(0) // the doubt must outlast the WAL that raised it
			c.start(0)
			c.awaitAdvice("db-0: intact except for a torn or garbled last write", "start db-1 with its data",
				"at most the writes of the last moment before db-0 stopped")
			c.acceptLoss(0, "--dry-run", "At most the writes of the last moment before db-0 stopped")

			if peer == "is given up" {
				c.mustTandem("accept-loss", "--shards", "0", "--force")
			}
			c.start(1)
			if peer == "is given up" { // the write is lost, and survives only in the returning replica's dropped copy
				c.awaitAdvice("shard 0 has lost acknowledged writes")
				c.settle()
				c.checkAllUsers(t, users[:len(users)-1])
				c.rescueLostWrites()
			}
			c.awaitHealthyWith(users)
		})
	}
}
