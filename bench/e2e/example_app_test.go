package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestExampleApplication runs the commands of docs/client.md without cgo, on a cluster like that of "make run", and
// compares their output with the page's.
func TestExampleApplication(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(readManual(t, "docs/client.md"), "\n## Example application\n")
	page := regexp.MustCompile("(?s)```sh\n(.*?)```.*?```text\n(.*?)```").FindStringSubmatch(section)
	if page == nil {
		t.Fatal("docs/client.md shows no commands with their output")
	}

	plan := planTest(t, 3)
	plan.Indexes = "email"
	c := startPlan(t, plan)
	c.must(201, "POST", "/api/user", `{"name":"Grace","email":"grace@example.org","group":7,"attributes":{"city":1}}`)

	run := func(script string) (string, error) {
		shell := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(script, "bin/", binaries+"/"))
		shell.Dir, shell.Env = "../..", append(os.Environ(), "CGO_ENABLED=0", "TANDEM_GATEWAY=http://"+plan.HTTP)
		out, err := shell.CombinedOutput()
		return string(out), err
	}

	setup, example, _ := strings.Cut(page[1], "\n")
	if out, err := run(example); err == nil || !strings.Contains(out, setup+" --gateway http://"+plan.HTTP) {
		t.Errorf("without the constraint: got error %v, want a failure that names %q:\n%s", err, setup, out)
	}

	c.mustTandem("index", "create", "email", "--unique", "--ignore-case")
	const remedy = "tandem index create email --unique --force"
	if out, err := run(example); err == nil || !strings.Contains(out, remedy) {
		t.Errorf("with --ignore-case: got error %v, want a failure that names %q:\n%s", err, remedy, out)
	}
	c.mustTandem(strings.Fields(remedy)[1:]...)

	withoutPrivate := strings.Replace(page[1], "private add", "private remove", 1)
	if out, err := run(withoutPrivate); err == nil || !strings.Contains(out, "tandem private add password") {
		t.Errorf("with public hashes: got error %v:\n%s", err, out)
	}

	random := regexp.MustCompile(`[0-9a-f]{8}@`)
	for range 2 {
		out, err := run(page[1])
		if err != nil || !strings.HasSuffix(random.ReplaceAllString(out, "@"), random.ReplaceAllString(page[2], "@")) {
			t.Errorf("got error %v and\n%s\nwant\n%s", err, out, page[2])
		}
	}
	if n := c.count(); n != 1 {
		t.Errorf("got %d users, want only the one that existed before", n)
	}
}

// TestExampleFlows gives the example's own tests of its flows a cluster, and a node to kill.
func TestExampleFlows(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Indexes = "email:unique"
	c := startPlan(t, plan)
	for _, key := range []string{"password", "sessions", "reset", "failures", "login_blocked"} {
		c.mustTandem("private", "add", key)
	}

	out, err := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-vet=off", "-v", "-timeout=5m",
		"-run=^TestFlows$", "tandem/client/example", "-flows.gateway=http://"+plan.HTTP,
		fmt.Sprint("-flows.kill=", c.processes[1].Cmd.Process.Pid)).CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: TestFlows ") {
		t.Fatalf("the flows have not passed; error: %v", err)
	}
}
