package main

import (
	"runtime"
	"testing"
	"testing/fstest"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/admit"
)

var halfACPU = fstest.MapFS{
	"proc/self/cgroup":      {Data: []byte("0::/\n")},
	"sys/fs/cgroup/cpu.max": {Data: []byte("50000 100000\n")},
}

func TestThreadsFollowTheQuota(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))

	config.FitThreads(config.Config{}, nil, halfACPU)
	if got := runtime.GOMAXPROCS(0); got != 1 {
		t.Errorf("got %d threads, want 1", got)
	}
}

func TestBulkWorkFollowsTheQuotaAndWaitingRequests(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), shard.Layout{Nodes: 3, Shards: 3}, 0)
	go runBulkPace(wiring.Log, wiring.DB, wiring.Waited, wiring.Flushing, wiring.CPU, halfACPU)

	limit := admit.JobLimit(0.5)
	nodetest.Await(t, "the quota's share", func() bool { return wiring.CPU.Load().BulkShare == limit })
	usual := bus.BulkPause(bus.ReadOnly(wiring.CPU), time.Millisecond)

	nodetest.Await(t, "longer pauses", func() bool {
		bus.Offer(wiring.Waited, struct{}{})
		return bus.BulkPause(bus.ReadOnly(wiring.CPU), time.Millisecond) > usual
	})
}
