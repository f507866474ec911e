package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// withLogin returns a user as JSON. login is a JSON value.
func withLogin(id, email, login string) string {
	return fmt.Sprintf(`{"id":%q,"name":"n","email":%q,"group":1,"attributes":{"login":%s}}`, id, email, login)
}

// expectTandem runs a command, and checks its exit code and some texts of its output or log.
func (c *testCluster) expectTandem(args string, code int, texts ...string) {
	c.t.Helper()
	command := c.tandemCommand(strings.Fields(args)...)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || !containsAll(string(out), texts) {
		c.t.Fatalf("tandem %s: got %v, want exit code %d and %q:\n%s", args, err, code, texts, out)
	}
}

func TestConstraintIsVerifiedAfterACleanUp(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 3) // a new leader has not yet counted the conflicts in its metrics
	plan.Shards, plan.Indexes = 6, "email"
	for range plan.Nodes {
		plan.Metrics = append(plan.Metrics, fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1)))
	}
	c := startPlan(t, plan)
	c.importBenchUsers(0, 500)
	for _, user := range []string{withLogin("a", "ada@example.org", `"ada"`), withLogin("b", "ADA@example.org", `"ada"`),
		withLogin("c", "Ada@example.org", `"Ada"`), withLogin("d", "", `7`), withLogin("e", "", `""`)} {
		c.eventually(201, "POST", "/api/user", user)
	}

	c.expectTandem("index create email --unique", 5, "email:\n  \"ada@example.org\": a b c\ntandem", "already refused")
	c.expectTandem("index create attributes.login --unique", 5, "\"ada\": a b\n", "not a string:\n  d\nIf these")
	c.expectTandem("user create f --name n --email ada@example.org --group 1", 5, "another user has this value of email")
	c.expectTandem("index list", 0, "email             conflicts  100 %")
	c.awaitAdvice("DEGRADED", "tandem index create email --unique")

	var conflicts float64
	for i := range c.plan.Nodes {
		conflicts += c.metric(i, `tandem_unique_conflicts{field="attributes.login"}`)
	}
	if checking := c.metric(0, `tandem_unique_state{field="email",state="checking"}`); conflicts < 2 || checking != 1 {
		t.Errorf("metrics: got %v conflicts and checking %v, want at least 2, and 1", conflicts, checking)
	}

	// A repeated check finds all three users in the reservation, but only two of them have to change.
	c.expectTandem("index create email --unique -o json", 5, `"conflicts":2,`)

	c.mustTandem("user", "delete", "b")
	c.expectTandem("index create email --unique", 5, "\"ada@example.org\": a c\n")
	c.mustTandem("user", "update", "c", "--email", "c@example.org")
	c.mustTandem("user", "update", "d", "--attributes", `{"login":"7"}`)
	c.expectTandem("index create email --unique", 0, "is verified")
	c.expectTandem("index create attributes.login --unique -o json", 0, `"state":"verified"`)
	c.awaitAdvice("HEALTHY", "email             verified")

	c.expectTandem("index drop email --unique", 0, "is dropped")
	c.eventually(201, "POST", "/api/user", withLogin("f", "ada@example.org", `"f"`))
	c.eventually(409, "POST", "/api/user", withLogin("g", "g@example.org", `"ada"`))
	c.expectTandem("index list", 0, "email  ready", "attributes.login  verified")
}

// TestStatusShowsTheCheckAfterARecovery keeps one pair of nodes down, so that the check cannot end too soon to be seen.
func TestStatusShowsTheCheckAfterARecovery(t *testing.T) {
	t.Parallel()
	plan := planSmall(t, 5)
	plan.Indexes = "email:unique"
	c := startPlan(t, plan)
	c.expectTandem("index list", 0, "email  off", "email   verified")
	c.eventually(201, "POST", "/api/user", withLogin("a", "ada@example.org", `"ada"`))
	c.settle()

	c.killNodes()
	nodeCommand(t, recoverArgs(c.dataDirs()), 0)
	for i := range 3 {
		c.relaunch(i)
	}
	c.awaitAdvice("checking after a loss", "being rebuilt and checked")

	c.relaunch(3)
	c.relaunch(4)
	c.awaitAdvice("HEALTHY", "email   verified")
	c.eventually(409, "POST", "/api/user", withLogin("b", "ada@example.org", `"b"`))
}
