package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"unicode/utf8"
)

const (
	maxNestedCalls = 3 // the maximum nesting of calls in one expression
	maxTargets     = 2 // the maximum number of values in a parallel assignment
	maxColumns     = 120

	// A string of at least this many bytes may exceed the line length, because a split message is hard to search for.
	longString = 40
)

// checkLineLength reports long lines. Trailing comments count.
func checkLineLength(p sourcePackage) []finding {
	var found []finding
	for _, file := range p.files {
		f := p.fset.File(file.Pos())

		exempt := map[int]bool{}
		for n := range ast.Preorder(file) {
			if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && len(text.Value) >= longString {
				for line := f.Line(text.Pos()); line <= f.Line(text.End()); line++ {
					exempt[line] = true
				}
			}
		}

		extraBytes := map[int]int{} // a multi-byte character takes one column
		for _, group := range file.Comments {
			for _, c := range group.List {
				extraBytes[f.Line(c.Pos())] = len(c.Text) - utf8.RuneCountInString(c.Text)
			}
		}

		offsets := append(slices.Clone(f.Lines()), f.Size())
		for line := 1; line <= f.LineCount(); line++ {
			columns := offsets[line] - offsets[line-1] - 1 - extraBytes[line]
			if columns > maxColumns && !exempt[line] {
				found = append(found, p.finding(f.LineStart(line), "line length", "%d columns, max %d", columns, maxColumns))
			}
		}
	}
	return found
}

// checkStatementsPerLine reports statements that share a line with the one before.
func checkStatementsPerLine(p sourcePackage) []finding {
	var found []finding
	for n := range p.nodes() {
		list := statements(n)
		for i := 1; i < len(list); i++ {
			if p.fset.Position(list[i-1].End()).Line == p.fset.Position(list[i].Pos()).Line {
				found = append(found, p.finding(list[i].Pos(), "statements", "write one statement per line"))
				break
			}
		}
	}
	return found
}

// checkParallelAssignments reports assignments of more than two separate values. Whether a pair belongs together is
// left to the author. Swaps and the clauses of a for statement cannot be split, and are allowed.
func checkParallelAssignments(p sourcePackage) []finding {
	var found []finding
	loopClauses := map[ast.Stmt]bool{}
	for n := range p.nodes() {
		values := 0
		switch x := n.(type) {
		case *ast.ForStmt:
			loopClauses[x.Init] = true
			loopClauses[x.Post] = true
		case *ast.AssignStmt:
			if !loopClauses[x] && !isSwap(x) {
				values = len(x.Rhs)
			}
		case *ast.ValueSpec:
			values = len(x.Values)
		}

		if values > maxTargets {
			found = append(found, p.finding(n.Pos(), "parallel assignment", "%d values, max %d", values, maxTargets))
		}
	}
	return found
}

// isSwap reports whether an assignment only permutes its targets.
func isSwap(a *ast.AssignStmt) bool {
	sorted := func(list []ast.Expr) []string {
		var texts []string
		for _, e := range list {
			texts = append(texts, types.ExprString(e))
		}
		slices.Sort(texts)
		return texts
	}
	return a.Tok == token.ASSIGN && slices.Equal(sorted(a.Lhs), sorted(a.Rhs))
}

// checkHeaders reports side effects in the header of an if or switch statement. A header may declare variables, or
// assign an error, as in "if err = f(); err != nil".
func checkHeaders(p sourcePackage) []finding {
	var found []finding
	for n := range p.nodes() {
		var header ast.Stmt
		switch x := n.(type) {
		case *ast.IfStmt:
			header = x.Init
		case *ast.SwitchStmt:
			header = x.Init
		case *ast.TypeSwitchStmt:
			header = x.Init
		}

		if header != nil && hasSideEffect(p.info, header) {
			found = append(found, p.finding(header.Pos(), "header", "move this statement out of the if or switch header"))
		}
	}
	return found
}

func hasSideEffect(info *types.Info, header ast.Stmt) bool {
	a, ok := header.(*ast.AssignStmt)
	if !ok {
		return true
	}

	return a.Tok != token.DEFINE && slices.ContainsFunc(a.Lhs, func(target ast.Expr) bool {
		id, ok := target.(*ast.Ident)
		return !ok || id.Name != "_" && info.TypeOf(id) != types.Universe.Lookup("error").Type()
	})
}

// nestedCalls returns how deeply an expression nests calls. Conversions, builtins and the bodies of function literals
// do not count.
func nestedCalls(info *types.Info, n ast.Node) int {
	deepest := 0
	ast.Inspect(n, func(inner ast.Node) bool {
		if _, literal := inner.(*ast.FuncLit); literal {
			return false
		}
		if inner == nil || inner == n {
			return true
		}
		deepest = max(deepest, nestedCalls(info, inner))
		return false
	})

	if call, ok := n.(*ast.CallExpr); ok {
		if fun := info.Types[call.Fun]; !fun.IsType() && !fun.IsBuiltin() {
			deepest++
		}
	}
	return deepest
}

// checkNesting reports expressions that nest too many calls.
func checkNesting(p sourcePackage) []finding {
	var found []finding
	for _, file := range p.files {
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}

			depth := nestedCalls(p.info, call)
			if depth > maxNestedCalls {
				found = append(found, p.finding(call.Pos(), "nesting", "%d nested calls, max %d", depth, maxNestedCalls))
			}
			// Skip the inner calls after a finding, so that an expression is reported once.
			return depth <= maxNestedCalls
		})
	}
	return found
}
