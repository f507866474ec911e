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
	c.awaitAdvice("WELL", "email   verified")
	c.eventually(409, "POST", "/api/user", withLogin("b", "ada@example.org", `"b"`))
}
