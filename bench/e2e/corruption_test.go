package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/shard"
)

// dropped is what a node logs when it discards a corrupt replica of a shard.
const dropped = "dropping it and rebuilding it from the other replica"

// corruptTables corrupts 16 bytes in every shard table file, at an offset that place computes from the file's size.
func corruptTables(t *testing.T, dir string, place func(size int64) int64) {
	t.Helper()
	for _, path := range shardTables(t, dir) {
		text, err := os.ReadFile(path)
		succeed(t, err)
		at := place(int64(len(text)))
		for i := range text[at : at+16] {
			text[at+int64(i)] ^= 0x55
		}
		if err = os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// Data that fails its checksum is never served. The other replica serves the shard, and the corrupt one is rebuilt from
// it.
func TestCorruptDataIsRebuilt(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	users := createMany(t, c, 0, 300)
	c.flushAndStop(1)
	corruptTables(t, filepath.Join(c.plan.Dir, "db-1"), func(int64) int64 { return 20 })
	c.relaunch(1)
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		c.readAll(t, users[:20])
		log, err := os.ReadFile(filepath.Join(c.plan.Dir, "db-1.log"))
		succeed(t, err)
		if strings.Contains(string(log), dropped) {
			break
		}
		if time.Now().After(end) {
			t.Fatal("db-1 did not detect that its data is corrupt")
		}
	}
	c.settle()
	c.checkAllUsers(t, users)
	log, err := os.ReadFile(filepath.Join(c.plan.Dir, "db-1.log"))
	if err != nil || strings.Count(string(log), "msg=serving") != 3 {
		t.Errorf("want exactly three starts in the log of db-1, with no restart of its own (read error: %v)", err)
	}
	if _, err := os.Stat(filepath.Join(c.plan.Dir, "db-1", "damaged.json")); !os.IsNotExist(err) {
		t.Errorf("damaged.json still exists after the repair (stat error: %v)", err)
	}
}

// Corruption that a compaction finds, long before any read would, stops RocksDB's writes. The node reports the affected
// shards, stops compacting, and rebuilds them.
func TestCorruptionFoundByACompaction(t *testing.T) {
	slow.Test(t, "a variation of TestCorruptDataIsRebuilt")
	t.Parallel()
	c := startTest(t, 3)
	random, users := rand.New(rand.NewPCG(1, 2)), []workload.User{}
	create := func(round int) {
		more := make([]workload.User, 150)
		for i := range more {
			name := make([]byte, 6000) // so that a file has several blocks
			for k := range name {
				name[k] = 'a' + byte(random.IntN(26))
			}
			more[i] = workload.User{ID: fmt.Sprintf("u%d-%d", round, i), Name: string(name), Email: "e", Group: 1}
		}
		c.createAll(t, more)
		users = append(users, more...)
	}
	create(0)
	c.flushAndStop(1)
	corruptTables(t, filepath.Join(c.plan.Dir, "db-1"), func(size int64) int64 { return size / 2 })
	c.start(1)
	// Add table files until a shard has enough to trigger a compaction.
	for round := 1; round < 10 && !c.hasLogged(t, "db-1", dropped); round++ {
		create(round)
		c.stop(1)
		c.start(1)
	}
	c.awaitLog(t, "db-1", dropped)
	for s := range c.plan.Shards { // in the other shards, a read finds the corruption
		first, second := shard.Pair(shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, s)
		for end := time.Now().Add(patience); first == 1 || second == 1; time.Sleep(50 * time.Millisecond) {
			line, err := dev.Query(c.plan.Addrs[1], fmt.Sprint("DIGEST ", s))
			if err == nil && strings.Contains(line, `"digest"`) {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("shard %d was not rebuilt: error %v, response %s", s, err, line)
			}
		}
	}
	c.settle()
	c.checkAllUsers(t, users)
	if _, err := os.Stat(filepath.Join(c.plan.Dir, "db-1", "damaged.json")); !os.IsNotExist(err) {
		t.Errorf("damaged.json still exists after the repair (stat error: %v)", err)
	}
}

// flip flips one bit of a file, at an offset that place computes from the file's size.
func flip(t *testing.T, path string, place func(size int) int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil && len(text) == 0 {
		err = fmt.Errorf("%s is empty", path)
	}
	if err == nil {
		text[place(len(text))] ^= 1
		err = os.WriteFile(path, text, 0o644)
	}
	succeed(t, err)
}

// segments is the glob pattern for a node's WAL files.
const segments = "wal/0*.wal"

// flipInWAL flips a bit in a node's WAL, in the name of the first of the users that it has.
func flipInWAL(t *testing.T, dir string, users []workload.User) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, segments))
	for _, user := range users {
		for _, path := range paths {
			segment, err := os.ReadFile(path)
			succeed(t, err)
			if at := bytes.Index(segment, []byte(user.Name)); at >= 0 {
				flip(t, path, func(int) int { return at })
				return
			}
		}
	}
	t.Fatalf("none of %d users is in %v", len(users), paths)
}

