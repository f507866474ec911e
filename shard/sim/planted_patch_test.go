package sim

import (
	"cmp"
	"errors"
	"io"
	"net/mail"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	slowtest "tandem/internal/slow"
)

// planted is a deliberate bug. testdata/planted/README.md describes its file.
type planted struct {
	file       string
	rule, name string
	run        run // unless test is set; the seed is 0 if none is recorded
	test       string
	unreached  string
	hunks      []hunk
}

// hunk replaces whole lines of a file. It is located by its text alone, so that a bug outlives changes around it.
type hunk struct{ path, old, new string }

const plantedDir = "testdata/planted"

func readBugs(t *testing.T) (bugs []planted) {
	t.Helper()
	files, _ := filepath.Glob(plantedDir + "/*.patch")
	for _, file := range files {
		message, err := mail.ReadMessage(strings.NewReader(readText(t, file)))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}

		diff, _ := io.ReadAll(message.Body)
		field := message.Header.Get
		bug := planted{file: filepath.Base(file), rule: field("Rule"), name: field("Bug"),
			test: field("Test"), unreached: field("Unreached"), hunks: parseHunks(string(diff))}
		bug.run.seed, err = strconv.ParseUint(cmp.Or(field("Seed"), "0"), 10, 64)
		if err := errors.Join(err, bug.run.Set(field("Options"))); err != nil {
			t.Fatalf("%s has an invalid run: %v", file, err)
		}
		bugs = append(bugs, bug)
	}

	return bugs
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

func parseHunks(diff string) (hunks []hunk) {
	var path string
	for line := range strings.Lines(diff) {
		switch {
		case strings.HasPrefix(line, "+++ b/"):
			path, _ = filepath.Abs("../../" + strings.TrimSpace(line[len("+++ b/"):]))
		case strings.HasPrefix(line, "@@"):
			hunks = append(hunks, hunk{path, "\n", "\n"})
		case len(hunks) > 0 && !strings.HasPrefix(line, "--- a/"):
			h := &hunks[len(hunks)-1]
			if line[0] == ' ' || line[0] == '-' {
				h.old += line[1:]
			}
			if line[0] == ' ' || line[0] == '+' {
				h.new += line[1:]
			}
		}
	}

	return hunks
}

// plant returns the sources that a bug changes, by path.
func plant(t *testing.T, bug planted) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, h := range bug.hunks {
		if texts[h.path] == "" {
			texts[h.path] = readText(t, h.path)
		}
		if n := strings.Count(texts[h.path], h.old); n != 1 {
			t.Errorf("%s: %s has these lines %d times, want once:%s", bug.file, h.path, n, h.old)
		}
		texts[h.path] = strings.Replace(texts[h.path], h.old, h.new, 1)
	}

	return texts
}

func TestPlantedBugsApply(t *testing.T) {
	slowtest.Test(t, "it type-checks each planted bug")
	bugs := readBugs(t)
	checker := newTypeChecker(t, bugs)
	for _, bug := range bugs {
		texts := plant(t, bug)
		if len(texts) == 0 {
			t.Errorf("%s changes nothing", bug.file)
		}
		if err := checker.check(texts); err != nil {
			t.Errorf("%s does not compile:\n%v", bug.file, err)
		}
		if bug.test != "" && bug.unreached == "" {
			t.Errorf("%s does not say why the simulator cannot find it", bug.file)
		}
	}
}

var ruleHeading = regexp.MustCompile(`(?m)^### (\w+): `)

// Each rule has exactly one heading in docs/internals/rules.md, and a planted bug.
func TestPlantedPage(t *testing.T) {
	headings := map[string]int{}
	for _, m := range ruleHeading.FindAllStringSubmatch(readText(t, "../../docs/internals/rules.md"), -1) {
		headings[m[1]]++
	}

	hasBug, seen := map[string]bool{}, map[string]bool{}
	for _, bug := range readBugs(t) {
		name := bug.rule + " " + bug.name
		if seen[name] {
			t.Errorf("duplicate planted bug: %s", name)
		}
		if headings[bug.rule] == 0 {
			t.Errorf("docs/internals/rules.md has no heading for the rule of %s", bug.file)
		}
		hasBug[bug.rule], seen[name] = true, true
	}

	for rule, n := range headings {
		if n != 1 {
			t.Errorf("docs/internals/rules.md has %d headings for %s, want 1", n, rule)
		}
		if !hasBug[rule] {
			t.Errorf("%s has no planted bug", rule)
		}
	}
}
