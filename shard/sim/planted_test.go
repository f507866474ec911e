//go:build planted

package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	plantedShort = flag.Bool("planted.short", false, "leave out the slow bugs of rules that have another")
	plantedOnly  = flag.String("planted.only", "", "plant only the bugs whose rule and name match this regular expression")
	plantedFrom  = flag.Uint64("planted.from", 0, "first seed to try when searching for a bug")
	plantedFor   = flag.Duration("planted.for", 40*time.Second, "time limit of each search for a bug")
)

var plantedFailure = regexp.MustCompile(`(?m)seed (\d+) at ([\d.]+) ms: (.*)$`)

// chosenBugs returns all bugs, or the quick ones and the first of each rule that has no quick one.
func chosenBugs(bugs []planted, short bool) (chosen []planted) {
	covered := map[string]bool{}
	for _, bug := range bugs {
		covered[bug.rule] = covered[bug.rule] || !bug.slow
	}

	for _, bug := range bugs {
		if !short || !bug.slow || !covered[bug.rule] {
			chosen = append(chosen, bug)
			covered[bug.rule] = true
		}
	}

	return chosen
}

// TestPlanted inserts each bug into a copy of the sources, and runs its unit test, or the simulator until it fails. The
// test fails if a bug is not caught, does not compile, or only causes a panic.
func TestPlanted(t *testing.T) {
	only := regexp.MustCompile(*plantedOnly)
	bugs := slices.DeleteFunc(chosenBugs(readBugs(t), *plantedShort), func(bug planted) bool {
		return !only.MatchString(bug.rule + " " + bug.name)
	})
	if len(bugs) == 0 {
		t.Fatalf("no planted bug matches %q", only)
	}

	for _, bug := range bugs {
		t.Run(bug.rule+" "+bug.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			output := runWithBug(t, bug)
			found := plantedFailure.FindStringSubmatch(output)
			switch {
			case strings.Contains(output, "panic:"):
				t.Errorf("got a panic, want a failed check:\n%.2000s", output)
			case bug.test != "" && strings.Contains(output, "--- FAIL: "):
				t.Logf("caught by %s: %s %s", bug.test, bug.rule, bug.name)
			case bug.test != "":
				t.Errorf("%s did not catch the bug, and the simulator cannot: %s\n%.300s", bug.test, bug.unreached, output)
			case found == nil:
				t.Errorf("the simulator did not catch the bug %s %s\n%.300s", bug.rule, bug.name, output)
			case found[1] != fmt.Sprint(bug.run.seed) && failsUnplanted(bug.run.options, found[1]):
				t.Errorf("seed %s fails without any planted bug: %s", found[1], found[3])
			default:
				t.Logf("caught after %.1f s by seed %s: %s %s: %.120s", time.Since(began).Seconds(), found[1], bug.rule,
					bug.name, found[3])
			}
		})
	}
}

func failsUnplanted(o options, seed string) bool {
	n, _ := strconv.ParseUint(seed, 10, 64)
	return runSim(run{o, n}, nil, -1).failure != ""
}

// runWithBug builds the simulator or the bug's unit test with the bug, runs it, and returns what it printed.
func runWithBug(t *testing.T, bug planted) string {
	t.Helper()
	overlay, binary := map[string]string{}, filepath.Join(t.TempDir(), "sim.test")
	for path, text := range plant(t, bug) {
		overlay[path] = filepath.Join(t.TempDir(), filepath.Base(path))
		if err := os.WriteFile(overlay[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	list, _ := json.Marshal(map[string]any{"Replace": overlay})
	config := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(config, list, 0o600); err != nil {
		t.Fatal(err)
	}
	dir := "."
	if bug.test != "" {
		dir = filepath.Dir(bug.hunks[0].path)
	}
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay="+config, "-o", binary,
		dir).CombinedOutput(); err != nil {
		t.Fatalf("the sources do not compile with the planted bug: %s", out)
	}
	if bug.test != "" {
		test := exec.Command(binary, "-test.run=^("+bug.test+")$")
		test.Dir = dir
		out, _ := test.CombinedOutput()
		return string(out)
	}

	// After a protocol change the seed may no longer catch the bug. Then try its variants, which have the same plan, and
	// finally other seeds of its kind.
	seed, limit := bug.run.seed, fmt.Sprint("-sim.seconds=", plantedFor.Seconds())
	var out []byte
	for _, seeds := range [][]string{
		{"-sim.seeds=1", fmt.Sprint("-sim.from=", seed)},
		{"-sim.seeds=2000", fmt.Sprint("-sim.from=", seed%variantStride), "-sim.variants", limit},
		{"-sim.seeds=1000000", fmt.Sprint("-sim.from=", *plantedFrom&^1+seed%2), "-sim.stride=2", limit},
	} {
		args := append(seeds, "-test.run=^TestSimMany$", "-sim.failures=1", "-sim.with="+bug.run.String())
		if out, _ = exec.Command(binary, args...).CombinedOutput(); !strings.HasPrefix(string(out), "PASS") {
			break
		}
	}

	return string(out)
}

// The runs that catch planted bugs pass on the unmodified sources.
func TestPlantedSeeds(t *testing.T) {
	report, tried := newReport(), map[run]bool{}
	for _, bug := range readBugs(t) {
		if !tried[bug.run] {
			report.runSeeds(bug.run, 1, 1)
		}
		tried[bug.run] = true
	}
	for _, failure := range report.failures {
		t.Error("fails without any planted bug: " + failure)
	}
}
