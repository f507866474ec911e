package lint

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The recipes show lines of the examples, which have their own tests. Each line must be in the file linked last.
func TestRecipesQuoteTheExamples(t *testing.T) {
	tree := readTree(t, os.DirFS(root))
	linkOrExcerpt := regexp.MustCompile("(?s)\\]\\(\\.\\./(examples/[^)]+)\\)|```(?:python|js)\n(.*?)```")

	file, checked := "", 0
	for _, m := range linkOrExcerpt.FindAllStringSubmatch(tree["docs/recipes.md"], -1) {
		if m[1] != "" {
			file = m[1]
		}
		for line := range strings.Lines(m[2]) {
			checked++
			if !strings.Contains(tree[file], line) {
				t.Errorf("docs/recipes.md: %s does not have the line %q", file, line)
			}
		}
	}
	if checked == 0 {
		t.Error("docs/recipes.md has no excerpts")
	}
}
