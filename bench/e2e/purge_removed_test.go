package e2e

import (
	"fmt"
	"testing"

	"tandem/bench/cluster"
)

func TestAPurgeAccountsForRemovedNodes(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 5)
	name := newMarker()
	c.writeMarked(201, "POST", "gone", name, "e")

	// db-3 is drained while it runs, and db-4 while it is off. A gateway that restarts must still know of both.
	c.expectTandem("nodes drain db-3 --wait", 0, "tandem nodes forget db-3")
	c.kill(4)
	c.expectTandem("nodes drain db-4 --wait", 0, "keep its data directory")
	c.kill(5)
	c.relaunch(5)
	c.awaitGatewayResponse("/readyz", "true")
	c.deleteMarked("gone")

	c.expectPurge(2, "db-4  unreachable", "tandem nodes forget db-4")
	for i, dir := range c.dataDirs() {
		if found := whereIs(t, dir, name); (found != nil) != (i == 4) {
			t.Errorf("db-%d has the deleted users in %v, want them only on db-4", i, found)
		}
	}

	c.expectTandem("nodes forget db-3", 5, "no removed node") // the purge has emptied it
	c.expectTandem("nodes forget db-0", 5, "no removed node")
	c.expectTandem("nodes forget db-4", 0, "db-4 is forgotten")
	c.expectPurge(0)
}

func TestAPurgeNamesAStoreThatStayedAtAnOldAddress(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	c.kill(2)

	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.processes[2] = c.launch("replacement", append(cluster.JoinCommand(c.plan, "db-2", address, "db-0="+c.plan.Addrs[0]),
		"--data", t.TempDir()))
	c.awaitLine(address, "STATUS", `"cluster"`)
	c.expectTandem("nodes replace db-2 db-2="+address, 0)

	c.awaitLine(c.plan.Addrs[0], "NODES", `"name":"db-2","address":"`+c.plan.Addrs[2]+`"}]`)
	c.expectBody(200, "its store at "+c.plan.Addrs[2]+" does not respond", "PUT", "/purge/first", "")
}
