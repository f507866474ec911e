package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// checkGoroutines reports go statements in a pure package.
func checkGoroutines(p sourcePackage) []finding {
	if !allRows()[p.name].pure {
		return nil
	}

	var found []finding
	for n := range p.nodes() {
		if _, ok := n.(*ast.GoStmt); ok {
			found = append(found, p.finding(n.Pos(), "goroutine", "%s is pure and must not start goroutines", p.name))
		}
	}
	return found
}

// checkExports reports exported names in a main package, which nothing can import.
func checkExports(p sourcePackage) []finding {
	var found []finding
	for _, name := range p.types.Scope().Names() {
		if p.types.Name() == "main" && ast.IsExported(name) {
			found = append(found, p.finding(p.types.Scope().Lookup(name).Pos(), "export", "%s is exported by a program", name))
		}
	}
	return found
}

// rootOf returns the variable that an expression is part of, or nil.
func rootOf(info *types.Info, e ast.Expr) types.Object {
	for {
		switch x := e.(type) {
		case *ast.Ident:
			if o := info.Uses[x]; o != nil {
				return o
			}
			return info.Defs[x]
		case *ast.SelectorExpr:
			if id, ok := x.X.(*ast.Ident); ok {
				if _, isPackage := info.Uses[id].(*types.PkgName); isPackage {
					return info.Uses[x.Sel]
				}
			}
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.SliceExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		default:
			return nil
		}
	}
}

// change is an operation that may modify an expression.
type change struct {
	what string
	expr ast.Expr
}

// changes returns what a syntax node may modify, not counting its children.
func changes(info *types.Info, n ast.Node) []change {
	switch x := n.(type) {
	case *ast.AssignStmt:
		all := []change{}
		for _, e := range x.Lhs {
			all = append(all, change{"assigned", e})
		}
		return all
	case *ast.IncDecStmt:
		return []change{{"assigned", x.X}}
	case *ast.RangeStmt:
		return []change{{"assigned", x.Key}, {"assigned", x.Value}}
	case *ast.UnaryExpr:
		if x.Op == token.AND {
			return []change{{"address taken", x.X}}
		}
	case *ast.CallExpr:
		id, ok := x.Fun.(*ast.Ident)
		if _, builtin := info.Uses[id].(*types.Builtin); ok && builtin &&
			slices.Contains([]string{"delete", "clear", "copy"}, id.Name) {
			return []change{{"passed to " + id.Name, x.Args[0]}}
		}
	case *ast.SelectorExpr: // a method with a pointer receiver takes the address implicitly
		s := info.Selections[x]
		if s == nil || s.Kind() != types.MethodVal {
			return nil
		}
		f, _ := s.Obj().(*types.Func)
		_, toPointer := f.Signature().Recv().Type().(*types.Pointer)
		if _, fromPointer := s.Recv().Underlying().(*types.Pointer); toPointer && !fromPointer {
			return []change{{"address taken by " + x.Sel.Name, x.X}}
		}
	}
	return nil
}

// checkState reports state outside local variables: init functions, methods that can modify their receiver, and
// package variables that are modified.
func checkState(p sourcePackage) []finding {
	var found []finding
	var receiver types.Object
	for n := range p.nodes() {
		if f, ok := n.(*ast.FuncDecl); ok {
			receiver = nil
			if f.Recv == nil && f.Name.Name == "init" {
				found = append(found, p.finding(f.Pos(), "init", "func init is not allowed"))
			}

			if f.Recv != nil {
				field := f.Recv.List[0]
				if len(field.Names) > 0 {
					receiver = p.info.Defs[field.Names[0]]
				}
				if _, pointer := field.Type.(*ast.StarExpr); pointer {
					found = append(found, p.finding(f.Pos(), "receiver", "%s has a pointer receiver", f.Name.Name))
				}
			}
		}

		for _, c := range changes(p.info, n) {
			v, ok := rootOf(p.info, c.expr).(*types.Var)
			if !ok {
				continue
			}

			if v == receiver && c.what == "assigned" {
				found = append(found, p.finding(n.Pos(), "receiver", "a method modifies its receiver %s", v.Name()))
			}
			if isPackageLevel(v) {
				found = append(found, p.finding(n.Pos(), "package variable", "%s: %s", v.Name(), c.what))
			}
		}
	}
	return found
}
