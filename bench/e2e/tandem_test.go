package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"tandem/cli/dev"
)

// TestInstalledTandem runs a cluster from binaries with their installed names, through a link in another directory.
// It needs no bench.
func TestInstalledTandem(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)

	// Install into a subdirectory of the built binaries. Hard links need the same file system, and the cleanup script
	// (see watchdog) kills only processes whose binary is below that directory.
	installed, err := os.MkdirTemp(binaries, "installed")
	succeed(t, err)
	for built, name := range map[string]string{"node": "tandem-node", "gateway": "tandem-gateway", "tandem": "tandem"} {
		if err := os.Link(filepath.Join(binaries, built), filepath.Join(installed, name)); err != nil {
			t.Fatal(err)
		}
	}
	link := filepath.Join(t.TempDir(), "td")
	succeed(t, os.Symlink(filepath.Join(installed, "tandem"), link))

	command := func(args string) *exec.Cmd {
		run := exec.Command(link, strings.Fields(args)...)
		run.Env = append(os.Environ(), "XDG_DATA_HOME="+plan.Dir, "TANDEM_DEV_DIR=", "TANDEM_GATEWAY=http://"+plan.HTTP)
		return run
	}
	dir := filepath.Join(plan.Dir, "tandem", "dev")
	t.Cleanup(func() { _ = dev.Stop(dir, dev.StopGrace) })

	start := "dev --detach --event-retention 3h --http " + plan.HTTP + " --port " + strconv.Itoa(plan.Port)

	const anyCode = -1 // accepts any exit code, because a new cluster may still be degraded

	for _, step := range []struct {
		args string
		code int
		says string
	}{
		{"dev --stop --event-retention 7d", 80, "such as 168h"},
		{start, 0, "tandem dev --stop --dir " + dir},
		{"index list", 0, "48 of 48"}, // the email index is ready on all replicas immediately
		{"user create ada --name Ada --email ada@example.org --group 7", 0, "ada  Ada   ada@example.org  7"},
		{"-o json user list", 0, `{"id":"ada","name":"Ada","email":"ada@example.org","group":7}`},
		{"user list --email ADA@example.org", 0, "ada  Ada"},
		{"user get grace", 4, "td: user grace not found"},
		{"-o json status", anyCode, `"eventRetention":"3h"`},
		{"help user", 0, "Usage: td user"},
		{"index drop email", 0, ""},
		{"dev --stop", 0, ""},
		{start, 0, ""},
		{"dev --stop", 0, ""},
		{start + " --indexes email", 0, "tandem index create email"},
		{"dev --stop", 0, ""},
		{"user count", 3, "td: cannot reach the gateway"},
	} {
		run := command(step.args)
		said, err := run.CombinedOutput()
		if step.code != anyCode && run.ProcessState.ExitCode() != step.code || !strings.Contains(string(said), step.says) {
			t.Fatalf("%s: %v, want exit code %d and %q:\n%s", step.args, err, step.code, step.says, said)
		}
		if step.args == start && strings.Contains(string(said), "--indexes") {
			t.Errorf("a start without --indexes mentions the flag:\n%s", said)
		}
	}

	// In the foreground the command restarts processes, so --stop must recognize it, whatever its name.
	foreground := command(strings.Replace(start, "--detach", "--restart=1ms", 1))
	out, err := foreground.StdoutPipe()
	if err = errors.Join(err, foreground.Start()); err != nil {
		t.Fatal(err)
	}
	defer foreground.Process.Kill()

	lines := bufio.NewScanner(out)
	for lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C") {
	}
	if said, err := command("dev --stop").CombinedOutput(); err != nil || len(dev.Running(dir)) > 0 {
		t.Fatalf("dev --stop: %v, still running: %v\n%s", err, dev.Running(dir), said)
	}
	if !lines.Scan() || !strings.Contains(lines.Text(), "is stopped") || foreground.Wait() != nil {
		t.Errorf("got %q and %v, want a report of the stop and a clean exit", lines.Text(), foreground.ProcessState)
	}
}

func TestDevPrintsJSONAndFailsWithItsOutput(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	script := fmt.Sprintf(`dev() { %s/tandem dev --dir %s --http %s --port %d --shards 3 "$@"; }
		dev --detach -o json; dev --stop
		dev --detach >/dev/full; echo $?; dev --stop`, binaries, plan.Dir, plan.HTTP, plan.Port)

	got, err := exec.Command("sh", "-c", script).Output()
	want := fmt.Sprintf(`{"gateway":"http://%s","nodes":["%s"],"dir":%q}`+"\n1\n", plan.HTTP,
		strings.Join(plan.Addrs, `","`), plan.Dir)
	if err != nil || string(got) != want {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}
