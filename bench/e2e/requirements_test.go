package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/internal/slow"
)

// verifyRequirements runs the script of "make verify" with the programs in bin, and with short runs.
func verifyRequirements(t *testing.T, bin string, names ...string) (int, string) {
	t.Helper()
	script := exec.Command("../verify.sh", names...)
	script.Env = append(os.Environ(), "VERIFY_BIN="+bin, "VERIFY_OUT="+t.TempDir(), "VERIFY_SECONDS=1",
		"TANDEM_BENCH_NODES=ignored")
	out, err := script.CombinedOutput()
	if script.ProcessState == nil {
		t.Fatal(err)
	}
	return script.ProcessState.ExitCode(), string(out)
}

// Verdicts on time depend on the machine, so only their figures are checked. .ci/run requires PASS of the other lines.
func TestTimedRequirementsAreMeasured(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	succeed(t, buildAll())

	_, out := verifyRequirements(t, binaries, "latency", "outage")
	want := regexp.MustCompile(`^latency .* of \d+ requests took \d.*% failed.*
outage .* took \d.*% failed; caught up, all 24 shards equal.*
$`)
	if !want.MatchString(out) {
		t.Errorf("got\n%swant\n%v", out, want)
	}
}

// The measurements behind "nodes" and "space" must notice a cluster that exceeds their bounds. A unique email is also
// written to the replicas of its reservation, and a hundred users are far smaller than a node's fixed files.
func TestStrictMeasurementsCanFail(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	// A retry would add to the nodes that are touched.
	env := append([]string{"TANDEM_INDEXES=email:unique"}, noFailover...)
	for want, args := range map[string][]string{
		"create: expected 1 to 2 nodes, found 3": {"micro", "--nodes", "3", "--operations", "100"},
		"more than twice the JSON":               {"space", "--users", "100", "--dir", t.TempDir()},
	} {
		code, out := runBenchWith(t, env, append(args, "--strict", "--bin", binaries)...)
		if code != check.ExitAssert || !strings.Contains(out, want) {
			t.Errorf("%s: got exit code %d, want ExitAssert and %q:\n%s", args[0], code, want, out)
		}
	}
}

func TestSpaceReportsTheMemoryOfEachProcess(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	code, out := runBench(t, "space", "--users", "100", "--dir", t.TempDir(), "--bin", binaries)
	want := regexp.MustCompile(`peak memory +(db-\d [1-9]\d* MiB, ){3}gateway [1-9]\d* MiB\n`)
	if code != 0 || !want.MatchString(out) {
		t.Errorf("got exit code %d, want 0 and %q:\n%s", code, want, out)
	}
}

func TestRequirementsPassOnlyWithProof(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	const onTime = "budget      250ms: 0 of 9 requests over budget (0 failed), longest 9ms\nasserted    errors<=0% holds: 0%\n"
	const equal = "digests     24 shards, 9 users: both replicas of each are equal (1ms)\n"

	for name, c := range map[string]struct {
		log        string
		exit, want int
		verdict    string
	}{
		"all is well":          {onTime + equal, 0, 0, "PASS"},
		"late":                 {onTime + equal, 2, 1, "FAIL"},
		"wrong":                {onTime + equal, 3, 1, "FAIL"},
		"the generator lagged": {onTime + equal, 4, 4, "BUSY"},
		"late, but excused":    {onTime + equal, 5, 4, "BUSY"},
		"never back in sync":   {onTime, 0, 1, "FAIL"},
		"no latencies":         {equal, 0, 1, "FAIL"},
	} {
		bin := t.TempDir()
		bench := fmt.Appendf(nil, "#!/bin/sh\necho '%s'; exit %d\n", c.log, c.exit)
		succeed(t, os.WriteFile(filepath.Join(bin, "bench"), bench, 0o755))
		if code, out := verifyRequirements(t, bin, "outage"); code != c.want || !strings.Contains(out, c.verdict) {
			t.Errorf("%s: got exit code %d and %q, want %d and %s", name, code, out, c.want, c.verdict)
		}
	}
}
