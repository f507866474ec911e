package lint

import (
	"go/ast"
	"go/token"
	"go/types"
)

// awaitedGoroutines returns the go statements that are really calls: the goroutine gets a channel, and the next thing
// that its parent does is receive from that channel. Statements in between that neither call, send nor receive are
// ignored. A go statement is not included if the parent also selects on something else, or has just started other
// goroutines.
func awaitedGoroutines(info *types.Info, body ast.Node) map[*ast.GoStmt]bool {
	found := map[*ast.GoStmt]bool{}
	ast.Inspect(body, func(n ast.Node) bool {
		others := 0 // the number of goroutines that the previous statement started
		for i, s := range statements(n) {
			starts, rest := lastStarts(s), statements(n)[i+1:]
			if isInert(s) {
				continue
			}
			alone := others == 0
			if others = len(starts); !alone {
				continue
			}
			for len(rest) > 0 && isInert(rest[0]) {
				rest = rest[1:]
			}
			if len(rest) == 0 {
				break
			}
			from := received(info, rest[0])
			for _, start := range starts {
				for o := range mentioned(info, start.Call) {
					found[start] = found[start] || from[o]
				}
			}
		}
		return true
	})
	return found
}

// statements returns the statements of a block or clause.
func statements(n ast.Node) []ast.Stmt {
	switch x := n.(type) {
	case *ast.BlockStmt:
		return x.List
	case *ast.CaseClause:
		return x.Body
	case *ast.CommClause:
		return x.Body
	}
	return nil
}

// isInert reports whether a statement calls nothing and neither sends nor receives.
func isInert(s ast.Stmt) bool {
	switch s.(type) {
	case *ast.AssignStmt, *ast.DeclStmt, *ast.IncDecStmt, *ast.EmptyStmt:
	default:
		return false
	}
	inert := true
	ast.Inspect(s, func(n ast.Node) bool {
		switch x := n.(type) {
		case *ast.CallExpr:
			inert = false
		case *ast.UnaryExpr:
			inert = inert && x.Op != token.ARROW
		}
		return inert
	})
	return inert
}

// lastStarts returns the go statements that come last in a statement or in any of its branches.
func lastStarts(s ast.Stmt) []*ast.GoStmt {
	switch x := s.(type) {
	case *ast.GoStmt:
		return []*ast.GoStmt{x}
	case *ast.IfStmt:
		starts := lastStarts(x.Body)
		if x.Else != nil {
			starts = append(starts, lastStarts(x.Else)...)
		}
		return starts
	case *ast.SwitchStmt:
		return lastOfEach(x.Body)
	case *ast.TypeSwitchStmt:
		return lastOfEach(x.Body)
	case *ast.BlockStmt, *ast.CaseClause:
		if list := statements(x); len(list) > 0 {
			return lastStarts(list[len(list)-1])
		}
	}
	return nil
}

// lastOfEach applies lastStarts to all clauses of a switch.
func lastOfEach(body *ast.BlockStmt) []*ast.GoStmt {
	starts := []*ast.GoStmt{}
	for _, clause := range body.List {
		starts = append(starts, lastStarts(clause)...)
	}
	return starts
}

// received returns the channels from which a statement receives unconditionally, before it does anything else.
func received(info *types.Info, s ast.Stmt) map[types.Object]bool {
	from := map[types.Object]bool{}
	record := func(n ast.Node) {
		if n == nil {
			return
		}
		ast.Inspect(n, func(n ast.Node) bool {
			if u, ok := n.(*ast.UnaryExpr); ok && u.Op == token.ARROW {
				from[rootOf(info, u.X)] = true
			}
			_, literal := n.(*ast.FuncLit)
			return !literal
		})
	}
	switch x := s.(type) {
	case *ast.IfStmt:
		record(x.Init)
		record(x.Cond)
	case *ast.SwitchStmt:
		record(x.Init)
		record(x.Tag)
	case *ast.SelectStmt:
		if len(x.Body.List) == 1 {
			record(x.Body.List[0].(*ast.CommClause).Comm)
		}
	case *ast.ForStmt:
		record(x.Init)
	case *ast.RangeStmt:
		record(x.X)
		if _, ok := info.TypeOf(x.X).Underlying().(*types.Chan); ok {
			from[rootOf(info, x.X)] = true
		}
	case *ast.AssignStmt, *ast.ExprStmt, *ast.ReturnStmt, *ast.DeclStmt, *ast.SendStmt:
		record(x)
	}
	delete(from, nil)
	return from
}

// mentioned returns the channels that a goroutine gets as arguments or captures.
func mentioned(info *types.Info, call *ast.CallExpr) map[types.Object]bool {
	channels := map[types.Object]bool{}
	ast.Inspect(call, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		if !ok || info.TypeOf(e) == nil {
			return true
		}
		if _, ok := info.TypeOf(e).Underlying().(*types.Chan); ok {
			if o := rootOf(info, e); o != nil {
				channels[o] = true
			}
		}
		return true
	})
	return channels
}
