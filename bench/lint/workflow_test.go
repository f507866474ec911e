package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A step of a misspelt part, or a tier that no workflow asks for, would silently never run.
func TestEveryPartOfCIRuns(t *testing.T) {
	declared := wordsMatching(t, ".ci/run", `(?m)^\w+_tier=\((.*)\)$`)
	if used := wordsMatching(t, ".ci/run", `(?m)^part ([\w ]+)$`); len(used) == 0 || !slices.Equal(used, declared) {
		t.Errorf("the steps of .ci/run have the parts %v, want %v", used, declared)
	}

	for _, name := range []string{"nightly.yml", "release.yml"} {
		if wordsMatching(t, ".github/workflows/"+name, `checks\.yml\s+with:\s+(all): true`) == nil {
			t.Errorf("%s does not run both tiers", name)
		}
	}
}

// With a patch number, as in go.mod, setup-go installs exactly that Go, whatever has been fixed since.
func TestReleaseIsBuiltWithTheNewestPatchOfGo(t *testing.T) {
	const workflow = ".github/workflows/release.yml"
	want := wordsMatching(t, "Dockerfile.gateway", `GOLANG_IMAGE=golang:(\d+\.\d+)-`)
	got := wordsMatching(t, workflow, `go-version: '(.*)'\s+check-latest: true`)
	if len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("%s asks for the latest of Go %v, want that of the images, %v", workflow, got, want)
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
