package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/shard"
)

// createMany creates users through REST, retrying each until it is acknowledged.
func createMany(t *testing.T, c *testCluster, first, n int) []workload.User {
	t.Helper()
	users := make([]workload.User, n)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprintf("u%d", first+i), Name: fmt.Sprint("name ", first+i), Email: "e", Group: int64(i)}
	}
	c.createAll(t, users)
	return users
}

// checkAllUsers checks that every user reads back as written, and that both replicas of every shard are equal.
func (c *testCluster) checkAllUsers(t *testing.T, users []workload.User) {
	t.Helper()
	c.readAll(t, users)
	if n := c.count(); n != uint64(len(users)) {
		t.Errorf("got count %d, want %d", n, len(users))
	}
	forEach(t, c.plan.Shards, func(s int) error {
		first, second := shard.Pair(shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, s)
		a, err := digestOf(c, first, s)
		b, bad := digestOf(c, second, s)
		if err = errors.Join(err, bad); err == nil && a != b {
			err = fmt.Errorf("the replicas of shard %d differ: digest %s on %s, %s on %s",
				s, a, c.plan.Names[first], b, c.plan.Names[second])
		}
		return err
	})
}

func digestOf(c *testCluster, node, s int) (string, error) {
	line, err := dev.Query(c.plan.Addrs[node], fmt.Sprint("DIGEST ", s))
	_, after, found := strings.Cut(line, `"digest":"`)
	if err != nil || !found {
		return "", fmt.Errorf("DIGEST %d of %s: %v %s", s, c.plan.Names[node], err, line)
	}
	digest, _, _ := strings.Cut(after, `"`)
	return digest, nil
}

// A node that lost its data directory restarts under the same name with an empty one. The new store replaces the lost
// one and is rebuilt.
func TestWipedNodeIsRebuilt(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	users := createMany(t, c, 0, 300)
	c.settle() // on a busy machine a backup may have fallen out of sync by now
	c.kill(1)
	succeed(t, os.RemoveAll(filepath.Join(c.plan.Dir, "db-1")))
	users = append(users, createMany(t, c, 300, 100)...)
	c.start(1)
	users = append(users, createMany(t, c, 400, 100)...)
	c.settle()
	c.checkAllUsers(t, users)
	c.kill(0) // the rebuilt replicas must serve as well as the originals
	c.readAll(t, users)
	c.start(0)
	c.settle()
	c.checkAllUsers(t, users)
}

// stop sends SIGTERM to process i and waits for it to exit.
func (c *testCluster) stop(i int) {
	c.t.Helper()
	succeed(c.t, c.processes[i].Cmd.Process.Signal(syscall.SIGTERM))
	<-c.processes[i].Gone
}

// awaitLog waits until a node's log contains text.
func (c *testCluster) awaitLog(t *testing.T, name, text string) {
	t.Helper()
	for end := time.Now().Add(patience); !c.hasLogged(t, name, text); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s has not logged %q", name, text)
		}
	}
}

func (c *testCluster) hasLogged(t *testing.T, name, text string) bool {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(c.plan.Dir, name+".log"))
	succeed(t, err)
	return strings.Contains(string(log), text)
}
