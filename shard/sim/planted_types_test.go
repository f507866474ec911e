package sim

import (
	"errors"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// typeChecker finds compile errors in patched files. It takes seconds for all bugs, where the compiler takes minutes,
// because it reads only the declarations of a package's other files, and imports other packages unpatched.
type typeChecker struct {
	fset     *token.FileSet
	packages map[string][]*ast.File // by directory, without the bodies of functions
	imports  types.Importer
}

// newTypeChecker loads the packages that the bugs change.
func newTypeChecker(t *testing.T, bugs []planted) typeChecker {
	t.Helper()
	c := typeChecker{fset: token.NewFileSet(), packages: map[string][]*ast.File{}}
	patchesTests := map[string]bool{}
	for _, bug := range bugs {
		for _, h := range bug.hunks {
			dir := filepath.Dir(h.path)
			patchesTests[dir] = patchesTests[dir] || strings.HasSuffix(h.path, "_test.go")
		}
	}

	var imports []string
	for dir, withTests := range patchesTests {
		p, err := build.ImportDir(dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		if !withTests {
			p.TestGoFiles, p.TestImports = nil, nil
		}
		imports = slices.Concat(imports, p.Imports, p.TestImports)
		for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles) {
			c.packages[dir] = append(c.packages[dir], parseDeclarations(t, c.fset, filepath.Join(dir, name)))
		}
	}

	c.imports = importer.ForCompiler(c.fset, "gc", exportData(t, imports))
	return c
}

func parseDeclarations(t *testing.T, fset *token.FileSet, path string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}

	return file
}

// exportData compiles the packages and their dependencies, which the build cache usually has already.
func exportData(t *testing.T, packages []string) importer.Lookup {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-export", "-deps", "-f={{.ImportPath}} {{.Export}}"},
		packages...)...)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("compile the imports of the patched packages: %v", err)
	}

	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}

	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}

// check returns the errors in the sources that plant returned.
func (c typeChecker) check(texts map[string]string) (failure error) {
	patched := map[string][]*ast.File{}
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		file, err := parser.ParseFile(c.fset, path, texts[path], parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		patched[filepath.Dir(path)] = append(patched[filepath.Dir(path)], file)
	}

	isPatched := func(pos token.Pos) bool { return texts[c.fset.Position(pos).Filename] != "" }
	config := types.Config{Importer: c.imports, Error: func(err error) {
		// The other files have soft errors: missing bodies, and the unused imports that result.
		if e := err.(types.Error); !e.Soft || isPatched(e.Pos) {
			failure = errors.Join(failure, err)
		}
	}}
	for dir, files := range patched {
		for _, file := range c.packages[dir] {
			if !isPatched(file.Pos()) {
				files = append(files, file)
			}
		}
		_, _ = config.Check(dir, c.fset, files, nil) // config.Error receives the errors
	}

	return failure
}

func TestPlantedBugMustCompile(t *testing.T) {
	const diff = "+++ b/shard/replica/doc.go\n@@\n package replica\n+"
	checker := newTypeChecker(t, []planted{{hunks: parseHunks(diff)}})
	for added, want := range map[string]string{
		"func _(e Event) { _ = e.Renamed }": "e.Renamed undefined",
		"func _() { unused := 1 }":          "declared and not used",
		`import "slices"`:                   "imported and not used",
		"func _() {":                        "expected '}'",
	} {
		err := checker.check(plant(t, planted{hunks: parseHunks(diff + added)}))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", added, err, want)
		}
	}
}
