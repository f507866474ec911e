package e2e

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// publicName matches the name of a metric or of an environment variable.
var publicName = regexp.MustCompile(`^(?:tandem_[a-z_]+[a-z]|TANDEM_[A-Z_]+[A-Z])$`)

// surveySources returns what only the sources show: the exported names of the client packages, and the JSON fields,
// metrics and variables that a healthy cluster may not show.
func surveySources(t *testing.T, source string) offers {
	found := offers{}

	succeed(t, fs.WalkDir(os.DirFS(source), ".", func(path string, _ fs.DirEntry, err error) error {
		if path == "bin" || path == "bench" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}

		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(source, path), nil, parser.SkipObjectResolution)
		if err == nil {
			addLiterals(found, file)
		}
		return err
	}))

	for _, p := range importPackages(t, source, "tandem/client", "tandem/client/clienttest", "tandem/client/httpapi") {
		addExports(found, p)
	}

	return found
}

// addLiterals adds the JSON tags of a file, and the metrics and variables that it names.
func addLiterals(found offers, file *ast.File) {
	ast.Inspect(file, func(n ast.Node) bool {
		literal, ok := n.(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			return true
		}

		text, _ := strconv.Unquote(literal.Value) // the parser has checked it
		if publicName.MatchString(text) {
			found.add("name", text)
		}
		if field, _, _ := strings.Cut(reflect.StructTag(text).Get("json"), ","); field != "" && field != "-" {
			found.add("tag", field)
		}
		return true
	})
}

// importPackages compiles packages of the module in a directory, and returns their types.
func importPackages(t *testing.T, source string, paths ...string) (packages []*types.Package) {
	list := exec.Command("go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	list.Dir = source
	out, err := list.Output()
	succeed(t, err)

	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }

	for _, path := range paths {
		p, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
		succeed(t, err)
		packages = append(packages, p)
	}

	return packages
}

// addExports adds a package's exported names with their types, and the fields and methods of its types.
func addExports(found offers, p *types.Package) {
	for _, name := range p.Scope().Names() {
		object := p.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}

		full := p.Name() + "." + name
		if _, isType := object.(*types.TypeName); !isType {
			found.add("go", full, typeText(object.Type(), p))
			continue
		}

		found.add("go", full, "type")
		if fields, ok := object.Type().Underlying().(*types.Struct); ok {
			for field := range fields.Fields() {
				if field.Exported() {
					found.add("go", full+"."+field.Name(), typeText(field.Type(), p))
				}
			}
		}

		receiver := object.Type()
		if !types.IsInterface(receiver) { // a pointer to an interface has no methods
			receiver = types.NewPointer(receiver)
		}
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				found.add("go", full+"."+method.Obj().Name(), typeText(method.Type(), p))
			}
		}
	}
}

// typeText writes a type without the names of parameters and results, which callers do not depend on. Nor do they
// depend on the directory of another package of this module: importPackages checks the paths that they may import.
func typeText(t types.Type, p *types.Package) string {
	if f, ok := t.(*types.Signature); ok {
		unnamed := func(list *types.Tuple) *types.Tuple {
			vars := []*types.Var{}
			for v := range list.Variables() {
				vars = append(vars, types.NewParam(token.NoPos, p, "", v.Type()))
			}
			return types.NewTuple(vars...)
		}
		t = types.NewSignatureType(nil, nil, nil, unnamed(f.Params()), unnamed(f.Results()), f.Variadic())
	}

	return types.TypeString(t, func(other *types.Package) string {
		if other != p && strings.HasPrefix(other.Path(), "tandem/") {
			return other.Name()
		}
		return types.RelativeTo(p)(other)
	})
}
