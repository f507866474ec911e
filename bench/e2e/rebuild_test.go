package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// wipeAndRebuild deletes the first node's data directory, calls slow to throttle the rebuild, and
// restarts the node. The argument changes is the maximum number of view changes per shard until the node is in sync.
//
// Its callers must not run in parallel: other clusters would starve this one of CPU time, which changes views too.
func (c *testCluster) wipeAndRebuild(t *testing.T, changes int, slow func()) {
	t.Helper()
	c.settle()
	c.kill(0)
	succeed(t, os.RemoveAll(filepath.Join(c.plan.Dir, c.plan.Names[0])))
	slow()
	awaitText(t, "the views", func() (string, error) {
		leads, inSync, _ := c.ledBy(c.plan.Names[0])
		return fmt.Sprintf("db-0 leads %d shards, and %d are in sync", leads, inSync), nil
	}, fmt.Sprintf("leads 0 shards, and %d are", c.plan.Shards/3))
	_, _, before := c.ledBy("")
	c.start(0)
	began := time.Now()
	c.settle()
	_, inSync, after := c.ledBy("")
	t.Logf("%d shards in sync after %v, %d view changes", inSync, time.Since(began), after-before)
	if most := uint64(changes * c.plan.Shards); after-before > most {
		t.Errorf("got %d view changes, want at most %d", after-before, most)
	}
}

// A node that lost its data directory is rebuilt even if its disk is slower than its neighbours can send, because they
// send only what it has room for. The slowness is not treated as a failure: the only view changes are those needed for
// the node to rejoin.
func TestNodeWithASlowDiskIsRebuilt(t *testing.T) {
	slow.Test(t, "takes the machine for a throttled variation of TestWipedNodeIsRebuilt")
	c, control := startWithShims(t)
	users := make([]workload.User, 3000)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprint("big", i), Name: strings.Repeat("n", 15000), Email: "e", Group: 1}
	}
	c.createAll(t, users)
	c.wipeAndRebuild(t, 6, func() {
		err := cluster.SetRule(control, cluster.Rule{Ops: cluster.OpsWrite, Files: cluster.FilesLog, Action: cluster.ActSlow,
			Rate: 8 << 20})
		succeed(t, err)
	})
	c.readAll(t, users)
}

// slowLink returns the address of a proxy to target. All traffic towards target shares a link of rate bytes/s; a rate
// of 0 means unlimited.
func slowLink(t *testing.T, target string, rate *atomic.Int64) string {
	t.Helper()
	listen, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	t.Cleanup(func() { listen.Close() })
	link := make(chan struct{}, 1)
	carry := func(from, to net.Conn, slow bool) {
		defer from.Close()
		defer to.Close()
		chunk := make([]byte, 4<<10)
		for {
			n, err := from.Read(chunk)
			if bytes := rate.Load(); slow && bytes > 0 {
				link <- struct{}{}
				time.Sleep(time.Duration(n) * time.Second / time.Duration(bytes))
				<-link
			}
			if _, bad := to.Write(chunk[:n]); err != nil || bad != nil {
				return
			}
		}
	}
	go func() {
		for {
			near, err := listen.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go carry(near, far, true)
			go carry(far, near, false)
		}
	}()
	return listen.Addr().String()
}

// A node that lost its data directory is rebuilt over a link so slow that the data in flight takes long to arrive. No
// connection breaks because of that, so the only view changes are those needed for the node to rejoin.
func TestNodeIsRebuiltOverASlowLink(t *testing.T) {
	slow.Test(t, "takes the machine for a throttled variation of TestWipedNodeIsRebuilt")
	plan, rate := planTest(t, 3), &atomic.Int64{}
	nodes := func(first string) string {
		return fmt.Sprintf("db-0=%s,db-1=%s,db-2=%s", first, plan.Addrs[1], plan.Addrs[2])
	}
	direct, slow := nodes(plan.Addrs[0]), nodes(slowLink(t, plan.Addrs[0], rate))
	plan.Lists = []string{direct, slow, slow, direct}
	c := startPlan(t, plan)
	users := make([]workload.User, 20000)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprint("u", i), Name: strings.Repeat("n", 100), Email: "e", Group: 1}
	}
	c.createInBatches(users)
	c.wipeAndRebuild(t, 3, func() { rate.Store(600 << 10) })
}
