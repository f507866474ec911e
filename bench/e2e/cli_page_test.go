package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestCommandPageExample runs the example of docs/reference/cli.md on a cluster that has the README's user.
func TestCommandPageExample(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.must(201, "POST", "/api/user", `{"id":"13AE742","name":"Ada Lovelace","email":"ada@example.org","group":1}`)

	_, example, _ := strings.Cut(readManual(t, "docs/reference/cli.md"), "```sh\n")
	example, _, _ = strings.Cut(example, "```")
	const asInDev = "tandem index create email --force --wait\n"

	run := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", asInDev+example)
	run.Env = append(os.Environ(), "PATH="+binaries+":"+os.Getenv("PATH"), "TANDEM_GATEWAY=http://"+c.plan.HTTP)
	var messages strings.Builder
	run.Stderr = &messages
	output, err := run.Output()
	const want = "alan  Alan Turing  admin\n1\n"
	updated, listed, _ := strings.Cut(string(output), "ROLE\n")
	if err != nil || !containsAll(updated, []string{" 8 ", `{"role":"admin"}`}) || listed != want {
		t.Errorf("got %v, want the updated user, listed and counted:\n%s%s", err, output, &messages)
	}
}
