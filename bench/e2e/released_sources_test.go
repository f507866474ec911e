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

// programOf maps a directory to the name under which its literals are listed. The gateway's binary includes the command
// line, its client and the aggregator, and wire/textapi declares the JSON that a node prints.
var programOf = map[string]string{
	"node": "node", "wire/textapi": "node",
	"gateway": "gateway", "cli": "gateway", "client": "gateway", "aggregator": "gateway",
	"internal/cli": "gateway", "internal/kafka": "gateway",
	"internal/dev": "gateway", // where earlier releases have internal/cli/dev
	"wire":         "wire", "internal/proc": "wire",
	"bench": "bench",
}

// surveySources returns what only the sources show: the exported names of the public packages, and the JSON fields,
// metrics and variables that a healthy cluster may not show.
func surveySources(t *testing.T, source string) offers {
	found := offers{}

	for dir, program := range programOf {
		err := filepath.WalkDir(filepath.Join(source, dir), func(path string, entry fs.DirEntry, err error) error {
			if entry == nil && dir != program { // a release may lack the directory
				return nil
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}

			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err == nil {
				addLiterals(found, program, file)
			}
			return err
		})
		succeed(t, err)
	}

	for _, name := range []string{"wire", "shard", "client", "client/httpapi"} {
		if _, err := os.Stat(filepath.Join(source, name)); err == nil { // the first three releases have no client
			addExports(found, importPackage(t, source, "tandem/"+name))
		}
	}

	return found
}

// addLiterals adds the JSON tags of a file, and the metrics and variables that it names.
func addLiterals(found offers, program string, file *ast.File) {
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
			found.add("tag", program, field)
		}
		return true
	})
}

// importPackage compiles a package of the module in a directory, and returns its types.
func importPackage(t *testing.T, source, path string) *types.Package {
	open := func(path string) (io.ReadCloser, error) {
		list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path)
		list.Dir = source
		out, err := list.Output()
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(string(out)))
	}

	p, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	succeed(t, err)

	return p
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

// typeText writes a type without the names of parameters and results, which callers do not depend on.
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

	text := types.TypeString(t, types.RelativeTo(p))

	return qualifiedName.ReplaceAllStringFunc(text, func(name string) string { return nameIn(p, name) })
}

// qualifiedName matches a type of another of our packages.
var qualifiedName = regexp.MustCompile(`tandem/[\w/]+\.\w+`)

// nameIn returns the alias that a package has kept for a type that has moved to a subpackage, or else the given name.
func nameIn(p *types.Package, qualified string) string {
	for _, name := range p.Scope().Names() {
		alias, ok := p.Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.IsAlias() || !strings.HasPrefix(qualified, p.Path()+"/") {
			continue
		}
		if types.Unalias(alias.Type()).String() == qualified {
			return name
		}
	}

	return qualified
}