// newestFile returns the newest file in dir that matches pattern.
func newestFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file matches %s (error: %v)", pattern, err)
	}
	return paths[len(paths)-1]
}

// A node starts no matter which of its files was corrupted while it was down. It keeps what is readable, rebuilds the
// rest, and logs what it found. A completely unreadable store is set aside and replaced with a new one.
func TestNodeSurvivesCorruptionOfAnyFile(t *testing.T) {
	slow.Test(t, "a variation of TestCorruptDataIsRebuilt")
	t.Parallel()
	c := startTest(t, 3)
	users, dir := createMany(t, c, 0, 300), filepath.Join(c.plan.Dir, "db-1")
	middle := func(size int) int { return size / 2 }
	end := func(k int) func(int) int { return func(size int) int { return size - k } }
	tables := func(place func(int) int) func(*testing.T) {
		return func(t *testing.T) {
			corruptTables(t, dir, func(size int64) int64 { return min(int64(place(int(size))), size-16) })
		}
	}
	for _, hit := range []struct {
		name, says string
		tables     bool // the WAL is first flushed to table files, so that they exist and no flush is due
		damage     func(*testing.T)
	}{
		{"footers of tables", dropped, true, tables(end(20))},
		{"indexes of tables", dropped, true, tables(end(700))},
		{"a table is missing", dropped, true, func(t *testing.T) {
			for _, path := range shardTables(t, dir)[:1] {
				succeed(t, os.Remove(path))
			}
		}},
		{"the log", "the WAL is damaged", true, func(t *testing.T) { flipInWAL(t, dir, users[len(users)-30:]) }},
		{"the end of the log is missing", "the WAL is damaged", false, func(t *testing.T) {
			succeed(t, os.Remove(newestFile(t, dir, segments)))
		}},
		{"the log is missing", "the WAL is damaged", false, func(t *testing.T) {
			succeed(t, os.RemoveAll(filepath.Join(dir, "wal")))
		}},
		{"CURRENT", "point to the only manifest", false, func(t *testing.T) {
			flip(t, filepath.Join(dir, "CURRENT"), middle)
		}},
		{"CURRENT is missing", "point to the only manifest", false, func(t *testing.T) {
			succeed(t, os.Remove(filepath.Join(dir, "CURRENT")))
		}},
		{"MANIFEST", "it is set aside, and a new one begins", false, func(t *testing.T) {
			flip(t, newestFile(t, dir, "MANIFEST-*"), middle)
		}},
		{"OPTIONS", "", false, func(t *testing.T) { flip(t, newestFile(t, dir, "OPTIONS-*"), middle) }},
	} {
		t.Run(hit.name, func(t *testing.T) {
			if hit.tables {
				c.stop(1)
				c.start(1) // a restart flushes the WAL to table files
			}
			users = append(users, createMany(t, c, len(users), 30)...)
			note, _ := os.ReadFile(filepath.Join(dir, "synced-to")) // the file may not exist yet
			users = append(users, createMany(t, c, len(users), 10)...)
			awaitChange(t, filepath.Join(dir, "synced-to"), note) // the node records how far its WAL is synced
			c.stop(1)
			before, err := os.ReadFile(filepath.Join(c.plan.Dir, "db-1.log"))
			succeed(t, err)
			hit.damage(t)
			users = append(users, createMany(t, c, len(users), 40)...)
			c.start(1)
			c.settle()
			c.checkAllUsers(t, users)
			after, err := os.ReadFile(filepath.Join(c.plan.Dir, "db-1.log"))
			if err != nil || !strings.Contains(string(after[len(before):]), hit.says) {
				t.Errorf("the log of db-1 does not contain %q (read error: %v)", hit.says, err)
			}
		})
	}
}

