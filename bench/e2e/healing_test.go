package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"tandem/bench/cluster"
	"tandem/cli/dev"
)

// TestThreeNodesHealUnderTLS lets a node die twice. It returns the first time, and is replaced the second time.
func TestThreeNodesHealUnderTLS(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	plan, certs := planTest(t, 3), filepath.Join(t.TempDir(), "certs")
	nodeCommand(t, []string{"certs", "init", "--dir", certs, "--nodes", "db-0,db-1,db-2,db-3"}, 0)
	t.Setenv(dev.CertsVariable, certs)
	plan.Shards = 6
	plan.Flags = []string{"--heal-after", "3s"}
	c := startPlan(t, plan).judged()
	users := createMany(t, c, 0, 100)

	c.kill(1)
	c.awaitAdvice("DEGRADED", "6 with two replicas", "has rebuilt the replicas of db-1", "tandem nodes replace db-1")
	users = append(users, createMany(t, c, len(users), 20)...)
	if listed := c.must(http.StatusOK, "GET", "/admin/nodes", ""); strings.Contains(listed.body, `"operation"`) {
		t.Errorf("got %s, want no operation for which --watch would wait", listed.body)
	}

	c.start(1)
	c.awaitNodes(plan.Names)
	c.awaitAdvice("HEALTHY")
	c.checkReplicas(users)

	c.kill(2)
	awaitText(t, "the nodes", func() (string, error) {
		listed, err := c.ask("GET", "/admin/nodes", "")
		return listed.body, err
	}, `"target":0`)
	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.change(cluster.Change{Action: "replace", Node: "db-2", Name: "db-3", Address: address})
	join := cluster.JoinCommand(plan, "db-3", address, "db-0="+plan.Addrs[0])
	c.processes = append(c.processes, c.launch("db-3", join))
	c.awaitNodes([]string{"db-0", "db-1", "db-3"})
	c.checkReplicas(users)
}

// TestFillingWitnessStartsHealing keeps the default of --heal-after, so the node that returns has to wait for its share.
func TestFillingWitnessStartsHealing(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 3) // all shards must stay in sync from HEALTHY until the last kill
	plan.Shards = 6
	plan.Flags = []string{"--witness-mb", "1"}
	c := startPlan(t, plan)

	c.kill(1)
	c.awaitAdvice("DEGRADED", "healing begins within 29m")
	users := named("large", strings.Repeat("n", 4000), 550) // about 0.7 MiB for each witness
	c.createAll(t, users)
	c.awaitAdvice("DEGRADED", "6 with two replicas", "has rebuilt the replicas of db-1")

	c.wipe(1)
	c.start(1)
	c.awaitAdvice("HEALTHY", "db-1 is back, and gets its share of the replicas in 9m")
	nodeCommand(t, []string{"--caught-up", "--listen", plan.Addrs[1]}, 0)

	// Each survivor has every user.
	c.kill(0)
	c.awaitAdvice("6 with one replica and a witness")
	c.readAll(t, users)
}
