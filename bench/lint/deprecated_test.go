package lint

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// A file named deprecated.go keeps released names for applications. Only the test beside it may use them. staticcheck
// would miss their use in their own package.
func TestDeprecatedNamesAreNotUsed(t *testing.T) {
	fset := token.NewFileSet()
	files, _ := sources(t, fset)

	deprecated := map[string]bool{} // "package.Name"
	for _, f := range files {
		if filepath.Base(f.path) == "deprecated.go" {
			for _, name := range declaredNames(f.file) {
				deprecated[f.file.Name.Name+"."+name] = true
			}
		}
	}
	if !deprecated["shard.BirthView"] {
		t.Fatal("shard/deprecated.go was not found")
	}

	for _, f := range files {
		if strings.HasPrefix(filepath.Base(f.path), "deprecated") {
			continue
		}
		for pos, name := range usedNames(f.file) {
			if deprecated[name] {
				t.Errorf("%s: %s is deprecated", fset.Position(pos), name)
			}
		}
	}
}

// declaredNames returns the names that a file adds to its package.
func declaredNames(file *ast.File) (names []string) {
	for _, decl := range file.Decls {
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GenDecl:
				return true
			case *ast.FuncDecl:
				names = append(names, n.Name.Name)
			case *ast.TypeSpec:
				names = append(names, n.Name.Name)
			case *ast.ValueSpec:
				for _, name := range n.Names {
					names = append(names, name.Name)
				}
			}
			return false
		})
	}
	return names
}

// usedNames returns, as "package.Name" by position, what a file may refer to in its own package and in others. It goes
// by syntax alone, and leaves out the names of fields and the keys of literals.
func usedNames(file *ast.File) map[token.Pos]string {
	used := map[token.Pos]string{}
	isField := map[*ast.Ident]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			isField[n.Sel] = true
			if pkg, ok := n.X.(*ast.Ident); ok {
				used[n.Sel.Pos()] = pkg.Name + "." + n.Sel.Name
			}
		case *ast.Field:
			for _, name := range n.Names {
				isField[name] = true
			}
		case *ast.KeyValueExpr:
			if key, ok := n.Key.(*ast.Ident); ok {
				isField[key] = true
			}
		case *ast.FuncDecl:
			isField[n.Name] = true
		case *ast.Ident:
			if !isField[n] {
				used[n.Pos()] = file.Name.Name + "." + n.Name
			}
		}
		return true
	})
	return used
}
