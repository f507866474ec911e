package e2e

import (
	"encoding/json"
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
)

// epochsOf returns the epochs of all shards as a node knows them, added up, and how many of the shards are in sync.
func epochsOf(t *testing.T, c *testCluster, node int) (epochs uint64, inSync int) {
	t.Helper()
	var views []struct {
		Epoch  uint64
		InSync bool
	}
	line, err := cluster.AskLine(c.plan.Addrs[node], "VIEW")
	if err == nil {
		err = json.Unmarshal([]byte(line), &views)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, line)
	}
	for _, v := range views {
		epochs += v.Epoch
		if v.InSync {
			inSync++
		}
	}
	return epochs, inSync
}

// fillAnew creates users, takes the first node's folder away, and lets the node be filled again once slow has slowed that
// down. The views may change so many times a shard until it is in sync.
func (c *testCluster) fillAnew(t *testing.T, users []workload.User, changes int, slow func()) {
	t.Helper()
	c.createAll(t, users)
	c.settle()
	c.kill(0)
	if err := os.RemoveAll(filepath.Join(c.plan.Dir, c.plan.Names[0])); err != nil {
		t.Fatal(err)
	}
	slow()
	time.Sleep(time.Second) // its neighbours go on alone
	before, _ := epochsOf(t, c, 1)
	c.start(0)
	began := time.Now()
	c.settle()
	after, inSync := epochsOf(t, c, 1)
	t.Logf("%d shards in sync after %v, %d changes of views", inSync, time.Since(began), after-before)
	if most := uint64(changes * c.plan.Shards); after-before > most {
		t.Errorf("%d changes of views, at most %d are needed", after-before, most)
	}
}

// A node that lost its folder is filled though its disk takes longer than its neighbours send: they send what it has
// room for. Nobody takes that for a failure: the views change no more often than it takes to let it in.
func TestASlowDiskIsFilled(t *testing.T) {
	t.Parallel()
	c, control := startOverShims(t)
	users := make([]workload.User, 3000)
	for i := range users {
		users[i] = workload.User{ID: fmt.Sprint("big", i), Name: strings.Repeat("n", 15000), Email: "e", Group: 1}
	}
	c.fillAnew(t, users, 6, func() {
		err := cluster.SetRule(control, cluster.Rule{Ops: cluster.OpsWrite, Files: cluster.FilesLog, Action: cluster.ActSlow,
			Rate: 8 << 20})
		if err != nil {
			t.Fatal(err)
		}
	})
	c.readAll(t, users)
}

// slowLink returns the address of a proxy: what comes by it to target shares a link of rate bytes/s, which is as quick
// as can be while that is 0.
func slowLink(t *testing.T, target string, rate *atomic.Int64) string {
	t.Helper()
	listen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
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

// A node that lost its folder is filled by a link that takes long for what may be under way of a repair at once. No
// connection breaks for that, so the views change no more often than it takes to let the node in.
func TestASlowLinkIsEnoughToFill(t *testing.T) {
	t.Parallel()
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
	c.fillAnew(t, users, 3, func() { rate.Store(600 << 10) })
}
