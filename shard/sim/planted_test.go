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

// edit replaces a text that must occur exactly once in the file.
type edit struct{ file, old, new string }

// planted is a deliberate bug, with the rule in docs/protocol.md that it breaks.
type planted struct {
	rule, name string
	seed       int64  // a seed that caught the bug, tried first; 0 for none. Simulator changes may invalidate it
	single     bool   // search with single-fault runs, in which the bug makes a request miss its budget
	resize     bool   // search with runs in which nodes are added, drained and replaced
	witness    bool   // search with runs in which leaders name witnesses
	feed       bool   // search with runs that have consumers of the change feed
	index      bool   // search with runs that have indexes
	attributes bool   // search with runs in which clients write attributes
	unique     bool   // search with runs that have unique constraints
	options    bool   // search with runs in which those have options
	recovery   bool   // search with runs in which an operator recovers from lasting faults
	zones      bool   // search with runs in which a zone is lost
	slow       bool   // catching it takes more than a second or two
	test       string // the unit tests that must catch it instead, in the package of its first edit
	unreached  string // why the simulator cannot
	edits      []edit
}

var plantedFailure = regexp.MustCompile(`(?m)seed (\d+) at ([\d.]+) ms: (.*)$`)

// chosenBugs returns all bugs, or the quick ones and the first of each rule that has no quick one.
func chosenBugs(short bool) (chosen []planted) {
	covered := map[string]bool{}
	for _, bug := range plantedBugs {
		covered[bug.rule] = covered[bug.rule] || !bug.slow
	}

	for _, bug := range plantedBugs {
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
	for _, bug := range chosenBugs(*plantedShort) {
		if !only.MatchString(bug.rule + " " + bug.name) {
			continue
		}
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
			case found[1] != fmt.Sprint(bug.seed) && failsUnplanted(found[1]):
				t.Errorf("seed %s fails without any planted bug: %s", found[1], found[3])
			default:
				t.Logf("caught after %.1f s by seed %s: %s %s: %.120s", time.Since(began).Seconds(), found[1], bug.rule,
					bug.name, found[3])
			}
		})
	}
}

func failsUnplanted(seed string) bool {
	n, _ := strconv.ParseUint(seed, 10, 64)
	return runSim(n, nil, -1).failure != ""
}

// The source text that each planted bug replaces must occur exactly once in its file.
func TestPlantedTexts(t *testing.T) {
	for _, bug := range plantedBugs {
		texts := map[string]string{}
		for _, e := range bug.edits {
			if texts[e.file] == "" {
				text, _ := os.ReadFile(e.file)
				texts[e.file] = string(text)
			}
			if n := strings.Count(texts[e.file], e.old); n != 1 {
				t.Errorf("%s %s: %s contains the text to replace %d times, want once: %s", bug.rule, bug.name, e.file, n, e.old)
			}
			texts[e.file] = strings.Replace(texts[e.file], e.old, e.new, 1)
		}
	}
}

// runWithBug builds the simulator or the bug's unit test with the bug, runs it, and returns what it printed.
func runWithBug(t *testing.T, bug planted) string {
	t.Helper()
	overlay, binary := map[string]string{}, filepath.Join(t.TempDir(), "sim.test")
	for _, e := range bug.edits {
		path, _ := filepath.Abs(e.file)
		from := path
		if overlay[path] != "" {
			from = overlay[path]
		}
		text, err := os.ReadFile(from)
		if err != nil || strings.Count(string(text), e.old) != 1 {
			t.Fatalf("%s contains the text to replace %d times, want once: %s (read error: %v)", e.file, strings.Count(string(text), e.old), e.old, err)
		}
		overlay[path] = filepath.Join(t.TempDir(), filepath.Base(e.file))
		if err := os.WriteFile(overlay[path], []byte(strings.Replace(string(text), e.old, e.new, 1)), 0o600); err != nil {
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
		dir = filepath.Dir(bug.edits[0].file)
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

	run := func(seeds ...string) string {
		out, _ := exec.Command(binary, append([]string{"-test.run=^TestSimMany$", "-test.v", "-sim.failures=1"},
			seeds...)...).CombinedOutput()
		return string(out)
	}
	if bug.seed > 0 {
		if out := run("-sim.seeds=1", fmt.Sprint("-sim.from=", bug.seed)); strings.Contains(out, "FAIL") {
			return out
		}

		// After a protocol change the seed may no longer catch the bug. Try its variants, which have the same plan.
		if out := run("-sim.variants", "-sim.seeds=2000", fmt.Sprint("-sim.from=", bug.seed%variantStride),
			fmt.Sprint("-sim.seconds=", plantedFor.Seconds())); strings.Contains(out, "FAIL") {
			return out
		}
	}
	kind := "-sim.many"
	if bug.single {
		kind = "-sim.single"
	}
	return run("-sim.seeds=1000000", kind, fmt.Sprint("-sim.resize=", bug.resize), fmt.Sprint("-sim.witness=", bug.witness),
		fmt.Sprint("-sim.feed=", bug.feed), fmt.Sprint("-sim.index=", bug.index), fmt.Sprint("-sim.attributes=", bug.attributes),
		fmt.Sprint("-sim.unique=", bug.unique), fmt.Sprint("-sim.options=", bug.options),
		fmt.Sprint("-sim.recovery=", bug.recovery), fmt.Sprint("-sim.zones=", bug.zones),
		fmt.Sprint("-sim.from=", *plantedFrom), fmt.Sprint("-sim.seconds=", plantedFor.Seconds()))
}

// The seeds that catch planted bugs pass on the unmodified sources.
func TestPlantedSeeds(t *testing.T) {
	tried := map[int64]bool{}
	for _, bug := range plantedBugs {
		if tried[bug.seed] {
			continue
		}
		tried[bug.seed] = true
		if w := runSim(uint64(bug.seed), nil, -1); w.failure != "" {
			t.Errorf("seed %d fails without any planted bug: %s", bug.seed, w.failure)
		}
	}
}

var ruleHeading = regexp.MustCompile(`(?m)^### (\w+): `)

// Each rule has exactly one heading in docs/protocol.md, and a planted bug even in the short run.
func TestPlantedPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}

	headings := map[string]int{}
	for _, m := range ruleHeading.FindAllStringSubmatch(string(page), -1) {
		headings[m[1]]++
	}

	hasBug := map[string]bool{}
	for _, bug := range chosenBugs(true) {
		hasBug[bug.rule] = true
	}

	seen := map[string]bool{}
	for _, bug := range plantedBugs {
		name := bug.rule + " " + bug.name
		if seen[name] {
			t.Errorf("duplicate planted bug: %s", name)
		}
		if headings[bug.rule] == 0 {
			t.Errorf("docs/protocol.md has no heading for the rule of the planted bug %s", name)
		}
		seen[name] = true
	}

	for rule, n := range headings {
		if n != 1 {
			t.Errorf("docs/protocol.md has %d headings for %s, want 1", n, rule)
		}
		if !hasBug[rule] {
			t.Errorf("%s has no planted bug", rule)
		}
	}
}
