package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
)

var scrubLayout = shard.Layout{Nodes: 3, Shards: 3}

// startScrubbing starts a cluster of three shards that scrubs all the time, with small table files.
func startScrubbing(t *testing.T, plan dev.Plan, flags ...string) *testCluster {
	t.Helper()
	plan.Shards = scrubLayout.Shards
	plan.Flags = flags
	plan.Env = append(plan.Env, "TANDEM_SCRUB_EVERY=1ms", "TANDEM_TABLE_KB=4")

	return startPlan(t, plan)
}

// scrubbedSince reports whether every shard was compared after since. It fails the test if replicas differ.
func (c *testCluster) scrubbedSince(since time.Time) bool {
	c.t.Helper()
	var status struct {
		Shards []struct {
			Scrubbed time.Time
			Differs  string
		}
	}
	_, text := runGatewayStatus(c.t, c.plan.HTTP, "-o", "json")
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		c.t.Fatal(err, text)
	}

	all := len(status.Shards) == c.plan.Shards
	for _, s := range status.Shards {
		if s.Differs != "" {
			c.t.Fatal("a scrub reports that equal replicas differ: ", s.Differs)
		}
		all = all && s.Scrubbed.After(since)
	}

	return all
}

// Replicas are compared while users are created, updated and deleted, and found equal.
func TestScrubsUnderWrites(t *testing.T) {
	t.Parallel()
	c := startScrubbing(t, planTest(t, scrubLayout.Nodes))

	for round, rounds, began := 0, 0, time.Now(); rounds < 3; round++ {
		if time.Since(began) > patience {
			t.Fatal("not all shards were scrubbed in time")
		}
		forEach(t, 200, func(i int) error {
			id := fmt.Sprint("u", round, "-", i)
			_, err := c.retryUntil(201, "POST", "/api/user/", userJSON(workload.User{ID: id, Name: "n", Email: "e", Group: 1}))
			if err == nil {
				_, err = c.retryUntil(200, "PUT", "/api/user/", userJSON(workload.User{ID: id, Name: "other", Email: "e", Group: 2}))
			}
			if err == nil && i%2 == 0 {
				_, err = c.retryUntil(204, "DELETE", "/api/user/"+id, "")
			}
			return err
		})
		if c.scrubbedSince(began) {
			rounds, began = rounds+1, time.Now()
		}
	}
}

// shorten removes users of shard 0 from a stopped node and adjusts its counts to match. A rebuild in release ad09b6c
// could leave a replica in that state.
func shorten(t *testing.T, dir string, n int) {
	t.Helper()
	editShard(t, dir, n, func(db store.DB, cursor store.Cursor, users []shard.Record) store.Part {
		deletes := []shard.Entry{}
		for _, u := range users {
			deletes = append(deletes, shard.Entry{Result: shard.Deleted, ID: u.ID, LSN: cursor.Last})
		}
		replica := store.Copy{Layout: scrubLayout, Family: store.FamilyID(db, 0), Counts: &cursor.Counts}
		return store.EntriesPart(replica, deletes, false, 0)
	})
}

// editShard reads the first n users of shard 0 from a stopped node, passes them to edit, and writes the changes that
// edit returns.
func editShard(t *testing.T, dir string, n int, edit func(store.DB, store.Cursor, []shard.Record) store.Part) {
	t.Helper()
	// Edit a copy, because this process never releases RocksDB's lock on a directory that it has opened.
	out, err := exec.Command("cp", "-a", dir, dir+".open").CombinedOutput()
	if err != nil {
		t.Fatal(err, string(out))
	}
	db, err := store.Open(store.Options{Data: dir + ".open", Shards: scrubLayout.Shards, CacheMB: 1}, store.Mode{})
	succeed(t, err)

	scan := store.OpenScan(db, 0)
	defer store.CloseScan(scan)
	cursor, err := store.NewCursor(scan)
	users, _, bad := store.ReadUsers(scan, cursor, n, 1<<20)
	if err = errors.Join(err, bad); err != nil || len(users) != n {
		t.Fatalf("read %d users, want %d (error: %v)", len(users), n, err)
	}

	batch := store.JoinParts(nil, []store.Part{edit(db, cursor, users)})
	if err = errors.Join(store.WriteBatch(db, batch), store.FlushShard(db, 0)); err != nil {
		t.Fatal(err)
	}

	if out, err = exec.Command("sh", "-c", `rm -r "$0" && cp -a "$0.open" "$0"`, dir).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
}

