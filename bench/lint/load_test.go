package lint

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	modulePath = "tandem"
	root       = "../.." // the repository's root, relative to this directory

	// peersModule is the directory of a second Go module. Its import paths are those that it would have in the main
	// module.
	peersModule = "bench/peers"
)

// sourcePackage is a parsed and type-checked package of this module, without its test files.
type sourcePackage struct {
	name  string // import path without the module prefix
	fset  *token.FileSet
	files []*ast.File
	info  *types.Info // shared by all packages of one loader
	types *types.Package

	inlined map[string]bool // file:line of every function that the compiler can inline
}

// listedPackage is the part of the output of "go list" that the linter uses.
type listedPackage struct {
	ImportPath string
	Export     string
	GoFiles    []string
	CgoFiles   []string
}

// loader type-checks this module's packages from source, so that a function is the same object in every package. It
// imports all other packages from their export data.
type loader struct {
	fset      *token.FileSet
	info      *types.Info
	checked   map[string]*types.Package
	libraries types.Importer
}

func (l loader) Import(path string) (*types.Package, error) {
	if p := l.checked[path]; p != nil {
		return p, nil
	}
	return l.libraries.Import(path)
}

// listPackages compiles the packages that match the patterns, in the module in dir. It returns them with their
// dependencies, dependencies first, and the positions of the module's functions that the compiler can inline.
func listPackages(t *testing.T, dir string, patterns ...string) ([]listedPackage, map[string]bool) {
	t.Helper()

	args := []string{"list", "-export", "-deps", "-gcflags=" + modulePath + "/...=-m",
		"-json=ImportPath,Export,GoFiles,CgoFiles"}
	var diagnostics bytes.Buffer
	list := exec.Command("go", append(args, patterns...)...)
	list.Dir = filepath.Join(root, dir)
	if dir == peersModule { // the main module's -modfile and go.work do not apply
		list.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false -trimpath", "GOWORK=off")
	}
	list.Stderr = &diagnostics
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v; run go vet ./... to find the cause\n%.2000s", err, diagnostics.String())
	}

	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatalf("decode the output of go list: %v", err)
		}
		packages = append(packages, p)
	}

	inlined := map[string]bool{}
	for line := range strings.Lines(diagnostics.String()) {
		if f := strings.SplitN(line, ":", 4); len(f) == 4 && saysInlinable(f[3]) {
			file, trimmed := strings.CutPrefix(f[0], modulePath+"/") // with -trimpath, it begins with the import path
			if !trimmed {
				file = filepath.Join(dir, file)
			}
			inlined[file+":"+f[1]] = true
		}
	}
	return packages, inlined
}

// closureName matches the compiler's names for closures, which may share a line with the function around them.
var closureName = regexp.MustCompile(`(\.func|\.deferwrap|\.gowrap|-range)\d`)

// saysInlinable reports whether a message of the compiler says that a declared function can be inlined.
func saysInlinable(message string) bool {
	return strings.HasPrefix(message, " can inline ") && !closureName.MatchString(message)
}

// newLoader returns a loader that can import the listed packages.
func newLoader(listed []listedPackage) loader {
	exports := map[string]string{}
	for _, p := range listed {
		exports[p.ImportPath] = p.Export
	}
	open := func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("no export data for %s", path)
		}
		return os.Open(exports[path])
	}

	fset := token.NewFileSet()
	info := &types.Info{
		Types:      map[ast.Expr]types.TypeAndValue{},
		Defs:       map[*ast.Ident]types.Object{},
		Uses:       map[*ast.Ident]types.Object{},
		Implicits:  map[ast.Node]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	return loader{fset, info, map[string]*types.Package{}, importer.ForCompiler(fset, "gc", open)}
}

func (l loader) parse(t *testing.T, filename, source string) *ast.File {
	t.Helper()

	file, err := parser.ParseFile(l.fset, filename, source, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// typeCheck checks the files of a package and makes it importable. A type error ends the test.
func (l loader) typeCheck(t *testing.T, name string, files ...*ast.File) sourcePackage {
	t.Helper()

	var failures []string
	config := types.Config{Importer: l, FakeImportC: true}
	config.Error = func(err error) { failures = append(failures, err.Error()) }
	pkg, _ := config.Check(modulePath+"/"+name, l.fset, files, l.info)
	if len(failures) > 0 {
		t.Fatalf("type-check package %s:\n%s", name, strings.Join(failures, "\n"))
	}

	l.checked[pkg.Path()] = pkg
	return sourcePackage{name: name, fset: l.fset, files: files, info: l.info, types: pkg}
}

// loadModule returns the packages of the module in dir that match the patterns, or that those import.
func loadModule(t *testing.T, dir string, patterns ...string) []sourcePackage {
	t.Helper()

	listed, inlined := listPackages(t, dir, patterns...)
	if len(inlined) == 0 {
		t.Fatal("the compiler reported no inlinable functions")
	}

	l := newLoader(listed)
	var packages []sourcePackage
	for _, entry := range listed {
		name, ours := strings.CutPrefix(entry.ImportPath, modulePath+"/")
		filenames := slices.Concat(entry.GoFiles, entry.CgoFiles)
		if !ours || len(filenames) == 0 {
			continue
		}

		var files []*ast.File
		for _, filename := range filenames {
			source, err := os.ReadFile(filepath.Join(root, name, filename))
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, l.parse(t, name+"/"+filename, string(source)))
		}

		p := l.typeCheck(t, name, files...)
		p.inlined = inlined
		packages = append(packages, p)
	}
	return packages
}

// isTestSupport reports whether a package holds helpers for tests, which makes it test code.
func isTestSupport(p sourcePackage) bool {
	return slices.ContainsFunc(p.types.Imports(), func(other *types.Package) bool { return other.Path() == "testing" })
}
