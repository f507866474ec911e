package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/cli/dev"
)

// standIns returns a directory with a node and a gateway that are the same shell script.
func standIns(t *testing.T, script string) string {
	dir := t.TempDir()
	for _, name := range []string{"node", "gateway"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	return dir
}

func TestUpgradeFailsIfTheNewBinaryRejectsTheData(t *testing.T) {
	t.Parallel()
	broken := standIns(t, `[ "$1" = --version ] || { echo unknown data format; exit 1; }`)
	out := t.TempDir()

	// The checks wait for the dead node until --settle ends. It also limits the set-up, so it must outlast a request
	// that takes the gateway's whole deadline.
	code, text := runBench(t, "upgrade", "--from", binaries, "--bin", broken, "--out", out, "--records", "50",
		"--rate", "50", "--settle", "10s", "--quiet")
	if code != check.ExitWrong || !strings.Contains(text, "unknown data format") {
		t.Errorf("got exit code %d, want ExitWrong and the new binary's error: %s", code, text)
	}
	if left := dev.Running(filepath.Join(out, "cluster")); len(left) > 0 {
		t.Errorf("processes still running: %v", left)
	}
}
