package e2e

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire"
)

// flood opens conns connections to the first node, and keeps the maximum number of gets in flight on each until stop is
// closed. It adds the number of responses to its last argument.
func (c *testCluster) flood(conns int, stop chan struct{}, responses *atomic.Int64) {
	layout, burst := shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, []byte(nil)
	for i := uint64(0); len(burst) < 32<<10; i++ {
		id := fmt.Sprint("u", i)
		s, _ := shard.ShardOf(layout, id)
		if shard.InitialView(layout, s).Leader == 0 {
			burst = wire.NewCodec().AppendFrame(burst, &wire.Message{Kind: wire.Get, ID: i + 2, Shard: uint64(s),
				Record: shard.Record{ID: id}})
		}
	}
	for range conns {
		conn, err := net.Dial("tcp", c.plan.Addrs[0])
		succeed(c.t, err)
		go func() {
			<-stop
			conn.Close()
		}()
		go func() {
			for _, err := conn.Write(c.hello()); err == nil; {
				_, err = conn.Write(burst)
			}
		}()
		go func() {
			in, scratch := bufio.NewReaderSize(conn, 1<<16), []byte(nil)
			for {
				body, err := wire.ReadFrame(in, scratch)
				if err != nil {
					return
				}
				scratch = body
				responses.Add(1)
			}
		}()
	}
}

// A node that receives far more requests than it can handle still renews its leases and treats clients fairly: no view
// changes, and another client is served during the flood.
//
// It does not run in parallel, because it takes all the CPU time that it can get.
func TestFloodOfGetsCausesNoViewChange(t *testing.T) {
	slow.Test(t, "takes the machine for a flood")
	plan := planTest(t, 3)
	// The nodes must see no failover that the machine causes, because the test counts view changes.
	plan.Wraps = slices.Repeat([][]string{append([]string{"env"}, noFailover...)}, plan.Nodes)
	c := startPlan(t, plan)
	_, _, before := c.ledBy("")
	stop, responses := make(chan struct{}), &atomic.Int64{}
	defer close(stop)
	c.flood(64, stop, responses)
	good, asked := 0, 0
	for end := time.Now().Add(patience); good < 100 && time.Now().Before(end); asked++ {
		if got, err := c.ask("GET", fmt.Sprint("/api/user/u", asked), ""); err == nil && got.status == 404 {
			good++
		}
	}
	_, _, after := c.ledBy("")
	if good < 100 || after != before || responses.Load() < 1000 {
		t.Errorf("got %d responses to the flood, %d of %d other gets served, and %d view changes; want at least 1000, 100 served, and none",
			responses.Load(), good,
			asked, after-before)
	}
}
