package e2e

import (
	"net/url"
	"strings"
	"testing"

	"tandem/bench/workload"
)

// TestIndexSurvivesFaultsUntilDropped creates an index on existing users, while nodes are killed and lose their data.
func TestIndexSurvivesFaultsUntilDropped(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3).judged()
	c.importBenchUsers(0, 3000)

	// From their next start on, the nodes get --indexes. They must ignore it, because the cluster is not new.
	c.plan.Indexes = "email,group"

	// Look only for " enabled": after a Raft election the command repeats its request, and may then report that the
	// index was already enabled.
	if said := c.mustTandem("index", "create", "email", "--no-wait"); !strings.Contains(said, " enabled") {
		t.Fatalf("index create: got %s", said)
	}
	c.kill(1)
	c.awaitGatewayResponse("/admin/indexes", `"name":"email","state":"partial"`, `"readyShards":24`, `"node":"db-1"`)

	c.start(1)
	said := c.mustTandem("index", "create", "email")
	if !containsAll(said, []string{"Projected for 3000 users", "enabled already", "ready on all 48 replicas"}) {
		t.Errorf("index create, repeated: got %s", said)
	}
	c.settle()

	c.kill(2)
	c.wipe(2)
	c.start(2)
	c.settle()
	c.awaitGatewayResponse("/admin/indexes", `"name":"email","state":"ready"`, `"name":"group","state":"off"`)

	for i := range uint64(60) { // enough lookups to reach the shards of every node
		user := workload.MakeUser(1, i)
		if got := c.eventually(200, "GET", "/api/user?email="+url.QueryEscape(user.Email), ""); !strings.Contains(got.body, user.ID) {
			t.Fatalf("lookup of %s: got %s", user.Email, got.body)
		}
	}

	c.eventually(200, "DELETE", "/admin/indexes/email", "")
	c.killNodes()
	c.launchNodes()
	c.settle()
	c.awaitGatewayResponse("/admin/indexes", `"name":"email","state":"off"`, `"name":"group","state":"off"`,
		`"unreachable":[]`)
	c.eventually(400, "GET", "/api/user?email=ada@example.org", "")
}

// TestFieldIndexesThroughTheTools follows field indexes from --indexes to a restore. One needs escaping and quoting.
func TestFieldIndexesThroughTheTools(t *testing.T) {
	t.Parallel()
	const odd = "attributes.ä%41?#'"
	expectIndex := func(c *testCluster, filter string) {
		t.Helper()
		got := c.eventually(200, "GET", "/api/user/count?filter="+url.QueryEscape(filter), "")
		if source := got.header.Get("Tandem-Source"); source != "index" || got.body != `{"count":1}`+"\n" {
			t.Errorf("%s: got %q from %s, want one user from the index", filter, got.body, source)
		}
	}

	plan := planTest(t, 3)
	plan.Indexes = "name,email"
	c := startPlan(t, plan)
	c.eventually(201, "POST", "/api/user",
		`{"id":"a","name":"Ada","email":"a@example.org","group":1,"attributes":{"ä%41?#'":7}}`)
	expectIndex(c, `name="Ada"`)

	c.tandemSays(0, []string{"index", "create", odd}, "Projected for 1 user", "ready on all 48 replicas")
	expectIndex(c, `attributes."ä%41?#'"=7`)

	c.tandemSays(0, []string{"index", "create", "attributes.ogr", "--dry-run"}, `no user has the attribute "ogr"`)

	c.mustTandem("index", "drop", "name", "--wait")
	if said := c.mustTandem("index", "list"); strings.Contains(said, "name") {
		t.Errorf("a dropped field index is still listed:\n%s", said)
	}

	dir := t.TempDir()
	c.mustTandem("backup", dir)
	restored := startTest(t, 3)
	restored.mustTandem("restore", dir)
	restored.tandemSays(0, []string{"index", "create", odd}, "enabled already")
	expectIndex(restored, `attributes."ä%41?#'"=7`)
}
