//go:build generators

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestGeneratedClients generates two clients with the manual's commands, which pin the generators' versions. It then
// runs the program that the manual links to, and the tests in testdata/generated.
func TestGeneratedClients(t *testing.T) {
	blocks := regexp.MustCompile("(?s)## For Go.*?```sh\n(.*?)```").
		FindStringSubmatch(readManual(t, "docs/reference/generated-clients.md"))
	if blocks == nil {
		t.Fatal("docs/reference/generated-clients.md does not show how to generate a client")
	}

	c, dir := startTest(t, 3), t.TempDir()
	here := strings.NewReplacer("127.0.0.1:8080", c.plan.HTTP)
	run := func(script string) string {
		shell := exec.CommandContext(t.Context(), "sh", "-ec", here.Replace(script))
		shell.Dir, shell.Env = dir, append(os.Environ(), "GOFLAGS=-buildvcs=false -trimpath", "GOWORK=off")
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}

	run(blocks[1])
	program := readManual(t, "bench/testdata/oapi_main.go")
	succeed(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(here.Replace(program)), 0o600))
	if got, want := run("go build && ./app && ./app"), "created ada\nexists\n"; got != want {
		t.Errorf("the program printed %q, want %q", got, want)
	}

	succeed(t, os.CopyFS(dir, os.DirFS("../testdata/generated")))
	run("TANDEM_GATEWAY=http://127.0.0.1:8080 go test -vet=off -timeout 2m .")
}
