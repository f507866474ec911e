package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"iter"
	"path"
	"slices"
	"strings"
)

// finding is a violation of a rule.
type finding struct {
	pos     token.Position
	rule    string
	message string
	related []string // other files that take part, such as those along a call chain
}

func (f finding) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", f.pos.Filename, f.pos.Line, f.rule, f.message)
}

// matches reports whether the finding involves a file whose path starts with one of the comma-separated prefixes. A
// prefix that ends in "/." selects one directory without its subdirectories.
func (f finding) matches(prefixes string) bool {
	for prefix := range strings.SplitSeq(prefixes, ",") {
		prefix = strings.TrimPrefix(prefix, "./")
		selected := func(file string) bool { return strings.HasPrefix(file, prefix) || path.Dir(file)+"/." == prefix }
		if selected(f.pos.Filename) || slices.ContainsFunc(f.related, selected) {
			return true
		}
	}
	return false
}

func (p sourcePackage) finding(pos token.Pos, rule, format string, args ...any) finding {
	return finding{pos: p.fset.Position(pos), rule: rule, message: fmt.Sprintf(format, args...)}
}

// nodes yields every syntax node of the package, parents first.
func (p sourcePackage) nodes() iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		for _, file := range p.files {
			for n := range ast.Preorder(file) {
				if !yield(n) {
					return
				}
			}
		}
	}
}
