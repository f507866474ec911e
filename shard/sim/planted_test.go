//go:build planted

package sim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

var (
	plantedOnly   = flag.String("planted.only", "", "plant only the bugs whose rule and name match this regular expression")
	plantedSeeds  = flag.Uint64("planted.seeds", 2000, "how many seeds each long search for a bug tries")
	plantedRecord = flag.Bool("planted.record", false, "record the seed of each bug that needs one, and remove the others")
)

// quickSeeds is how many seeds from 1 on take so little time that a bug which they find needs no recorded seed.
const quickSeeds = 40

// TestPlanted inserts each bug into a copy of the sources, and runs its unit test, or the simulator until it fails. The
// test fails if a bug is not caught, does not compile, or only causes a panic.
func TestPlanted(t *testing.T) {
	only := regexp.MustCompile(*plantedOnly)
	bugs := slices.DeleteFunc(readBugs(t), func(bug planted) bool { return !only.MatchString(bug.rule + " " + bug.name) })
	if len(bugs) == 0 {
		t.Fatalf("no planted bug matches %q", only)
	}

	var variants []variant
	sharesBuild := map[string]bool{}
	for number, bug := range bugs {
		own, ok := variantsOf(t, bug, number)
		variants = append(variants, own...)
		sharesBuild[bug.file] = ok
	}

	shared := withVariants(t, variants)
	sharedBuilds := map[string]func() (string, error){} // by directory
	for _, bug := range bugs {
		dir := testDir(bug)
		sharedBuilds[dir] = sync.OnceValues(func() (string, error) { return buildTests(t, dir, shared) })
	}

	for _, bug := range bugs {
		t.Run(bug.rule+" "+bug.name, func(t *testing.T) {
			t.Parallel()
			build := sharedBuilds[testDir(bug)]
			if !sharesBuild[bug.file] {
				build = func() (string, error) { return buildTests(t, testDir(bug), plant(t, bug)) }
			}

			binary, err := build()
			switch {
			case err != nil:
				t.Fatal(err)
			case bug.test != "":
				catchByTest(t, bug, binary)
			default:
				catchBySimulation(t, bug, binary)
			}
		})
	}
}

// testDir returns the directory of the tests that must catch a bug.
func testDir(bug planted) string {
	if bug.test == "" {
		return "."
	}

	return filepath.Dir(bug.hunks[0].path)
}

// runWithBug runs a binary of tests, and returns what it printed. On one CPU, a search finds the first failing seed.
func runWithBug(t *testing.T, bug planted, binary string, args ...string) string {
	t.Helper()
	tests := exec.Command(binary, args...)
	tests.Dir = testDir(bug)
	tests.Env = append(os.Environ(), bugVariable+"="+bug.file, "GOMAXPROCS=1")

	out, _ := tests.CombinedOutput()
	if strings.Contains(string(out), "panic:") {
		t.Fatalf("%s: got a panic, want a failed check:\n%.2000s", bug.file, out)
	}

	return string(out)
}

func catchByTest(t *testing.T, bug planted, binary string) {
	out := runWithBug(t, bug, binary, "-test.run=^("+bug.test+")$")
	if !strings.Contains(out, "--- FAIL: ") {
		t.Fatalf("%s: not caught by %s\n%.300s", bug.file, bug.test, out)
	}

	t.Logf("%s: caught by %s", bug.file, bug.test)
}

// seedRange is count seeds, stride apart.
type seedRange struct{ first, count, stride uint64 }

// searchesFor returns the seeds to try for a bug, in order. After a change of the protocol, a recorded seed may no
// longer catch it. Its variants, which have the same plan, are then the most likely to.
func searchesFor(bug planted) []seedRange {
	quick := seedRange{first: 1, count: quickSeeds, stride: 1}
	long := seedRange{first: 1 + quickSeeds, count: *plantedSeeds, stride: 1}
	recorded := seedRange{first: bug.run.seed, count: 1, stride: 1}
	variants := seedRange{first: bug.run.seed % variantStride, count: *plantedSeeds, stride: variantStride}

	switch {
	case bug.run.seed == 0:
		return []seedRange{quick, long}
	case *plantedRecord:
		return []seedRange{quick, recorded, variants, long}
	}

	return []seedRange{recorded, quick, variants, long}
}

var plantedFailure = regexp.MustCompile(`(?m)seed (\d+) at [\d.]+ ms: (.*)$`)

func catchBySimulation(t *testing.T, bug planted, binary string) {
	for _, seeds := range searchesFor(bug) {
		out := runWithBug(t, bug, binary, "-test.run=^TestSimMany$", "-sim.failures=1", "-sim.with="+bug.run.String(),
			fmt.Sprint("-sim.from=", seeds.first), fmt.Sprint("-sim.seeds=", seeds.count),
			fmt.Sprint("-sim.stride=", seeds.stride))
		found := plantedFailure.FindStringSubmatch(out)
		if found == nil {
			continue
		}

		seed, _ := strconv.ParseUint(found[1], 10, 64)
		if failure := runSim(run{bug.run.options, seed}, nil, -1).failure; failure != "" {
			t.Fatalf("%s: seed %d fails without any planted bug: %s", bug.file, seed, failure)
		}

		t.Logf("%s: caught by seed %d: %.120s", bug.file, seed, found[2])
		if *plantedRecord {
			recordSeed(t, bug, seed)
		}
		return
	}

	t.Errorf("%s: not caught by the simulator", bug.file)
}

var seedField = regexp.MustCompile(`(?m)^(Bug: .*\n)(Seed: .*\n)?`)

// recordSeed updates a bug's file with the seed that has caught it.
func recordSeed(t *testing.T, bug planted, seed uint64) {
	fields := "${1}"
	if seed > quickSeeds {
		fields += fmt.Sprintln("Seed:", seed)
	}

	path := filepath.Join(plantedDir, bug.file)
	if err := os.WriteFile(path, []byte(seedField.ReplaceAllString(readText(t, path), fields)), 0o644); err != nil {
		t.Fatal(err)
	}
}
