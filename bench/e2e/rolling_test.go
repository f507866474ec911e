package e2e

import (
	"path/filepath"
	"testing"
	"time"

	"tandem/bench/cluster"
)

// In this order, db-0 is the witness of the same shards twice, and restarts in between (rule R123). The test runs alone,
// because no request may fail.
func TestARollingRestartOnSlowDisksFailsNoRequest(t *testing.T) {
	c, _ := startWithShims(t)
	slowSyncs := cluster.Rule{Ops: cluster.OpsSync, Files: cluster.FilesAll, Action: cluster.ActSlow, Slow: 15 * time.Millisecond}
	for _, name := range c.plan.Names {
		succeed(t, cluster.SetRule(cluster.ControlFile(c.plan, name), slowSyncs))
	}

	l := startLoad(c, 0, 8)
	for _, i := range []int{1, 0, 2} {
		c.stop(i)
		l.more(t, 150)
		c.start(i)
		c.settle()
	}
	c.verify(t, l.finish(t))

	if failed := l.misses.Load(); failed > 0 {
		t.Errorf("%d of %d requests failed", failed, failed+l.acks.Load())
	}
	if dropped, err := filepath.Glob(filepath.Join(c.plan.Dir, "db-*", "dropped-*")); err != nil || len(dropped) > 0 {
		t.Errorf("got the dropped copies %v (error: %v), although both replicas have all writes", dropped, err)
	}
}
