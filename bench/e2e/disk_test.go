package e2e

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// smallDisk is the size of the file system that the node fills.
const smallDisk = "size=48m"

// startOnSmallDisk starts a cluster in which db-1 keeps its data on a small file system that only its process can see.
func startOnSmallDisk(t *testing.T) *testCluster {
	t.Helper()
	if out, err := exec.Command("unshare", "-rm", "true").CombinedOutput(); err != nil {
		t.Skipf("cannot create a mount namespace: %v: %s", err, out)
	}
	plan := planTest(t, 3)
	plan.Flags = append(plan.Flags, "--heal-after", "never") // a healing would relieve the small disk, and move shards
	processes := []dev.Process{}
	var nodes errgroup.Group
	for i, argv := range dev.Commands(plan) {
		name := "gateway"
		if i < plan.Nodes {
			name = plan.Names[i]
		}
		if i == 1 {
			data := filepath.Join(plan.Dir, name)
			succeed(t, os.Mkdir(data, 0o755))
			mount := `mount -t tmpfs -o ` + smallDisk + ` tmpfs "$1" && shift && exec "$@"`
			argv = append([]string{"unshare", "-rm", "sh", "-c", mount, "sh", data}, argv...)
		}
		p, err := dev.Launch(plan.Dir, name, argv)
		if err != nil {
			dev.StopProcesses(processes, 0)
			t.Fatal(err)
		}
		processes = append(processes, p)
		if i < plan.Nodes {
			nodes.Go(func() error { return dev.AwaitNode(t.Context(), p, plan.Addrs[i]) })
		}
	}
	c := adopt(t, plan, processes, nodes.Wait())
	c.await(plan.Nodes)
	return c
}

// fillDisk writes a file until the file system is full and returns its path.
func fillDisk(t *testing.T, c *testCluster) string {
	t.Helper()
	path := fmt.Sprintf("/proc/%d/root%s/ballast", c.processes[1].Cmd.Process.Pid, filepath.Join(c.plan.Dir, "db-1"))
	file, err := os.Create(path)
	succeed(t, err)
	defer file.Close()
	block := make([]byte, 64<<10)
	for err == nil {
		_, err = file.Write(block)
	}
	for block = block[:512]; len(block) > 0 && !errors.Is(err, syscall.ENOSPC); { // the rest of the last block
		_, err = file.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return path
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	c := startOnSmallDisk(t)
	name := strings.Repeat("n", 14_000)
	records := []record{}
	create := func(i int) reply {
		u := workload.User{ID: fmt.Sprintf("u%d", i), Name: name + fmt.Sprint(i), Email: "e", Group: int64(i)}
		got, err := c.ask("POST", "/api/user/", userJSON(u))
		succeed(t, err)
		r := record{u.ID, []workload.User{u}}
		if got.status != 201 {
			r.maybe = []workload.User{u, {}}
		}
		records = append(records, r)
		return got
	}
	next := 0
	for ; next < 200; next++ { // a busy machine may miss a deadline now and then
		if got := create(next); got.status != 201 && got.status != 503 {
			t.Fatalf("create on an empty disk: got status %d, want 201 or 503: %s", got.status, got.body)
		}
	}
	written := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return len(r.maybe) > 1 })
	ballast := fillDisk(t, c)
	silent := func() string {
		line, err := dev.Query(c.plan.Addrs[1], "STATUS")
		succeed(t, err)
		status := struct{ Raft struct{ Silent string } }{}
		if err = json.Unmarshal([]byte(line), &status); err != nil {
			t.Fatal(err)
		}
		return status.Raft.Silent
	}
	// The WAL may have preallocated space: write until that is used up.
	for end := time.Now().Add(patience); silent() == ""; next++ {
		create(next)
		if time.Now().After(end) {
			t.Fatalf("after %d writes, db-1 has not reported that its disk is full", next)
		}
	}
	if why := silent(); !strings.Contains(why, "no space left") {
		t.Errorf("db-1 reports %q, want it to mention the full disk", why)
	}
	well := 0 // consecutive successes; the other nodes take over and accept writes to all shards
	for end := time.Now().Add(patience); well < 50; next++ {
		well++
		if got := create(next); got.status != 201 {
			well = 0
			if time.Now().After(end) {
				t.Fatalf("with a full disk on db-1: got status %d, want 201: %s", got.status, got.body)
			}
		}
	}
	for _, r := range written {
		c.eventually(200, "GET", "/api/user/"+r.id, "")
	}
	succeed(t, os.Remove(ballast))
	c.settle() // db-1 catches up and leads its shards again
	c.verify(t, records)
}

// While db-2 is down, db-1 keeps WAL for it and is a witness. The writes exceed db-1's disk twice over, and may come
// faster than their request ids expire, so that the disk does fill. Without db-1 there is no majority.
func TestSmallDiskOutlastsAnAbsentNode(t *testing.T) {
	slow.Test(t, "writes 90 MB, one user at a time")
	t.Parallel()
	c := startOnSmallDisk(t)
	users := make([]workload.User, 30)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprintf("u%d", i), Name: "n", Email: "e"}
	}
	c.createAll(t, users)
	c.kill(2)

	noise := make([]byte, 7500)
	for i := range 6000 {
		_, _ = rand.Read(noise)
		u := &users[i%len(users)]
		u.Name = hex.EncodeToString(noise)
		c.eventually(200, "PUT", "/api/user/", userJSON(*u))
	}

	c.start(2)
	c.settle()
	c.readAll(t, users)
}