// A replica with missing users is reported, even after a restart. The command that "tandem status" suggests restores
// all users.
func TestReplicaWithMissingUsersIsFoundAndDiscarded(t *testing.T) {
	t.Parallel()
	c := startScrubbing(t, planWithoutFailover(t, scrubLayout.Nodes)) // only a replica that is in sync can be discarded
	users := createMany(t, c, 0, 300)
	dir := filepath.Join(c.plan.Dir, "db-0")
	discard := func(flags ...string) (string, error) {
		args := append([]string{"discard", "--data", dir}, flags...)
		out, err := exec.Command(filepath.Join(binaries, "node"), args...).CombinedOutput()
		return string(out), err
	}

	c.flushAndStop(0)
	shorten(t, dir, 10)
	c.start(0)
	c.awaitAdvice("DEGRADED", "the replicas of shard 0 differ", "db-0 has", "node discard")

	for _, name := range []string{"db-0", "db-1"} {
		awaitText(t, "the verdicts of "+name, func() (string, error) {
			verdicts, err := store.ReadScrubResults(filepath.Join(c.plan.Dir, name))
			return verdicts[0].Dispute, err
		}, "users")
	}
	if out, err := discard("--shards", "0"); err == nil {
		t.Fatalf("node discard succeeded on a running node: %s", out)
	}

	c.settle()
	c.stop(1)
	c.start(1)
	if line, _ := dev.Query(c.plan.Addrs[1], "SHARDS"); !strings.Contains(line, `"differs"`) {
		t.Errorf("the report that the replicas differ did not survive a restart: %s", line)
	}
	c.settle()

	c.stop(0)
	if out, err := discard("--shards", "0,2"); err == nil || !strings.Contains(out, "shard 2") {
		t.Fatalf("want node discard to reject shard 2, whose replicas do not differ: %s", out)
	}
	if out, err := discard("--shards", "0"); err != nil {
		t.Fatal(err, out)
	}
	c.relaunch(0)
	c.awaitAdvice("HEALTHY")
	c.settle()
	c.checkAllUsers(t, users)
}

// Discarding the only serving replica needs --force. The documented steps then restore the other replica's users.
func TestOutOfSyncReplicaCanBeKept(t *testing.T) {
	slow.Test(t, "a variation of TestReplicaWithMissingUsersIsFoundAndDiscarded")
	t.Parallel()
	// The test chooses which replica leads alone, so it must see no other failover.
	c := startScrubbing(t, planWithoutFailover(t, scrubLayout.Nodes), "--alone-after", "0")
	users := createMany(t, c, 0, 300)
	short := c.dataDirs()[0]

	c.flushAndStop(0)
	shorten(t, short, 10)
	c.start(0)
	c.awaitAdvice("DEGRADED", "the replicas of shard 0 differ")
	c.settle()

	c.stop(1)
	createMany(t, c, 300, 20)
	c.awaitAdvice("db-0 leads the shard without a backup", "Keep a replica that is out of sync")
	awaitText(t, "the verdict of db-0", func() (string, error) {
		verdicts, err := store.ReadScrubResults(short)
		return fmt.Sprint(verdicts[0].Alone), err
	}, "true")
	c.kill(0)
	c.kill(2)

	discard := []string{"discard", "--data", short, "--shards"}
	nodeCommand(t, append(discard, "0"), 1, "leads shard 0 alone")
	nodeCommand(t, append(discard, "1", "--force"), 1, "no replica of shard 1")
	nodeCommand(t, append(discard, "0", "--force"), 0, "discarded")
	nodeCommand(t, recoverArgs(c.dataDirs(), "--allow-loss"), 0, "start all nodes")
	c.launchNodes()
	c.forgetLostWrites()
	c.readAll(t, users)
}
