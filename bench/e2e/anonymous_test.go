package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cli/dev"
)

func TestAGatewayThatHasLostItsTokensServesNobody(t *testing.T) {
	t.Parallel()
	const token, refusal = "operator-token", "the cluster requires them"
	tokens := filepath.Join(t.TempDir(), "tokens")
	succeed(t, os.WriteFile(tokens, fmt.Appendf(nil, "%x admin operator\n", sha256.Sum256([]byte(token))), 0o600))

	c := startSmall(t, 3)
	path := "/api/user/" + createMany(t, c, 0, 1)[0].ID
	guardedAt := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	startGuarded := func(name string) {
		argv := append(dev.Commands(c.plan)[3], "--listen", guardedAt, "--tokens", tokens)
		c.processes = append(c.processes[:4], c.launch(name, argv))
		c.awaitLog(t, name, "the cluster requires tokens")
	}
	refusesAll := func() {
		t.Helper()
		for _, request := range []string{"GET " + path, "DELETE " + path, "GET /api/user/changes", "GET /status",
			"PUT /purge/x", "DELETE /admin/token-requirement", "GET /readyz"} {
			method, path, _ := strings.Cut(request, " ")
			if got := c.must(503, method, path, ""); !strings.Contains(got.body, refusal) {
				t.Errorf("%s: got %s, want %q", request, got.body, refusal)
			}
		}
	}

	// A gateway that is already running stops serving, although one node never hears of the requirement.
	c.kill(2)
	startGuarded("first")
	c.awaitGatewayResponse("/readyz", refusal)
	refusesAll()

	// The requirement outlasts a power failure. No request gets through while the gateway learns of it.
	c.kill(4)
	c.kill(0)
	c.kill(1)
	c.kill(3)
	c.relaunch(3)
	c.awaitGatewayResponse("/livez", "true")
	c.launchNodes()
	c.must(503, "DELETE", path, "")
	c.awaitGatewayResponse("/readyz", refusal)
	refusesAll()
	if err := dev.AwaitGateway(t.Context(), c.processes[3], c.plan.HTTP); !strings.Contains(fmt.Sprint(err), refusal) {
		t.Errorf("tandem dev would say %v, want %q", err, refusal)
	}

	// A node that has missed the end of the requirement does not bring it back.
	startGuarded("second")
	c.settle()
	c.kill(2)
	allow := c.tandemCommand("allow-anonymous", "--gateway", "http://"+guardedAt)
	allow.Env = append(allow.Env, "TANDEM_TOKEN="+token)
	if out, err := allow.CombinedOutput(); err != nil {
		t.Fatalf("allow-anonymous: %v: %s", err, out)
	}
	c.eventually(200, "GET", path, "")
	c.relaunch(2)
	c.settle()
	c.must(200, "GET", path, "")
}
