package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	// formatVerb matches a verb, with any flag before it, any position of its argument, and any placeholder after it.
	formatVerb = regexp.MustCompile(`(--[a-z][a-z-]*[ =]'?)?%[-+#\d.]*(?:\[(\d)\])?[a-zA-Z](=[A-Z])?`)
	wholeText  = regexp.MustCompile(`%(\[\d\])?s$`)
	endsInFlag = regexp.MustCompile(`(^| )--[a-z][a-z-]*[ =]'?$`)

	// echoedFlag matches a message about a flag that was given, which nobody pastes.
	echoedFlag = regexp.MustCompile(`(^|^%w: | has | runs with )--[a-z-]+ %(w|\S+ [^-])`)

	// safeValue matches what is quoted, a time, a placeholder, or further flags after one that takes no value.
	safeValue = regexp.MustCompile(`^(shell\.(Word|Quote)\(|(manifest\.)?FormatTime\(|theShards$|backup\.Selector\(|flags$)`)
)

// Users paste advice into a shell, where %q does not keep a text from running, and a precision cuts off a quote.
func TestAdviceQuotesTheValuesOfFlags(t *testing.T) {
	fset := token.NewFileSet()
	files, _ := sources(t, fset)

	for _, f := range files {
		isBench := strings.HasPrefix(f.path, filepath.Join(root, "bench")+"/") // it builds commands of its own values
		if isBench || strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for node := range ast.Preorder(f.file) {
			for _, value := range unquotedValues(node) {
				t.Errorf("%s: %s follows a flag; use %%s and shell.Word", fset.Position(value.Pos()), types.ExprString(value))
			}
		}
	}
}

// unquotedValues returns the values that a sum of strings, or a call with a format, puts after a flag without quotes.
func unquotedValues(node ast.Node) (values []ast.Expr) {
	isSafe := func(value ast.Expr) bool { return safeValue.MatchString(types.ExprString(value)) }

	switch node := node.(type) {
	case *ast.BinaryExpr:
		_, isLiteral := node.Y.(*ast.BasicLit)
		if endsInFlag.MatchString(literalText(node.X)) && !isLiteral && !isSafe(node.Y) {
			values = append(values, node.Y)
		}
	case *ast.CallExpr:
		for i, arg := range node.Args {
			format, position := literalText(arg), i
			isEcho := echoedFlag.MatchString(format)
			for _, verb := range formatVerb.FindAllStringSubmatch(strings.ReplaceAll(format, "%%", ""), -1) {
				position++
				if n, err := strconv.Atoi(verb[2]); err == nil {
					position = i + n
				}
				isOurs := strings.HasSuffix(verb[0], "d") || verb[3] != "" // a number, or a field as in --map id=COLUMN
				if verb[1] == "" || isOurs || position >= len(node.Args) {
					continue
				}

				if value := node.Args[position]; !isEcho && !(wholeText.MatchString(verb[0]) && isSafe(value)) {
					values = append(values, value)
				}
				isEcho = false
			}
		}
	}

	return values
}

// literalText returns the text of a sum of strings, with "…" for each part that is not a literal.
func literalText(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number has none
		return text
	case *ast.BinaryExpr:
		return literalText(e.X) + literalText(e.Y)
	}
	return "…"
}
