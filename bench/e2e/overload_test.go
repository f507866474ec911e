package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/httpload"
	"tandem/bench/overload"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// TestOverloadOnItsOwnCluster checks the reports, not the verdict, which depends on the machine.
func TestOverloadOnItsOwnCluster(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	dir := t.TempDir()

	code, out := runBench(t, "overload", "--bin", binaries, "--out", dir, "--connections", "2,4", "--duration", "300ms",
		"--rate", "100", "--open-connections", "50", "--timeout", "20s")
	if code == check.ExitUsage || code == check.ExitWrong {
		t.Fatalf("got exit code %d, want neither ExitUsage nor ExitWrong: %s", code, out)
	}

	var r overload.Report
	text, err := os.ReadFile(filepath.Join(dir, "overload.json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Steps) != 3 || r.Verdict.Code != code || len(r.Memory) != 4 || r.Memory["gateway"] < 1<<20 {
		t.Fatalf("overload.json is unreadable (error: %v) or lacks steps, the verdict or memory figures: %s", err, out)
	}
	if !slices.ContainsFunc(r.Steps[2].Timeline, func(c httpload.Counts) bool { return c.Good > 0 }) {
		t.Errorf("no create succeeded: %s", out)
	}

	page, err := os.ReadFile(filepath.Join(dir, "overload.html"))
	if err != nil || strings.Count(string(page), "<svg") != 3 || strings.Contains(string(page), "NaN") {
		t.Errorf("overload.html: got error %v, want 3 charts without NaN: %s", err, page)
	}
	if left := dev.Running(filepath.Join(dir, "cluster")); len(left) > 0 {
		t.Errorf("processes still running: %v", left)
	}
}
