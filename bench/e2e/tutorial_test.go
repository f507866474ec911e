package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var tutorialCompose = flag.String("tutorial.compose", "",
	"run the tutorial in containers, with this command for \"docker compose\"")

// fence matches a block of the tutorial: its language, the variant that it is limited to, and its text.
var fence = regexp.MustCompile("(?s)```(sh|text) ?(local|compose)?\n(.*?)```")

// outputEnds separates the outputs that belong to different text blocks.
const outputEnds = "-- end of output --"

// TestTutorial runs the commands of docs/tutorial.md in one shell, on ports of its own. Each text block must appear in
// the output of the commands since the previous one. The example application runs where the page suggests it.
//
// The cluster must see no failover but the page's own, because the page shows its status and each node's shards.
func TestTutorial(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	port := freePorts(t, 5)
	gateway := fmt.Sprint("127.0.0.1:", port+4)

	variant, setUp := "local", localTutorial
	if *tutorialCompose != "" {
		variant, setUp = "compose", composeTutorial
	}
	prelude := setUp(t, root, port)

	var steps, shown []string
	for _, block := range fence.FindAllStringSubmatch(readManual(t, "docs/tutorial.md"), -1) {
		if block[1] == "text" {
			steps, shown = append(steps, "echo '"+outputEnds+"'"), append(shown, block[3])
		} else if block[2] == "" || block[2] == variant {
			steps = append(steps, block[3])
		}
	}
	steps = slices.Insert(steps, len(steps)-1,
		"for key in password sessions reset failures login_blocked; do tandem private add $key; done",
		fmt.Sprintf("go -C %q run ./client/example", root))
	here := strings.NewReplacer("127.0.0.1:8080", gateway, "127.0.0.1:7400", fmt.Sprint("127.0.0.1:", port),
		"127.0.0.1:7403", fmt.Sprint("127.0.0.1:", port+3), "docker compose", *tutorialCompose,
		"; tandem status\n", "; tandem status || [ $? = 1 ]\n") // the one command that is meant to fail

	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-ec", prelude+"\n"+here.Replace(strings.Join(steps, "\n")))
	shell.Env = append(os.Environ(), "TANDEM_GATEWAY=http://"+gateway, "no_proxy=*")
	shell.Cancel = func() error { return shell.Process.Signal(syscall.SIGTERM) } // runs the prelude's trap
	shell.WaitDelay = patience
	output, err := shell.CombinedOutput()
	t.Logf("%s", output)
	if err != nil || len(shown) == 0 {
		t.Fatalf("got %d outputs to compare, and the error %v", len(shown), err)
	}

	if strings.Contains(string(output), "still runs") {
		t.Error("the added node was not stopped with the others")
	}
	for i, got := range strings.Split(string(output), outputEnds)[:len(shown)] {
		if !shownLines(shown[i]).MatchString(got) {
			t.Errorf("the tutorial shows\n%s\nbut the commands print\n%s", shown[i], got)
		}
	}
}

// shownLines matches an output that has the given lines in order, with any padding, and any text for an ellipsis.
func shownLines(shown string) *regexp.Regexp {
	pattern := "(?m)"
	for line := range strings.Lines(shown) {
		if words := strings.Fields(regexp.QuoteMeta(line)); len(words) > 0 {
			pattern += "^ *" + strings.ReplaceAll(strings.Join(words, " +"), "…", ".*") + " *$(?s:.*)"
		}
	}
	return regexp.MustCompile(pattern)
}

// localTutorial returns the start of the script for a local cluster. "make run" only starts the test's binaries, and
// does so in the background, for want of a second terminal.
func localTutorial(t *testing.T, _ string, port int) string {
	dir := t.TempDir()
	if err := errors.Join(buildAll(), os.Symlink(binaries, filepath.Join(dir, "bin"))); err != nil {
		t.Fatal(err)
	}

	return fmt.Sprintf(`cd %q; export %s
		trap 'kill $(jobs -p) || true; wait' EXIT
		make() {
			bin/tandem dev --dir data --port %d --http 127.0.0.1:%d --restart 10s >welcome &
			until grep -s 'Tandem is running' welcome; do kill -0 $!; sleep 0.1; done
		}`, dir, strings.Join(noFailover, " "), port, port+4)
}

// composeTutorial is localTutorial for a compose project of the test's own.
func composeTutorial(t *testing.T, root string, port int) string {
	override := "services:\n"
	for _, service := range []string{"gateway", "db-0", "db-1", "db-2", "db-3"} {
		override += fmt.Sprintf("  %s: {environment: [%s]}\n", service, strings.Join(noFailover, ", "))
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "no-failover.yaml")
	if err := os.WriteFile(path, []byte(override), 0o600); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { // the backups belong to the containers' user
		succeed(t, exec.Command("docker", "run", "--rm", "--user=0", "-v", dir+":/work", "--entrypoint=rm", "tandem-db",
			"-rf", "/work/backups").Run())
	})

	return fmt.Sprintf(`cd %q
		export COMPOSE_PROJECT_NAME=tandem-tutorial-test TANDEM_PREFIX=tutorial-test- TANDEM_HTTP_PORT=%d
		export COMPOSE_FILE=docker-compose.yaml:%q TANDEM_BACKUPS=%q
		trap '%s --profile grow down -v --timeout 0' EXIT`, root, port+4, path, dir+"/backups", *tutorialCompose)
}
