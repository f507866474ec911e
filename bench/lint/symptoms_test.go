package lint

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Readers search the troubleshooting page for the text that they see, so rewording a message must change the page too.
// The messages are quoted in the first column of its tables, with … for a part that varies.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	var literals strings.Builder
	files, _ := sources(t, token.NewFileSet())
	for _, f := range files {
		if strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for node := range ast.Preorder(f.file) {
			if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
				literals.WriteString(text)                // no separator, because a long message is a sum of literals
			}
		}
	}

	page, err := os.ReadFile(filepath.Join(root, "docs", "troubleshooting.md"))
	if err != nil {
		t.Fatal(err)
	}
	firstCells := regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(string(page), -1)
	messages := quoted.FindAllStringSubmatch(strings.Join(firstCells, "\n"), -1)
	if len(messages) == 0 {
		t.Fatal("docs/troubleshooting.md quotes no messages")
	}
	for _, message := range messages {
		for part := range strings.SplitSeq(message[1], " … ") {
			if !strings.Contains(literals.String(), part) {
				t.Errorf("docs/troubleshooting.md quotes %q, which is in no message", part)
			}
		}
	}
}
