package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A part that the workflow forgot, or a step of a misspelt part, would silently never run.
func TestEveryPartOfCIRuns(t *testing.T) {
	declared := wordsMatching(t, ".ci/run", `(?m)^parts=\((.*)\)$`)

	if used := wordsMatching(t, ".ci/run", `(?m)^part (\w+)$`); !slices.Equal(used, declared) {
		t.Errorf("the steps of .ci/run have the parts %v, want %v", used, declared)
	}

	inContainer := slices.DeleteFunc(declared, func(part string) bool { return part == "containers" }) // needs Docker
	if jobs := wordsMatching(t, ".github/workflows/ci.yml", `part: \[(.*)\]`); !slices.Equal(jobs, inContainer) {
		t.Errorf("the workflow runs the parts %v, want %v", jobs, inContainer)
	}
}

// wordsMatching returns the distinct words, in order, that the first group of a pattern matches in a file.
func wordsMatching(t *testing.T, file, pattern string) (words []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}

	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		words = append(words, strings.Fields(strings.ReplaceAll(match[1], ",", " "))...)
	}
	slices.Sort(words)

	return slices.Compact(words)
}
