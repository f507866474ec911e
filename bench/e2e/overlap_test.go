package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/internal/slow"
	"tandem/node/wal/format"
)

// setWALRule applies a rule to the WAL writes of some nodes.
func (c *testCluster) setWALRule(rule cluster.Rule, nodes ...int) {
	c.t.Helper()
	rule.Ops, rule.Files = cluster.OpsWrite, cluster.FilesLog
	for _, i := range nodes {
		succeed(c.t, cluster.SetRule(cluster.ControlFile(c.plan, c.plan.Names[i]), rule))
	}
}

// hasGap reports whether node i's WAL has a batch after one that is unwritten.
func (c *testCluster) hasGap(i int) bool {
	paths, _ := filepath.Glob(filepath.Join(c.dataDirs()[i], "wal", "0*.wal"))
	data, _ := os.ReadFile(slices.Max(paths))
	header, _ := format.ReadHeader(data)
	pieces := format.Read(header.LogID, header.Segment, data).Pieces
	gap := slices.IndexFunc(pieces, func(p format.Piece) bool { return p.Kind == format.Cut })

	return gap >= 0 && gap < len(pieces)-1
}

var networkDisk = cluster.Rule{Action: cluster.ActSlow, Slow: 2 * time.Millisecond}

// hangWrites makes one write of each node hang, until later ones have overtaken it on at least the wanted number of
// nodes. That can take several attempts, because nothing overtakes an exclusive write.
func (c *testCluster) hangWrites(l *writeLoad, want int, nodes ...int) {
	c.t.Helper()
	for end := time.Now().Add(4 * patience); time.Now().Before(end); {
		c.setWALRule(networkDisk, 0, 1, 2)
		c.settle()
		l.more(c.t, 1000)
		c.setWALRule(cluster.Rule{Action: cluster.ActHang, Most: 1}, nodes...)
		time.Sleep(300 * time.Millisecond)
		if len(slices.DeleteFunc(slices.Clone(nodes), func(i int) bool { return !c.hasGap(i) })) >= want {
			return
		}
		c.t.Logf("too few gaps on the nodes %v", nodes)
	}
	c.t.Fatal("the writes to the WAL do not overlap")
}

func TestFaultsAmongOverlappingWrites(t *testing.T) {
	slow.Test(t, "a variation of TestNothingAcknowledgedIsLost")
	t.Parallel()
	c, _ := startWithShims(t)
	l := startLoad(c, 0, 16)

	// Both replicas of some shards die with gaps in their WALs, and again just after their recovery.
	c.hangWrites(l, 2, 0, 1, 2)
	c.killNodes()
	c.setWALRule(networkDisk, 0, 1, 2)
	c.launchNodes()
	c.await(0)
	c.killNodes()
	c.launchNodes()

	// The others take over from a node whose oldest write hangs, although its later ones have finished.
	c.hangWrites(l, 1, 0)
	l.more(t, 1000)
	if _, inSync, _ := c.ledBy(""); inSync > c.plan.Shards/3 {
		t.Errorf("%d shards are in sync while a write hangs, want only those without that node", inSync)
	}

	// One write fails, and those beside it succeed.
	c.setWALRule(networkDisk, 0)
	c.settle()
	c.setWALRule(cluster.Rule{Action: cluster.ActFail, Error: syscall.EIO, Most: 1}, 1)
	c.awaitLog(t, "db-1", "the disk accepts writes again; restarting")
	l.more(t, 300)

	records := l.finish(t)
	c.settle()
	c.verify(t, records)
	for _, name := range c.plan.Names {
		if c.hasLogged(t, name, "damaged") || c.hasLogged(t, name, "the store cannot be used") {
			t.Errorf("%s has called its healthy store corrupt", name)
		}
	}
}