// shardTables returns the table files of shards.
func shardTables(t *testing.T, dir string) []string {
	t.Helper()
	tables := []string{}
	paths, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, path := range paths {
		if text, bad := os.ReadFile(path); bad == nil && bytes.Contains(text, []byte("shard-")) {
			tables = append(tables, path)
		}
	}
	if err != nil || len(tables) == 0 {
		t.Fatalf("found no table files of shards (error: %v)", err)
	}
	return tables
}

// sort reads users, and returns those that were served and the response bodies for the rest. Those responses must have
// the status code other. Unless that is 503, a read that gets 503 is repeated.
func (c *testCluster) sort(t *testing.T, users []workload.User, other int) (served []workload.User, rest []string) {
	t.Helper()
	responses := make([]reply, len(users))
	forEach(t, len(users), func(i int) (err error) {
		for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
			responses[i], err = c.ask("GET", "/api/user/"+users[i].ID, "")
			if responses[i].status != 503 || other == 503 || time.Now().After(end) {
				return err
			}
		}
	})
	for i, got := range responses {
		switch got.status {
		case 200:
			served = append(served, users[i])
		case other:
			rest = append(rest, got.body)
		default:
			t.Fatalf("get %s: got status %d, want 200 or %d: %s", users[i].ID, got.status, other, got.body)
		}
	}
	return served, rest
}

// A flipped bit in the WAL of a leader without a backup never loses data silently. The shards that lost writes are
// reported, and are not served until an operator accepts the loss. What remains then becomes their data on both nodes.
func TestCorruptWALOfALeaderWithoutBackup(t *testing.T) {
	slow.Test(t, "a variation of TestCorruptDataIsRebuilt")
	t.Parallel()
	c := startWithoutWitnesses(t, planTest(t, 3))
	dir := filepath.Join(c.plan.Dir, "db-0")
	users := createMany(t, c, 0, 100)
	c.settle() // on a busy machine a backup may have fallen out of sync by now
	c.kill(1)
	users = append(users, createMany(t, c, 100, 600)...)
	c.kill(0)
	flipInWAL(t, dir, users[550:])
	c.start(0)
	c.relaunch(1)
	c.awaitLog(t, "db-0", "the WAL is damaged")
	lost := false
	for end := time.Now().Add(patience); !lost; time.Sleep(50 * time.Millisecond) {
		line, err := dev.Query(c.plan.Addrs[0], "READY")
		var ready struct {
			Checks []struct{ Name, Reason string }
		}
		if err == nil {
			err = json.Unmarshal([]byte(line), &ready)
		}
		if err != nil {
			t.Fatal(err, line)
		}
		for _, check := range ready.Checks {
			lost = lost || check.Name == "copies" && strings.Contains(check.Reason, "node accept-loss")
		}
		if time.Now().After(end) {
			t.Fatal("db-0 does not report the shards for which it had the only copy: ", line)
		}
	}
	served, refused := c.sort(t, users, 503)
	if len(served) == 0 || !strings.Contains(strings.Join(refused, ""), "is corrupt") {
		t.Errorf("got %d users served and the errors %q; want some served, and errors that mention the corruption",
			len(served), refused)
	}
	inUse, err := exec.Command(filepath.Join(c.plan.Bin, "node"), "accept-loss", "--dry-run", "--data",
		dir).CombinedOutput()
	if err == nil || !strings.Contains(string(inUse), "in use by process") {
		t.Errorf("accept-loss on the directory of a running node: got error %v, want a report that it is in use: %s",
			err, inUse)
	}
	c.stop(0)
	accept := func(args ...string) string {
		args = append([]string{"accept-loss", "--data", dir}, args...)
		out, err := exec.Command(filepath.Join(c.plan.Bin, "node"), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("accept-loss: %v: %s", err, out)
		}
		return string(out)
	}
	output := accept("--dry-run")
	for _, want := range []string{"dry run: nothing was changed", "the WAL is damaged"} {
		if !strings.Contains(output, want) {
			t.Errorf("the dry run does not print %q: %s", want, output)
		}
	}
	if output = accept(); !strings.Contains(output, "the loss is accepted") {
		t.Errorf("accept-loss: got %s, want a confirmation", output)
	}
	c.start(0)
	c.settle()
	left, _ := c.sort(t, users, 404)
	if len(left) < len(users)-100 {
		t.Errorf("got %d of %d users after accept-loss, want at most 100 lost", len(left), len(users))
	}
	c.checkAllUsers(t, left)
}
